import type { ByteSpan } from "@corosync/codec";
import { isCorosync2Message } from "@corosync/crypto/internal";

/**
 * The header that starts every packet (spec totem 2.1), 13 bytes, packed:
 * magic u16, version i8, type i8, encapsulated i8, nodeid u32, target_nodeid u32.
 */
export const HEADER_BYTES = 13;
export const MAGIC = 0xc070;
/** The magic as a sender of the other byte order writes it. */
const MAGIC_SWAPPED = 0x70c0;
export const VERSION = 3;

const VERSION_AT = 2;
export const TYPE_AT = 3;
export const ENCAPSULATED_AT = 4;
export const NODE_ID_AT = 5;
/** The offset of the receiver's node id, which only knet sets; 0 means all nodes. */
export const TARGET_NODE_ID_AT = 9;

/** The content of a node id field that names no node. */
export const NO_NODE = 0;
/** The `encapsulated` field of every packet that is not a mcast. */
export const NOT_MCAST = 0;

/** The first bytes of packets in other formats. Corosync 2 writes its mark twice. */
const COROSYNC_2_2_MARK = 0xff;
const COROSYNC_2_3_MARK = 0xfe;
const KNET_VERSION = 1;

export const PacketType = {
  orfToken: 0,
  mcast: 1,
  mergeDetect: 2,
  join: 3,
  commitToken: 4,
  holdCancel: 5,
} as const;

export type PacketType = (typeof PacketType)[keyof typeof PacketType];

/** Why a header is refused; the values are negative so that they never collide with a packet type. */
export const HeaderFault = {
  tooShort: -1,
  badMagic: -2,
  otherByteOrder: -3,
  badVersion: -4,
  badType: -5,
} as const;

export type HeaderFault = (typeof HeaderFault)[keyof typeof HeaderFault];

/** Returns the type of a packet, or why its header is refused. It checks in the order of spec totem 2.1. */
export function checkHeader(view: DataView, offset: number, length: number): PacketType | HeaderFault {
  if (length < HEADER_BYTES) return HeaderFault.tooShort;
  const magic = view.getUint16(offset, true);
  if (magic !== MAGIC) return magic === MAGIC_SWAPPED ? HeaderFault.otherByteOrder : HeaderFault.badMagic;
  if (view.getInt8(offset + VERSION_AT) !== VERSION) return HeaderFault.badVersion;
  const type = view.getInt8(offset + TYPE_AT);
  return isPacketType(type) ? type : HeaderFault.badType;
}

function isPacketType(type: number): type is PacketType {
  return type >= PacketType.orfToken && type <= PacketType.holdCancel;
}

/** Whether a result of `checkHeader` is a `HeaderFault`. */
export function isHeaderFault(result: PacketType | HeaderFault): result is HeaderFault {
  return result < 0;
}

/** Whether the packet is a join or merge detect from `nodeId`. No other node ever relays these. */
export function introduces({ view, offset, length }: ByteSpan, nodeId: number): boolean {
  if (length < HEADER_BYTES) return false;
  const type = view.getInt8(offset + TYPE_AT);
  if (type !== PacketType.join && type !== PacketType.mergeDetect) return false;
  return checkHeader(view, offset, length) === type && view.getUint32(offset + NODE_ID_AT, true) === nodeId;
}

/**
 * Writes a header. `target_nodeid` has no meaning on udp and udpu and is written as 0 (spec totem 2.1).
 * @param type a `PacketType`
 * @param encapsulated an `Encapsulated` in mcasts, `NOT_MCAST` in all other types
 */
export function writeHeader(
  view: DataView,
  offset: number,
  type: number,
  encapsulated: number,
  nodeId: number,
): void {
  view.setUint16(offset, MAGIC, true);
  view.setInt8(offset + VERSION_AT, VERSION);
  view.setInt8(offset + TYPE_AT, type);
  view.setInt8(offset + ENCAPSULATED_AT, encapsulated);
  view.setUint32(offset + NODE_ID_AT, nodeId, true);
  view.setUint32(offset + TARGET_NODE_ID_AT, NO_NODE, true);
}

/** Describes a header fault (spec totem 2.1). */
export function describeHeaderFault(fault: HeaderFault, packet: ByteSpan): string {
  switch (fault) {
    case HeaderFault.tooShort:
      return `message is too short (${packet.length} bytes)`;
    case HeaderFault.otherByteOrder:
      return "message is in the other byte order: mixed-endian clusters are not supported";
    case HeaderFault.badVersion:
      return `message has the unknown version ${packet.view.getInt8(packet.offset + VERSION_AT)}`;
    case HeaderFault.badType:
      return `message has the unknown type ${packet.view.getInt8(packet.offset + TYPE_AT)}`;
    case HeaderFault.badMagic:
      if (isCorosync2Message(packet.bytes.subarray(packet.offset, packet.offset + packet.length)))
        return "the sender runs Corosync 2, which cannot share a ring with this node. Such a cluster cannot be migrated one node at a time";
      return `message is not in Totem's format (likely sender: ${guessSender(packet)})`;
  }
}

/**
 * Guesses from a packet's first bytes which program sent it (spec totem 2.1). `openFailureReason` in @corosync/crypto
 * does so for packets that the envelope refuses. Its answers differ, because a node with encryption expects other bytes.
 */
function guessSender(packet: ByteSpan): string {
  const first = packet.view.getUint8(packet.offset);
  const second = packet.view.getUint8(packet.offset + 1);
  if (first === COROSYNC_2_2_MARK && second === COROSYNC_2_2_MARK) return "Corosync 2.2";
  if (first === COROSYNC_2_3_MARK && second === COROSYNC_2_3_MARK) return "Corosync 2.3+";
  if (first === KNET_VERSION) return "unencrypted Kronosnet";
  return "Corosync with another encryption setting, or an unknown program";
}
