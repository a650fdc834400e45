import { PACKET_TYPE_MAX } from "./corosync-2-message.ts";
import { OpenFailure } from "./packet-envelope.ts";

/** The magic of a bare 3.x packet, which comes in its sender's byte order (spec totem 2.1). */
const MAGIC_HIGH = 0xc0;
const MAGIC_LOW = 0x70;
/** The first bytes of packets in other formats. */
const COROSYNC_2_2_MARK = 0xff;
const KNET_VERSION = 0x01;

/**
 * Explains for the log why a packet could not be opened.
 * @param code the result of `PacketEnvelope.open`
 * @param packet the buffer given to `open`, with the same offset and length; its first two bytes show which program
 *   probably sent it
 */
export function openFailureReason(code: number, packet: Uint8Array, offset: number, length: number): string {
  switch (code) {
    case OpenFailure.TooShort:
      return "The packet is too short";
    case OpenFailure.TooLong:
      return "The packet is too long";
    case OpenFailure.CipherType:
      return `The packet has another format (likely sender: ${probableSender(packet, offset, length)})`;
    case OpenFailure.HashType:
      return "The packet's header names another hash";
    case OpenFailure.InvalidDigest:
      return "The packet has an invalid digest";
    case OpenFailure.ReservedBits:
      return "The packet's header has reserved bits set";
    default:
      // This is `OpenFailure.Padding`, or a code of a custom envelope.
      return "The packet is malformed";
  }
}

function probableSender(packet: Uint8Array, offset: number, length: number): string {
  const [first, second] = packet.subarray(offset, offset + length);
  if (first === MAGIC_HIGH && second === MAGIC_LOW) return "Corosync 3.x";
  if (first === MAGIC_LOW && second === MAGIC_HIGH) return "Corosync 3.x";
  if (first === COROSYNC_2_2_MARK) return "Corosync 2.2";
  if (first === KNET_VERSION) return "unencrypted Kronosnet";
  // The oldest formats begin with the packet type.
  if (first !== undefined && first <= PACKET_TYPE_MAX) return "Corosync 2.1 or older, without encryption";
  return "knet or Corosync up to 2.1 with encryption, or another program";
}
