/**
 * Joins the nodes' membership histories into failures. A failure is identified by the ring that it ended: all sides have
 * that ring in their histories, whatever their clocks say and whichever rings they formed next. Other clusters, and hosts
 * that had the same node ids before, have rings with the same ids, so the recorded nodelists must agree, too.
 */
import type { MembershipRecord } from "@corosync/client";
import { withNodelists } from "@corosync/client/internal";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import { hostOf, isPlanned, isSameHost, maybeSameHost } from "@corosync/virtual-synchrony/internal";
import type { NodeHistory } from "./evidence.ts";
import { SLACK_MS } from "./history.ts";
import { distinct } from "./wording.ts";

/** A ring can fall apart in steps. Losses that follow each other within this time on one node are one failure. */
export const SAME_FAILURE_MS = 30_000;

/** What one member's history says about the end of a ring. */
export interface Account {
  readonly nodeId: number;
  /** The rings in which it lost members. It has none if it did not live to record one. */
  readonly losses: readonly MembershipRecord[];
  /** The members that stayed with it, itself included. */
  readonly side: readonly number[];
  /** Its next start, if that came before any node joined it. */
  readonly restart: MembershipRecord | null;
  /** Its whole history, up to and including the ring, and after it. */
  readonly before: readonly MembershipRecord[];
  readonly after: readonly MembershipRecord[];
}

export interface Failure {
  /** The ring that ended. */
  readonly ring: MembershipRecord;
  /** Its members, except for those that left it as planned. */
  readonly members: readonly number[];
  /** The accounts of the members whose histories cover that time. */
  readonly accounts: readonly Account[];
}

/** Returns the nodes that left a ring because an administrator had asked for it. */
type LeftAsPlanned = (ring: MembershipRecord) => ReadonlySet<number>;

/** Returns a value that is the same for all records of one ring. */
type RingKey = (ring: MembershipRecord) => unknown;

/** Two consecutive records of one node. */
interface Step {
  readonly nodeId: number;
  readonly from: MembershipRecord;
  readonly to: MembershipRecord;
}

/** Returns each failure once, in the order of the rings. */
export function joinFailures(received: readonly NodeHistory[], today: RecordedNodelist): Failure[] {
  const histories = completeNodelists(received, today);
  const keyOf = ringKeys();
  const steps = histories
    .flatMap(({ nodeId, records }) =>
      records.slice(1).map((to, index) => ({ nodeId, from: records[index]!, to })),
    )
    .sort((a, b) => a.from.ringId.sequence - b.from.ringId.sequence);
  const leftAsPlanned = plannedDepartures(steps, keyOf);
  const outlived = new Set(steps.filter(({ to }) => !isStart(to)).map(({ from }) => keyOf(from)));
  // If no member outlived a ring, only their next starts show that it failed.
  const hasNoSurvivor = ({ from, to }: Step) => hasFailedBefore(to) && !outlived.has(keyOf(from));

  const failures: Failure[] = [];
  const explained = new Set<MembershipRecord>();
  // Losses come first, because they explain most restarts.
  const losing = steps.filter((step) => lostIn(step, leftAsPlanned).length > 0);
  for (const step of [...losing, ...steps.filter(hasNoSurvivor)]) {
    if (explained.has(step.to)) continue;
    const ring = step.from;
    const planned = leftAsPlanned(ring);
    const members = distinct(ring.members).filter((nodeId) => !planned.has(nodeId));
    const { records: ownRecords } = histories.find(({ nodeId }) => nodeId === step.nodeId)!;
    const later = ownRecords.slice(ownRecords.indexOf(step.to));
    const accounts = histories.flatMap(({ nodeId, records }) => {
      const nextShared = later.find((one) => one.members.includes(nodeId));
      const position = nodeId === step.nodeId ? records.indexOf(ring) : positionOf(ring, records, nextShared);
      if (position < 0 || !members.includes(nodeId)) return [];
      return accountOf({ nodeId, records }, position, members, leftAsPlanned);
    });
    for (const { losses, restart } of accounts)
      for (const record of restart === null ? losses : [...losses, restart]) explained.add(record);
    failures.push({ ring, members, accounts });
  }
  return failures.sort((a, b) => a.ring.ringId.sequence - b.ring.ringId.sequence);
}

/** Gives every record a nodelist. An embedded node records none, and gets that of a daemon in its ring, or else today's. */
function completeNodelists(received: readonly NodeHistory[], today: RecordedNodelist): NodeHistory[] {
  const histories = received.map(({ nodeId, records }) => ({ nodeId, records: withNodelists(records) }));
  const recorded = new Map(
    histories.flatMap(({ records }) =>
      records.flatMap((one) => (one.nodelist ? [[idOf(one), one] as const] : [])),
    ),
  );
  const complete = (record: MembershipRecord): MembershipRecord => {
    const other = recorded.get(idOf(record));
    const shared = other && isSimultaneous(other, record) ? other.nodelist : undefined;
    return { ...record, nodelist: record.nodelist ?? shared ?? today };
  };
  return histories.map(({ nodeId, records }) => ({ nodeId, records: records.map(complete) }));
}

/**
 * A leave message is sent once, so it is enough that one node got it. A clean exit is not enough: if nobody was told,
 * the ring has stalled, and the host may have been fenced.
 */
function plannedDepartures(steps: readonly Step[], keyOf: RingKey): LeftAsPlanned {
  const departures = new Map<unknown, ReadonlySet<number>>();
  const leftAsPlanned: LeftAsPlanned = (ring) => departures.get(keyOf(ring)) ?? new Set();
  for (const { from, to } of steps) {
    const { cause, left } = to.reason;
    const leavers = [
      ...leftAsPlanned(from),
      ...left.flatMap(({ kind, nodeIds }) => (isPlanned(kind) ? nodeIds : [])),
      ...(cause.kind === "shutDown" ? cause.by : []),
    ];
    departures.set(keyOf(from), new Set(leavers));
  }
  return leftAsPlanned;
}

function lostIn({ nodeId, from, to }: Step, leftAsPlanned: LeftAsPlanned): number[] {
  const planned = leftAsPlanned(from);
  // A node that the others have removed from their nodelists loses them all.
  if (planned.has(nodeId)) return [];
  return to.reason.left.flatMap(({ nodeIds }) => nodeIds).filter((id) => !planned.has(id));
}

/**
 * Returns the index of a ring in a member's history, or -1. A node that was reset may not have stored its last ring. The
 * one before then stands for it, unless the history has a longer gap, as from a time when the node ran C.
 *
 * @param nextShared the next ring in which another node has seen this member
 */
function positionOf(
  ring: MembershipRecord,
  records: readonly MembershipRecord[],
  nextShared: MembershipRecord | undefined,
): number {
  const { sequence } = ring.ringId;
  const exact = records.findLastIndex((one) => one.ringId.sequence === sequence && isSameRing(one, ring));
  if (exact >= 0) return exact;
  const before = records.findLastIndex(({ ringId }) => ringId.sequence < sequence);
  if (before < 0 || !hasSameHosts(records[before]!, ring, ring.members)) return -1;
  const next = records[before + 1];
  return next && nextShared && next.ringId.sequence > nextShared.ringId.sequence ? -1 : before;
}

function accountOf(
  { nodeId, records }: NodeHistory,
  position: number,
  members: readonly number[],
  leftAsPlanned: LeftAsPlanned,
): Account {
  const after = records.slice(position + 1);
  const losses: MembershipRecord[] = [];
  let side = members;
  for (const to of after) {
    const from = losses.at(-1) ?? records[position]!;
    const lost = lostIn({ nodeId, from, to }, leftAsPlanned);
    const isLater = losses.length > 0 && to.time.getTime() - from.time.getTime() > SAME_FAILURE_MS;
    if (lost.length === 0 || isLater) break;
    losses.push(to);
    side = side.filter((id) => !lost.includes(id));
    if (to.reason.joined.length > 0) break;
  }
  // The cluster has continued on a majority, so whatever happens to it later is another failure.
  const hasContinued = losses.length > 0 && isMajority(side, members);
  const next = after.find(({ reason }) => reason.joined.length > 0);
  // A clone that gets the id of its original continues the original's history.
  const isOwnStart = next && isStart(next) && everyHost(records[position]!, next, [nodeId], maybeSameHost);
  const restart = isOwnStart && !hasContinued ? next : null;
  return { nodeId, losses, side, restart, before: records.slice(0, position + 1), after };
}

export function isMajority(side: readonly number[], members: readonly number[]): boolean {
  return 2 * side.length > members.length;
}

/** How the daemon had ended before the start that this record shows, if that is known. */
export function previousExit({ observations }: MembershipRecord) {
  return observations?.find((one) => one.kind === "previousExit");
}

/** Whether this record shows a start, and the previous daemon had not been shut down. */
function hasFailedBefore(record: MembershipRecord): boolean {
  const exit = previousExit(record);
  return exit !== undefined && exit.code !== 0;
}

/** Whether this is the first ring of a run. */
export function isStart({ reason }: MembershipRecord): boolean {
  return reason.cause.kind === "started";
}

/** Whether two records have the same cluster name, and the same hosts under these ids, as far as both of them say. */
export function hasSameHosts(a: MembershipRecord, b: MembershipRecord, nodeIds: readonly number[]): boolean {
  return a.nodelist?.clusterName === b.nodelist?.clusterName && everyHost(a, b, nodeIds, isSameHost);
}

function everyHost(
  a: MembershipRecord,
  b: MembershipRecord,
  nodeIds: readonly number[],
  agree: typeof isSameHost,
): boolean {
  return nodeIds.every((nodeId) => {
    const [one, other] = [hostOf(a.nodelist, nodeId), hostOf(b.nodelist, nodeId)];
    return one === undefined || other === undefined || agree(one, other);
  });
}

/** While a cluster or a host is being renamed, the members differ in the names. Addresses and time then decide. */
function isSameRing(a: MembershipRecord, b: MembershipRecord): boolean {
  if (idOf(a) !== idOf(b)) return false;
  if (hasSameHosts(a, b, a.members)) return true;
  return isSimultaneous(a, b) && everyHost(a, b, a.members, (one, other) => one.address === other.address);
}

function isSimultaneous(a: MembershipRecord, b: MembershipRecord): boolean {
  return Math.abs(a.time.getTime() - b.time.getTime()) <= SLACK_MS;
}

/** The key of a ring is the first of its records that was asked for. */
function ringKeys(): RingKey {
  const known = new Map<string, readonly MembershipRecord[]>();
  return (ring) => {
    const candidates = known.get(idOf(ring)) ?? [];
    const first = candidates.find((one) => isSameRing(one, ring));
    if (first === undefined) known.set(idOf(ring), [...candidates, ring]);
    return first ?? ring;
  };
}

/** It includes the members, because a reset can lose the last ring id, which is then used again. */
function idOf({ ringId, members }: MembershipRecord): string {
  return `${ringId.representative}.${ringId.sequence} ${members}`;
}
