import type { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import { NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { PROCESSOR_COUNT_MAX } from "./join.ts";
import { requireLength } from "./require-length.ts";
import { readRingId, writeRingId } from "./ring-id-field.ts";

/** The offsets of the fields that C reads (spec totem 2.5). */
export const MergeDetectFields = { systemFromAt: 13, ringIdAt: 17 } as const;
const REPORT_AT = 29;
/** An entry of the report is a node id and a status. */
const STATUS_AT = 4;
const ENTRY_BYTES = 5;

/** The statuses, in the order of their numbers on the wire. */
const STATUSES = ["member", "reachable", "refused", "oneWay", "unheard", "unlisted"] as const;

/**
 * The status that the sender of a hello (a merge detect message with a report) gives to another node (spec totem 6.7):
 *
 * - `member`: the node is in the sender's ring.
 * - `reachable`: the sender receives the node's packets, and would form a ring with the node.
 * - `refused`: the sender receives the node's packets, but keeps the node out for the sake of another member.
 * - `oneWay`: the sender receives the node's packets, but the node does not answer the sender.
 * - `unheard`: the sender does not receive the node's packets.
 * - `unlisted`: the node is not in the sender's member list.
 */
export type PeerStatus = (typeof STATUSES)[number];

/** The ways in which the path between two nodes can be broken. */
export type PathFault = Extract<PeerStatus, "unlisted" | "unheard" | "oneWay">;

export function isPathFault(status: PeerStatus | undefined): status is PathFault {
  return status === "unlisted" || status === "unheard" || status === "oneWay";
}

/** One node's view of its paths to the other nodes: the status of each of those nodes, by node id. */
export type Report = ReadonlyMap<number, PeerStatus>;

/**
 * A merge detect message, which announces a ring to the nodes outside it so that separate rings can merge
 * (spec totem 2.5). A merge detect that carries a report is called a hello. C Corosync ignores the report.
 */
export interface MergeDetect {
  readonly systemFrom: number;
  readonly ringId: RingId;
  readonly report: Report;
}

/**
 * Entries with an unknown status are skipped, so that a later version can add some.
 * @throws CodecError naming the field at fault
 */
export function decodeMergeDetect({ view, offset, length }: ByteSpan): MergeDetect {
  requireLength("memb_merge_detect", length, REPORT_AT);
  const report = new Map<number, PeerStatus>();
  const count = Math.min(Math.floor((length - REPORT_AT) / ENTRY_BYTES), PROCESSOR_COUNT_MAX);
  for (let i = 0; i < count; i++) {
    const at = offset + REPORT_AT + i * ENTRY_BYTES;
    const status = STATUSES[view.getUint8(at + STATUS_AT)];
    if (status !== undefined) report.set(view.getUint32(at, true), status);
  }
  return {
    systemFrom: view.getUint32(offset + MergeDetectFields.systemFromAt, true),
    ringId: readRingId(view, offset + MergeDetectFields.ringIdAt, "memb_merge_detect"),
    report,
  };
}

export function encodeMergeDetect({
  systemFrom,
  ringId,
  report = new Map(),
}: Omit<MergeDetect, "report"> & Partial<MergeDetect>): Uint8Array {
  const entries = [...report].slice(0, PROCESSOR_COUNT_MAX);
  const bytes = new Uint8Array(REPORT_AT + entries.length * ENTRY_BYTES);
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.mergeDetect, NOT_MCAST, systemFrom);
  view.setUint32(MergeDetectFields.systemFromAt, systemFrom, true);
  writeRingId(view, MergeDetectFields.ringIdAt, ringId);
  for (const [i, [nodeId, status]] of entries.entries()) {
    const at = REPORT_AT + i * ENTRY_BYTES;
    view.setUint32(at, nodeId, true);
    view.setUint8(at + STATUS_AT, STATUSES.indexOf(status));
  }
  return bytes;
}
