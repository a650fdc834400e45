import { FORMAT_MARK } from "./packet-layout.ts";

/** Corosync 2.3 and 2.4 send the header of their envelope even without encryption (spec totem 16). */
const ENVELOPE_HEADER = [FORMAT_MARK, FORMAT_MARK, 0, 0];
/** The highest type of totem's packets. */
export const PACKET_TYPE_MAX = 5;
const BYTE_ORDER_MARK = 0xff22;

/**
 * Whether an unencrypted or decrypted packet has the message header of Corosync 2: type u8, encapsulated u8, and a byte
 * order mark u16. The envelope alone does not tell, because our nodes use the same one on udp and udpu.
 */
export function isCorosync2Message(packet: Uint8Array): boolean {
  const hasEnvelope = ENVELOPE_HEADER.every((byte, at) => packet[at] === byte);
  const [type = 0, , low = 0, high = 0] = packet.subarray(hasEnvelope ? ENVELOPE_HEADER.length : 0);
  return type <= PACKET_TYPE_MAX && ((high << 8) | low) === BYTE_ORDER_MARK;
}
