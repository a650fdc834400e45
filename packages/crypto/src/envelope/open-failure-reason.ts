import { OpenFailure } from "./packet-envelope.ts";

/** The magic of a bare 3.x packet, which comes in its sender's byte order (spec totem 2.1). */
const MAGIC_HIGH = 0xc0;
const MAGIC_LOW = 0x70;
/** The first bytes of packets in other formats. */
const COROSYNC_2_2_MARK = 0xff;
const KNET_VERSION = 0x01;
const PACKET_TYPE_MAX = 5;

/**
 * Explains for the log why a packet could not be opened, in the wording of Corosync 2.x where possible.
 * @param code the result of `PacketEnvelope.open`
 * @param packet the buffer given to `open`, with the same offset and length; its first two bytes show which program
 *   probably sent it
 */
export function openFailureReason(code: number, packet: Uint8Array, offset: number, length: number): string {
  switch (code) {
    case OpenFailure.TooShort:
      return "Received message is too short...  ignoring";
    case OpenFailure.TooLong:
      return "Received message is too long...  ignoring";
    case OpenFailure.CipherType:
      return `Unsupported incoming packet (probably sent by ${probableSender(packet, offset, length)}). Rejecting`;
    case OpenFailure.HashType:
      return "Incoming packet has different hash type. Rejecting";
    case OpenFailure.InvalidDigest:
      return "Received message has invalid digest... ignoring.";
    case OpenFailure.ReservedBits:
      return "Incoming packet appears to have features not supported by this version of corosync. Rejecting";
    default:
      return "Invalid packet data";
  }
}

function probableSender(packet: Uint8Array, offset: number, length: number): string {
  const [first, second] = packet.subarray(offset, offset + length);
  if (first === MAGIC_HIGH && second === MAGIC_LOW) return "Corosync 3.x";
  if (first === MAGIC_LOW && second === MAGIC_HIGH) return "Corosync 3.x";
  if (first === COROSYNC_2_2_MARK) return "Corosync 2.2";
  if (first === KNET_VERSION) return "unencrypted Kronosnet";
  // The oldest formats begin with the packet type.
  if (first !== undefined && first <= PACKET_TYPE_MAX) return "unencrypted Corosync 2.0/2.1/1.x/OpenAIS";
  return "encrypted Kronosnet/Corosync 2.0/2.1/1.x/OpenAIS or unknown";
}
