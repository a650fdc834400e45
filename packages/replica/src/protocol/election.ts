/**
 * The rules by which a view chooses the log to go on with. Every member gets the same statuses in the same order, so
 * all reach the same result without a leader. Section 4 of docs/protocol/replica.md says why the rules are safe.
 */

import type { Mode, TermEntry } from "./log.ts";
import type { Status } from "./messages.ts";
import { because, type ReadOnlyCause } from "./read-only-reason.ts";
import { allVotes, firstVoters, isQuorum, type Voters, type Votes } from "./voters.ts";

/** A status, and the node that it came from. */
export interface Report extends Status {
  readonly nodeId: number;
}

export interface ElectionInput {
  /** The statuses of the members that are in the group, in the group's order. */
  readonly reports: readonly Report[];
  /** Whether no member of the group is missing from `reports`. */
  readonly isComplete: boolean;
  readonly ringNodes: readonly number[];
  /** The voters that the request for this view asked for. */
  readonly requestedVoters: Voters | null;
  /** Whether a program has decided to go on without a quorum. */
  readonly isForced: boolean;
}

/** The result of an election: the term that follows the log of `base`, once a quorum has voted for it. */
export interface Plan {
  readonly base: Report;
  readonly entry: TermEntry;
  /** The voters of which the votes must be a quorum, and the members whose votes count. */
  readonly quorumOf: Voters;
  readonly electors: readonly string[];
}

/** Why there is no plan. */
export interface Blocked {
  readonly reason: ReadOnlyCause;
  /** "majority" if waiting may not help, since the copies of a majority seem gone; "state" if all copies do. */
  readonly lost: "majority" | "state" | null;
}

export function elect(input: ElectionInput): Plan | Blocked {
  const { reports, isComplete } = input;
  const logs = reports.filter(({ lastTerm }) => lastTerm !== null);
  const holders = logs.filter((log) => !logs.some((other) => givesWay(log, other, input))).sort(byPreference);
  const [best] = holders;
  if (best === undefined) return create(input);
  for (const base of holders) {
    // A state that nobody has written must not displace one that was written, even if that one has no quorum.
    if (best.hasWrites && !base.hasWrites && base.lastTerm!.epoch !== best.lastTerm!.epoch) continue;
    const electors = electorsOf(base, reports);
    if (electors !== null) return continueEpoch(input, base, electors);
  }
  if (areOfDifferentClusters(holders)) return differentClusters(logs);
  if (isComplete && input.isForced) return beginEpoch(input, best, best.lastTerm!.mode);
  return holders.length === logs.length ? lackOfQuorum(input, best) : differentClusters(logs);
}

/**
 * Whether writes on disk have several origins. A recovery cannot choose among them, because their terms cannot be
 * compared. Logs in memory do not move with a host: theirs differ because this cluster has lost its state and begun anew.
 */
function areOfDifferentClusters(logs: readonly Report[]): boolean {
  const origins = logs
    .filter(({ hasWrites, lastTerm }) => hasWrites && lastTerm!.mode === "disk")
    .map(({ lastTerm }) => lastTerm!.origin);
  return new Set(origins).size > 1;
}

function differentClusters(logs: readonly Report[]): Blocked {
  const nodes = logs.map(({ nodeId }) => nodeId);
  return { reason: because("differentClusters", nodes), lost: null };
}

export function isSameLog(one: Status, other: Status): boolean {
  return one.lastIndex === other.lastIndex && one.digests.at(-1) === other.digests.at(-1);
}

function byPreference(a: Status, b: Status): number {
  return Number(b.hasWrites) - Number(a.hasWrites) || termOf(b) - termOf(a) || b.lastIndex - a.lastIndex;
}

function termOf({ lastTerm }: Status): number {
  return lastTerm?.term ?? 0;
}

/**
 * Whether a log is of another cluster than one with writes, whose voters may be on more nodes. The host of a cluster of
 * one brings its own quorum when it moves, and the terms of two clusters cannot be compared.
 */
function givesWay(log: Report, other: Report, input: ElectionInput): boolean {
  if (log.lastTerm!.origin === other.lastTerm!.origin || !other.hasWrites) return false;
  const votes = possibleVotes(other, input);
  const mayHaveQuorum = isQuorum(other.lastTerm!.voters, (id) => votes.some((vote) => vote[1] === id));
  const nodeCount = (some: Votes) => new Set(some.map(([nodeId]) => nodeId)).size;
  return mayHaveQuorum && nodeCount(votes) > nodeCount(possibleVotes(log, input));
}

/**
 * Returns the votes of a log whose holders are present, or are on listed nodes that have yet to report. The absent voters
 * of a moved host never come. So those of a member that has just started hold up neither a log in use nor a recovery.
 */
function possibleVotes({ lastTerm, nodes, hasServed }: Report, { reports, isForced }: ElectionInput): Votes {
  const waitsForAbsent = hasServed || !(isForced || reports.some((report) => report.hasServed));
  const mayCome = (node: number) => nodes.includes(node) && !reports.some(({ nodeId }) => nodeId === node);
  return allVotes(lastTerm!.voters).filter(
    ([node, id]) => reports.some((report) => report.id === id) || (waitsForAbsent && mayCome(node)),
  );
}

/** Returns the members whose statuses prove that `base` has every committed entry, or null if none do. */
function electorsOf(base: Status, reports: readonly Report[]): string[] | null {
  const { voters, id: termId } = base.lastTerm!;
  const covered = reports.filter((other) => covers(base, other)).map(({ id }) => id);
  if (isQuorum(voters, (id) => covered.includes(id))) return covered;
  // Logs that went different ways after holes: what the base lacks is harmless if no quorum can have had it.
  const reported = reports.map(({ id }) => id);
  const rivals = reports.filter(
    ({ id }) => !covered.includes(id) && allVotes(voters).some((v) => v[1] === id),
  );
  const mayBeCommitted = (rival: Status) => {
    let index = Math.max(certainIndexOf(base), certainIndexOf(rival));
    if (rival.lastTerm?.id !== termId || digestAt(base, index) !== digestAt(rival, index)) return true;
    while (index < rival.lastIndex && digestAt(base, index) === digestAt(rival, index)) index++;
    const shares = (other: Status) =>
      index < certainIndexOf(other) || digestAt(other, index) === digestAt(rival, index);
    return isQuorum(voters, (id) => !reported.includes(id) || rivals.some((r) => r.id === id && shares(r)));
  };
  return isQuorum(voters, (id) => reported.includes(id)) && !rivals.some(mayBeCommitted) ? reported : null;
}

/** Whether one log has every entry of the other that may be committed. This is Raft's "at least as up-to-date". */
function covers(one: Status, other: Status): boolean {
  if (one.lastTerm?.id !== other.lastTerm?.id) return termOf(one) > termOf(other);
  const certain = certainIndexOf(one);
  if (other.lastIndex < certain) return true;
  // The other log differs from entries that are certain, so it has a hole before their end.
  if ((digestAt(other, certain) ?? one.digests[0]) !== one.digests[0]) return true;
  return digestAt(one, other.lastIndex) === other.digests.at(-1);
}

function certainIndexOf({ lastIndex, digests }: Status): number {
  return lastIndex - digests.length + 1;
}

function digestAt(status: Status, index: number): number | undefined {
  return status.digests[index - certainIndexOf(status)];
}

function continueEpoch(input: ElectionInput, base: Report, electors: readonly string[]): Plan {
  const { id, epoch, mode, voters } = base.lastTerm!;
  // As in Raft, the voters change only after their previous change is committed.
  const mayChange = input.reports.some(({ lastTerm, isEstablished }) => lastTerm?.id === id && isEstablished);
  const { requestedVoters } = input;
  const changes = mayChange && requestedVoters !== null && follows(requestedVoters, voters);
  const entry = termEntry(input, base, epoch, mode, changes ? requestedVoters : voters);
  return { base, entry, quorumOf: voters, electors };
}

/** Whether `next` enters a joint consensus from `voters`, or leaves the one that they are in. */
function follows(next: Voters, { current, previous }: Voters): boolean {
  if ((next.previous === null) === (previous === null)) return false;
  return JSON.stringify(next.previous ?? next.current) === JSON.stringify(current);
}

function lackOfQuorum({ reports }: ElectionInput, base: Report): Blocked {
  const { voters, mode } = base.lastTerm!;
  const isAbsent = (id: string) => !reports.some((report) => report.id === id);
  const absent = allVotes(voters).filter(([, id]) => isAbsent(id));
  const others = reports.filter((report) => report.mode === mode);
  const isReplaced = (node: number) => others.some(({ nodeId }) => nodeId === node);
  const isRemoved = (node: number) => others.length > 0 && !others.some(({ nodes }) => nodes.includes(node));
  const gone = absent.filter(([node, id]) => id !== "" && (isReplaced(node) || isRemoved(node)));
  const nodesOf = (votes: typeof absent) => votes.map(([nodeId]) => nodeId);
  if (absent.length === 0) return { reason: because("logsConflict"), lost: "majority" };
  if (isQuorum(voters, (id) => !gone.some((vote) => vote[1] === id)))
    return { reason: because("noMajority", nodesOf(absent)), lost: null };
  return { reason: because("copiesGone", nodesOf(gone)), lost: "majority" };
}

function create(input: ElectionInput): Plan | Blocked {
  const { reports, isComplete, isForced, ringNodes } = input;
  const base = reports.find(({ mode }) => mode === "disk") ?? reports.find(({ mode }) => mode !== null);
  if (base === undefined) return { reason: because("noState"), lost: null };
  if (!isComplete) return { reason: because("memberSilent"), lost: null };
  if (isForced || !reports.some(({ knowsOfState }) => knowsOfState)) {
    const founders = reports.map((report) => (report.mayCreate ? report : { ...report, nodes: [] }));
    return beginEpoch({ ...input, reports: founders }, base, base.mode!);
  }
  const away = base.nodes.filter((nodeId) => !ringNodes.includes(nodeId));
  if (away.length > 0) return { reason: because("stateElsewhere", away), lost: null };
  return { reason: because("stateLost"), lost: "state" };
}

/** Plans a term that no quorum of earlier voters vouches for. It needs a majority of the nodes instead. */
function beginEpoch(input: ElectionInput, base: Report, mode: Mode): Plan | Blocked {
  const candidates = input.reports.filter((report) => report.mode === mode && !report.isLeaving);
  const supportersOf = (nodes: readonly number[]) =>
    candidates.filter((report) => nodes.includes(report.nodeId) && report.nodes.join() === nodes.join());
  const hasMajority = (nodes: readonly number[]) =>
    new Set(supportersOf(nodes).map(({ nodeId }) => nodeId)).size * 2 > nodes.length;
  const nodes = candidates.find((report) => hasMajority(report.nodes))?.nodes;
  if (nodes === undefined) {
    const wanted = (candidates[0] ?? base).nodes;
    if (wanted.length === 0) return { reason: because("noVoters"), lost: null };
    const missing = wanted.filter((node) => !supportersOf(wanted).some(({ nodeId }) => nodeId === node));
    const differ = missing.some((node) => input.reports.some(({ nodeId }) => nodeId === node));
    return { reason: because(differ ? "otherOptions" : "noProgram", missing), lost: null };
  }
  const voters = firstVoters(nodes, candidates);
  const entry = termEntry(input, base, base.nonce, mode, voters);
  return { base, entry, quorumOf: voters, electors: candidates.map(({ id }) => id) };
}

function termEntry(input: ElectionInput, base: Report, epoch: number, mode: Mode, voters: Voters): TermEntry {
  const { reports } = input;
  const term = Math.max(...reports.map((report) => Math.max(report.promised, termOf(report)))) + 1;
  const founders = reports.filter((report) => report.mode !== null);
  const limitBytes = base.lastTerm?.limitBytes ?? Math.min(...founders.map((report) => report.limitBytes));
  const timeMs = startTimeMs(reports, base);
  const format = formatOf(input, base, voters);
  const origin = base.lastTerm === null ? epoch : base.lastTerm.origin;
  return { kind: "term", term, id: base.nonce, epoch, origin, mode, voters, limitBytes, format, timeMs };
}

/**
 * The format rises only when no member would be left behind. So a voter that is away holds it back, but a node that has
 * never had a member does not.
 */
function formatOf({ reports, isComplete }: ElectionInput, base: Report, voters: Voters): number {
  const format = base.lastTerm?.format ?? base.formats.oldest;
  if (
    !isComplete ||
    !allVotes(voters).every(([, id]) => id === "" || reports.some((report) => report.id === id))
  )
    return format;
  return Math.max(base.lastTerm?.format ?? 0, Math.min(...reports.map(({ formats }) => formats.newest)));
}

/** Wall clocks count only when no member has the shared time. The lower median ignores a minority that is ahead. */
function startTimeMs(reports: readonly Report[], base: Report): number {
  const running = reports.filter(
    (other) => other.hasSharedTime && other.lastTerm?.epoch === base.lastTerm?.epoch,
  );
  const byNode = new Map(
    (running.length > 0 ? running : reports).map(({ nodeId, timeMs }) => [nodeId, timeMs]),
  );
  const times = [...byNode.values()].sort((a, b) => a - b);
  return times[(times.length - 1) >> 1]!;
}
