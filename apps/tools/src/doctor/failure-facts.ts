/** Selects from the accounts of a failure what bears on it, node by node. */
import type { LeftKind, MembershipRecord, NodesReason } from "@corosync/client";
import type { PreviousExit } from "@corosync/virtual-synchrony/internal";
import { type Account, type Failure, isMajority, previousExit, SAME_FAILURE_MS } from "./earlier-failures.ts";
import { SLACK_MS } from "./history.ts";

/** What a node noted this long before it fell silent may have led to the failure. */
const LEAD_MS = 120_000;
/** A machine that runs again is back in the ring within this time, even if it first forms one of its own. */
const REJOIN_MS = 5000;
/** Times that differ by less than this were noted together. */
const TOGETHER_MS = 100;

export type Observation = NonNullable<MembershipRecord["observations"]>[number];

/** What is known of one member of the ring that ended. The lists are empty if it gave no account. */
export interface NodeFacts {
  readonly nodeId: number;
  readonly account: Account | null;
  /** What it noted, the oldest first. */
  readonly observations: readonly Observation[];
  /** The pauses among these, with the time from the end of each to the failure. */
  readonly pauses: readonly { readonly ms: number; readonly agoMs: number }[];
  /** What the other nodes noted about it. */
  readonly observedByOthers: readonly Observation[];
  /** Why it lost other nodes. */
  readonly lost: readonly NodesReason<LeftKind>[];
  /** Why other nodes lost it. */
  readonly lostByOthers: readonly NodesReason<LeftKind>[];
  /** Whether its own record shows that its daemon still ran when the others had lost it. */
  readonly keptRunning: boolean;
  /** How its daemon ended, if that is known and it was started again before it returned. */
  readonly exit: PreviousExit | null;
  /** How much shorter its absence was by its own clocks than by those of the others; 0 if they agree. */
  readonly missingMs: number;
}

export interface FailureFacts {
  /** By the clock of a node on the largest side. If no node outlived the ring, it is the time of the next start. */
  readonly time: Date;
  /**
   * The accounts of the survivors, which are the nodes whose daemons kept running and recorded the loss of a member.
   * The largest side comes first.
   */
  readonly survivors: readonly Account[];
  readonly nodes: readonly NodeFacts[];
  /** The nodes where the cause may lie. A side that continued as a majority is not among them. */
  readonly suspects: readonly NodeFacts[];
}

/** Returns null if no account has a time for the failure. */
export function factsOf({ members, accounts }: Failure): FailureFacts | null {
  const survivors = accounts
    .filter(({ losses }) => losses.length > 0)
    .sort((a, b) => b.side.length - a.side.length);
  const [survivor] = survivors;
  const time = (survivor?.losses[0] ?? accounts.find(({ restart }) => restart !== null)?.restart)?.time;
  if (time === undefined) return null;

  const leadMs = LEAD_MS + silenceMs(survivors.flatMap(reasonsOf));
  const noted = accounts.map((account) => ({ account, ...notedBy(account, survivor, leadMs) }));
  const nodes = members.map((nodeId): NodeFacts => {
    const {
      account = null,
      observations = [],
      pauses = [],
    } = noted.find((one) => one.account.nodeId === nodeId) ?? {};
    const lost = account === null ? [] : reasonsOf(account);
    const isAboutIt = (one: object) =>
      "nodeIds" in one && (one.nodeIds as readonly number[]).includes(nodeId);
    const others = noted.filter((one) => one.account !== account);
    return {
      ...{ nodeId, account, observations, pauses, lost },
      observedByOthers: others.flatMap((one) => one.observations).filter(isAboutIt),
      lostByOthers: others.flatMap((one) => reasonsOf(one.account)).filter(isAboutIt),
      keptRunning: lost.length > 0 || observations.some(({ kind }) => kind === "quorumExpired"),
      exit: (account?.restart && previousExit(account.restart)) ?? null,
      missingMs: account === null ? 0 : missingMs(account, survivors),
    };
  });
  return { time, survivors, nodes, suspects: suspectsAmong(nodes, survivor) };
}

function suspectsAmong(nodes: readonly NodeFacts[], survivor: Account | undefined): readonly NodeFacts[] {
  if (survivor === undefined) return nodes.filter(({ exit }) => exit !== null && exit.code !== 0);
  const members = nodes.map(({ nodeId }) => nodeId);
  if (isMajority(survivor.side, members))
    return nodes.filter(({ nodeId }) => !survivor.side.includes(nodeId));
  // A peer that has died explains the loss, and also a lost carrier on a cable that leads straight to it.
  const died = nodes.filter(({ exit, keptRunning }) => exit !== null && !keptRunning);
  return died.length > 0 ? died : nodes;
}

/** The longest time for which a node was not heard before it was excluded; 0 if none was measured. */
export function silenceMs(reasons: readonly NodesReason<LeftKind>[]): number {
  return Math.max(0, ...reasons.map(({ kind, ms }) => (kind === "silent" ? ms : 0)));
}

function reasonsOf({ losses }: Account): NodesReason<LeftKind>[] {
  return losses.flatMap(({ reason }) => reason.left);
}

/** A record collects events until the next ring, which may be weeks later, so only some of them bear on the failure. */
function notedBy(account: Account, survivor: Account | undefined, leadMs: number) {
  const { before, losses } = account;
  const endsMs = possibleEndsMs(account, survivor);
  const agoMs = ({ time }: Observation) =>
    Math.min(...endsMs.map((endMs) => Math.abs(endMs - time.getTime())));
  // What was noted with an earlier change of the members explains that change.
  const sameMembers = before.slice(Math.max(0, before.findLastIndex(changesMembers)));
  const warnings = sameMembers.flatMap((record) =>
    observationsOf(record).filter(
      (one) =>
        ["paused", "diskStalled"].includes(one.kind) && !isNotedWith(record, one) && agoMs(one) <= leadMs,
    ),
  );
  // A watchdog may have reset the host before it had a new ring.
  const expiry = lasting("quorumExpired", before.slice(-1));
  const withLosses = losses.flatMap((loss) => observationsOf(loss).filter((one) => explainsLoss(loss, one)));
  const observations = [warnings, expiry, lasting("quorumLost", sinceLastJoin(before)), withLosses].flat();
  const pauses = observations.flatMap((one) =>
    one.kind === "paused" ? { ms: one.ms, agoMs: agoMs(one) } : [],
  );
  return { observations, pauses };
}

/**
 * Returns when the ring may have ended by a node's own clock. If it recorded no loss, its clock either agreed with the
 * survivor's, or still differed as it did when that ring was formed.
 */
function possibleEndsMs({ losses, restart, before }: Account, survivor: Account | undefined): number[] {
  const own = losses[0] ?? (survivor === undefined ? restart : null);
  if (own !== null) return [own.time.getTime()];
  if (survivor === undefined) return [];
  const endMs = survivor.losses[0]!.time.getTime();
  return [endMs, endMs + before.at(-1)!.time.getTime() - survivor.before.at(-1)!.time.getTime()];
}

function explainsLoss(loss: MembershipRecord, one: Observation): boolean {
  switch (one.kind) {
    // Earlier versions noted a pause only with the loss that followed it.
    case "paused":
      return isNotedWith(loss, one);
    case "undecryptable":
      return Math.abs(one.time.getTime() - loss.time.getTime()) <= SAME_FAILURE_MS;
    // These belong to the end of the next ring.
    case "diskStalled":
    case "quorumExpired":
      return false;
    default:
      return true;
  }
}

/** Returns the last observation of a kind in these records, unless the node has had quorum again since. */
function lasting(kind: "quorumLost" | "quorumExpired", records: readonly MembershipRecord[]): Observation[] {
  const last = records.flatMap(observationsOf).findLast((one) => [kind, "quorumRegained"].includes(one.kind));
  return last?.kind === kind ? [last] : [];
}

/** Returns the last ring that a node joined, and those after it. */
export function sinceLastJoin(records: readonly MembershipRecord[]): readonly MembershipRecord[] {
  return records.slice(
    Math.max(
      0,
      records.findLastIndex(({ reason }) => reason.joined.length > 0),
    ),
  );
}

/**
 * A hypervisor stops the clocks of a machine that it pauses, so the daemon there measures no pause. But both sides have
 * measured the time from their last contact to their next common ring.
 */
function missingMs(account: Account, survivors: readonly Account[]): number {
  const other = survivors.find(({ side }) => !side.includes(account.nodeId));
  if (other === undefined || account.restart !== null) return 0;
  const [own, theirs] = [absence(account, other.nodeId), absence(other, account.nodeId)];
  if (own === null || theirs === null || own.ring !== theirs.ring) return 0;
  // After a longer time apart, the difference may as well come from a clock that was set meanwhile.
  if (Math.abs(own.ms - own.left.ms) > REJOIN_MS) return 0;
  // After a cut in one direction, a node hears the others until they have excluded it.
  const toleranceMs = SLACK_MS + (own.left.kind === "silent" ? theirs.left.ms : 0);
  return theirs.ms - own.ms > toleranceMs ? theirs.ms - own.ms : 0;
}

/** Returns how long a node was without another, by its own clocks, and the sequence of the ring in which they met again. */
function absence({ losses, after }: Account, nodeId: number) {
  const [loss] = losses;
  const left = loss?.reason.left.find(({ nodeIds }) => nodeIds.includes(nodeId));
  const reunion = after.find(({ members }) => members.includes(nodeId));
  if (loss === undefined || left === undefined || reunion === undefined || !isMeasuredSilence(left))
    return null;
  return { left, ms: left.ms + reunion.time.getTime() - loss.time.getTime(), ring: reunion.ringId.sequence };
}

/** Whether a node was lost after a silence of known length. Earlier versions did not measure it for `otherRing`. */
export function isMeasuredSilence({ kind, ms }: NodesReason<LeftKind>): boolean {
  return (kind === "silent" || kind === "otherRing") && ms > 0;
}

function changesMembers({ reason }: MembershipRecord): boolean {
  return reason.left.length + reason.joined.length > 0;
}

function isNotedWith(record: MembershipRecord, { time }: Observation): boolean {
  return Math.abs(time.getTime() - record.time.getTime()) < TOGETHER_MS;
}

function observationsOf({ observations = [] }: MembershipRecord): readonly Observation[] {
  return observations;
}
