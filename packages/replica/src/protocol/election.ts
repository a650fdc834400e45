/**
 * The election rules, which choose the log that the next term continues.
 *
 * The problem: after a crash or a partition, the members have different logs. The next term must start from a log that
 * contains every committed entry. But no member knows exactly which entries are committed, and there is no leader to
 * decide.
 *
 * The approach: at the start of a view, each member multicasts a status that describes its log. The ring delivers the
 * statuses to all members in the same order. Each member passes them to `elect`, a pure function, and so all members
 * reach the same result. A log may become the "base" of the next term if it is at least as up-to-date as the logs of a
 * quorum. Every committed entry was acknowledged by a quorum, and any two quorums overlap, so the base contains that
 * entry.
 *
 * Example: nodes 1, 2 and 3 vote in term 4. Nodes 1 and 2 have entries up to index 10, which is committed, and node 3
 * has entries up to index 8. Node 1 fails, and nodes 2 and 3 report. The log of node 2 is at least as up-to-date as
 * both reported logs, and two votes are a quorum, so that log is the base. Term 5 begins at index 11, and node 3
 * fetches the entries that it lacks from node 2.
 *
 * Further rules handle logs that diverged while a ring was splitting (`electorsOf`), a host that brings a store from
 * another cluster (`givesWay`), and terms that begin without a quorum (`beginEpoch`). Section 4 of
 * docs/protocol/replica.md describes the rules, and section 8 says why they are safe.
 */

import { type Mode, originOf, type TermEntry } from "./log.ts";
import type { Status } from "./messages.ts";
import { because, type ReadOnlyCause } from "./read-only-reason.ts";
import { allVotes, firstVoters, isQuorum, type Voters, type Votes } from "./voters.ts";

/** A member's status message, together with the id of the node that sent it. */
export interface Report extends Status {
  readonly nodeId: number;
}

export interface ElectionInput {
  /** The statuses that the current group members have sent in this view, in the order of the group's member list. */
  readonly reports: readonly Report[];
  /** True if every member of the process group has a status in `reports`. */
  readonly isComplete: boolean;
  readonly ringNodes: readonly number[];
  /**
   * The new voters that were requested in the `viewChange` message that began this view. Null if no change was
   * requested.
   */
  readonly requestedVoters: Voters | null;
  /** True if a program has requested a forced recovery, which allows a term to begin without a quorum. */
  readonly isForced: boolean;
}

/**
 * The result of a successful election. `entry` is the first entry of the new term, and is appended to the log of `base`
 * once a quorum has voted for the term.
 */
export interface Plan {
  readonly base: Report;
  readonly entry: TermEntry;
  /**
   * The term begins when the members that have voted form a quorum of `quorumOf`. Only votes from the member ids in
   * `electors` count.
   */
  readonly quorumOf: Voters;
  readonly electors: readonly string[];
}

/** The result of an election that cannot begin a term, with the reason. */
export interface Blocked {
  readonly reason: ReadOnlyCause;
  /**
   * What appears to be permanently lost, so that waiting may not help: "majority" for the copies of a majority of the
   * voters, or "state" for all copies. Null if the members should keep waiting.
   */
  readonly lost: "majority" | "state" | null;
}

/**
 * Chooses the base log and plans the next term from the members' statuses, or returns the reason why no term can begin.
 * The function is pure, so all members that have the same statuses get the same result.
 */
export function elect(input: ElectionInput): Plan | Blocked {
  const { reports, isComplete } = input;
  const logs = reports.filter(({ lastTerm }) => lastTerm !== null);
  const holders = logs.filter((log) => !logs.some((other) => givesWay(log, other, input))).sort(byPreference);
  const [best] = holders;
  if (best === undefined) return create(input);
  for (const base of holders) {
    // A log without writes must not replace a log of another epoch that has writes, even if the log with writes has no
    // quorum.
    if (best.hasWrites && !base.hasWrites && base.lastTerm!.epoch !== best.lastTerm!.epoch) continue;
    const electors = electorsOf(base, reports);
    if (electors !== null) return continueEpoch(input, base, electors);
  }
  if (areOfDifferentClusters(holders)) return differentClusters(logs);
  if (isComplete && input.isForced) return beginEpoch(input, best, best.lastTerm!.mode);
  return holders.length === logs.length ? lackOfQuorum(input, best) : differentClusters(logs);
}

/**
 * Returns true if the logs that have writes on disk have different origins, which means that different clusters created
 * them. A forced recovery cannot choose among such logs, because their term numbers are not comparable.
 *
 * Logs in memory are ignored, because they cannot move to another cluster with their host. If their origins differ,
 * this cluster has lost its state and has created a new state.
 */
function areOfDifferentClusters(logs: readonly Report[]): boolean {
  const origins = logs
    .filter(({ hasWrites, lastTerm }) => hasWrites && lastTerm!.mode === "disk")
    .map(({ lastTerm }) => originOf(lastTerm!));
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
 * Returns true if `log` must be excluded from the election in favour of `other`. All of these conditions must hold:
 *
 * - The two logs have different origins, so different clusters created them.
 * - `other` contains writes.
 * - The possible votes of `other` (see `possibleVotes`) form a quorum of its voters.
 * - Those votes belong to more nodes than the possible votes of `log`.
 *
 * The usual rules cannot decide this case, because the term numbers of two clusters are not comparable. For example, a
 * host that moves from a one-node cluster into a three-node cluster brings a log for which its own vote is a quorum.
 */
function givesWay(log: Report, other: Report, input: ElectionInput): boolean {
  if (originOf(log.lastTerm!) === originOf(other.lastTerm!) || !other.hasWrites) return false;
  const votes = possibleVotes(other, input);
  const mayHaveQuorum = isQuorum(other.lastTerm!.voters, (id) => votes.some((vote) => vote[1] === id));
  const nodeCount = (some: Votes) => new Set(some.map(([nodeId]) => nodeId)).size;
  return mayHaveQuorum && nodeCount(votes) > nodeCount(possibleVotes(log, input));
}

/**
 * Returns the votes that may support a member's log. A vote is included if its holder has sent a status.
 *
 * An absent holder's vote is also included if its node is in the member's node list and has sent no status yet. But the
 * former peers of a host that was moved from another cluster will never arrive. So if the member has not been in sync
 * with a quorum since it started (`hasServed`), absent holders count only while no other member has been in sync
 * either, and no recovery is requested. A moved host can therefore block neither a log that is in use nor a recovery.
 */
function possibleVotes({ lastTerm, nodes, hasServed }: Report, { reports, isForced }: ElectionInput): Votes {
  const waitsForAbsent = hasServed || !(isForced || reports.some((report) => report.hasServed));
  const mayCome = (node: number) => nodes.includes(node) && !reports.some(({ nodeId }) => nodeId === node);
  return allVotes(lastTerm!.voters).filter(
    ([node, id]) => reports.some((report) => report.id === id) || (waitsForAbsent && mayCome(node)),
  );
}

/**
 * Returns the ids of the members whose statuses prove that the log of `base` contains every committed entry. Returns
 * null if the statuses do not prove that.
 */
function electorsOf(base: Status, reports: readonly Report[]): string[] | null {
  const { voters, id: termId } = base.lastTerm!;
  const covered = reports.filter((other) => covers(base, other)).map(({ id }) => id);
  if (isQuorum(voters, (id) => covered.includes(id))) return covered;
  // The base does not cover a quorum, perhaps because logs of one term diverged after their members missed different
  // messages. The base is still acceptable if no quorum can have acknowledged an entry that the base lacks.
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

/**
 * Returns true if the log of `one` contains every entry of the log of `other` that may be committed. Raft calls this
 * "at least as up-to-date".
 */
function covers(one: Status, other: Status): boolean {
  if (one.lastTerm?.id !== other.lastTerm?.id) return termOf(one) > termOf(other);
  const certain = certainIndexOf(one);
  if (other.lastIndex < certain) return true;
  // If the other log differs from entries that are known to be right, the other log has a hole before the last of those
  // entries. Nothing after a hole can be committed.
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
  // As in Raft, the voters may change only after the previous change is committed, which means that a quorum has the
  // last term entry.
  const mayChange = input.reports.some(({ lastTerm, isEstablished }) => lastTerm?.id === id && isEstablished);
  const { requestedVoters } = input;
  const changes = mayChange && requestedVoters !== null && follows(requestedVoters, voters);
  const entry = termEntry(input, base, epoch, mode, changes ? requestedVoters : voters);
  return { base, entry, quorumOf: voters, electors };
}

/**
 * Returns true if `next` is one valid step from the given voters. A valid step either enters a joint consensus whose
 * old list is the current list, or ends a joint consensus and keeps its new list.
 */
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

/**
 * Plans the creation of the store, when no member has a log.
 *
 * A store on disk outlives its programs, so a voter that is not running may have the data. Its creation therefore waits
 * until every voter has reported an empty directory. For example, if nodes 1 and 2 have lost their directories and start
 * before node 3, they must not create a second store.
 */
function create(input: ElectionInput): Plan | Blocked {
  const { reports, isComplete, isForced, ringNodes } = input;
  const base = reports.find(({ mode }) => mode === "disk") ?? reports.find(({ mode }) => mode !== null);
  if (base === undefined) return { reason: because("noState"), lost: null };
  if (!isComplete) return { reason: because("memberSilent"), lost: null };
  const isOnDisk = base.mode === "disk";
  const mayHaveDirectory = (node: number) =>
    !reports.some(({ nodeId, mode }) => nodeId === node && mode === "disk");
  if (isForced || !reports.some(({ knowsOfState }) => knowsOfState)) {
    const founders = reports.map((report) => (report.mayCreate ? report : { ...report, nodes: [] }));
    const result = beginEpoch({ ...input, reports: founders }, base, base.mode!);
    const voters = "entry" in result ? result.quorumOf.current.map(([node]) => node) : result.reason.nodes;
    const absent = isOnDisk ? voters.filter(mayHaveDirectory) : [];
    return absent.length > 0 ? { reason: because("notCreated", absent), lost: null } : result;
  }
  const away = base.nodes.filter((node) => (isOnDisk ? mayHaveDirectory(node) : !ringNodes.includes(node)));
  if (away.length > 0) return { reason: because("stateElsewhere", away), lost: null };
  return { reason: because("stateLost"), lost: "state" };
}

/**
 * Plans the first term of a new epoch, either to create the store or for a forced recovery. No quorum of earlier voters
 * supports such a term. Instead, the term needs members on a majority of the configured nodes, and those members must
 * report the same node list.
 */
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
  const origin = base.lastTerm === null ? epoch : originOf(base.lastTerm);
  return { kind: "term", term, id: base.nonce, epoch, origin, mode, voters, limitBytes, format, timeMs };
}

/**
 * Returns the format version for the new term. The format is raised only to a version that every member supports, and
 * only if all group members and all vote holders have reported. An absent voter therefore delays an upgrade, but a node
 * that has never had a member does not.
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

/**
 * Returns the shared time at which the new term starts: the lower median of the reported times, with one time per node.
 * The lower median is not affected by a minority of clocks that are ahead. Wall clocks are used only if no member of
 * the base's epoch has the shared time.
 */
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
