import type { Formats } from "@corosync/codec/internal";
import { CsError } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import { Availability } from "./availability.ts";
import { Progress } from "./commit.ts";
import { type Application, Copy } from "./copy.ts";
import { elect, isSameLog, type Plan } from "./election.ts";
import { joinFields } from "./fields.ts";
import type { GroupMember, Process, ReplicaHost } from "./host.ts";
import { CATCH_UP_FACTOR, type Mode, type TermStart } from "./log.ts";
import { HEARTBEAT_MS, ReplicaMembership } from "./membership.ts";
import { decodeMessage, encodeMessage, type Fetch, type Message, type Status } from "./messages.ts";
import { type HardState, Persistence } from "./persistence.ts";
import { type Election, type Normal, type Phase, planOf, type Recovery } from "./phase.ts";
import { type Proposal, Proposals } from "./proposals.ts";
import { because, describe, type ReadOnlyCause } from "./read-only-reason.ts";
import { Reads } from "./reads.ts";
import { answer, fetchRequest, IncomingTransfer, transferHead } from "./recovery.ts";
import { SharedClock } from "./shared-clock.ts";
import { checkFormat, STORE_FORMATS } from "./store-format.ts";
import { holdsVote, isQuorum, type VoterRequest, type Voters } from "./voters.ts";

/** The interval at which the host must call `Replica.tick`, in milliseconds. */
export const TICK_MS = 100;
/**
 * The timeout for a state transfer that makes no progress, and the initial timeout for the votes of an election. After
 * the timeout, the transfer or the election is started again.
 */
const RETRY_MS = 3000;
/**
 * The number of bytes of log entries that a member applies in one step. The limit lets a member with a long backlog
 * send heartbeats between the steps.
 */
const APPLY_BYTES = 512 * 1024;

/** The options of a replica. */
export interface ReplicaOptions {
  /**
   * Whether this member keeps its copy in memory or on disk. Null for a learner, which never votes and does not count
   * as a copy.
   */
  readonly mode: Mode | null;
  /** The ids of the nodes that should vote. */
  readonly nodes: readonly number[];
  /**
   * How long to wait for a member that has lost its connection to the cluster engine, in milliseconds. Only after this
   * time is the member's copy reported as lost.
   */
  readonly returnMs: number;
  /**
   * The size limit that this member proposes for a newly created store, in bytes. The smallest proposal among the
   * founding members is used.
   */
  readonly limitBytes: number;
  /**
   * How many bytes of log entries to keep for members that return after an absence. A member that has missed more
   * receives a snapshot.
   */
  readonly keptBytes: number;
  /** The range of store format versions that this member supports. Defaults to the versions of this release. */
  readonly formats?: Formats;
}

/**
 * One member of a replicated state machine. The class does no I/O: the host passes in group events, messages and timer
 * ticks, and the replica produces messages and the outcomes of commands.
 *
 * The problem: the ring delivers messages in a total order, but that alone does not make a write durable. Both sides of
 * a partition continue to deliver messages, and members can crash or lose their disks. An acknowledged write must
 * survive all of that, as long as a majority of the copies does.
 *
 * The approach follows Raft and Viewstamped Replication, except that the total order does the work of the leader. Any
 * member multicasts commands, and all members append them at the same indexes. An entry is committed when a quorum has
 * acknowledged it. Each ring change starts a new view, and a member then goes through these phases:
 *
 * 1. Election: the members exchange statuses, and choose a log that has every committed entry (election.ts).
 * 2. Recovery: a member that lacks the chosen log fetches it from another member (recovery.ts).
 * 3. Normal operation: the members append, acknowledge, commit and apply commands (commit.ts).
 *
 * Example: nodes 1, 2 and 3 are in term 4 when node 3 is cut off. Nodes 1 and 2 are a quorum, so they begin term 5 and
 * keep accepting writes. Node 3 stays in its election, and is read-only. When the partition heals, all three begin term
 * 6 from the log of term 5, and node 3 fetches the entries that it has missed.
 *
 * docs/protocol/replica.md specifies the protocol.
 */
export class Replica {
  /** Tells a `LogStorage` what to write and sync. Null unless this member's mode is "disk". */
  readonly persistence: Persistence | null;
  /**
   * If true, this member automatically requests a forced recovery, which continues without a quorum, whenever the
   * majority is lost.
   */
  recovers = false;
  /**
   * Set by the host while this member's disk has no space for the state to grow. The next `flush` reports a change to
   * the other members.
   */
  isDiskFull = false;
  readonly #host: ReplicaHost;
  readonly #options: ReplicaOptions;
  readonly #hardState: HardState;
  readonly #proposals = new Proposals();
  readonly #copy: Copy;
  readonly #group: ReplicaMembership;
  readonly #availability: Availability;
  readonly #clock: SharedClock;
  readonly #reads = new Reads();

  #phase: Phase = { name: "disconnected" };
  /** The name of the current view, or "" while this member is waiting for a view to begin. */
  #view = "";
  /**
   * The view that this member has already asked to end, or null. Prevents repeated `viewChange` messages for the same
   * view.
   */
  #endedView: string | null = null;
  #ringNodes: readonly number[] = [];
  #nodes: readonly number[];
  #mayCreate = true;
  #transfer: IncomingTransfer | null = null;
  #establishedTermId: number | null = null;
  #knowsOfState = false;
  #isLeaving = false;
  #wantsRecovery = false;
  /**
   * The timeout for the votes of an election. The timeout doubles each time that it expires, up to 30 seconds, because
   * otherwise a member with a slow disk might never vote in time.
   */
  #votingMs = RETRY_MS;
  #ackSentMs = 0;
  #tickMs: number;

  constructor(application: Application, process: Process, host: ReplicaHost, options: ReplicaOptions) {
    const monotonicMs = () => host.monotonicMs();
    this.#host = host;
    this.#options = options;
    this.#nodes = sorted(options.nodes);
    this.#tickMs = monotonicMs();
    this.#hardState = {
      id: `${process.nodeId}.${host.random().toString(36)}`,
      promised: 0,
      clockOffsetMs: 0,
    };
    this.#group = new ReplicaMembership(process, monotonicMs);
    this.#availability = new Availability(host);
    this.#clock = new SharedClock(monotonicMs);
    this.#copy = new Copy(application, options.keptBytes, host.random(), this.#proposals);
    this.persistence = options.mode === "disk" ? new Persistence(this.#copy, this.#hardState) : null;
  }

  /** This member's id, which stays the same for as long as the member keeps its log. */
  get id(): string {
    return this.#hardState.id;
  }

  /**
   * The first entry of the log's latest term, which lists the voters. The entry may not be committed yet. Null while
   * the log is empty.
   */
  get lastTerm(): TermStart | null {
    return this.#copy.log.lastTerm;
  }

  /** True if this member has the current term's log, and has applied the term's first entry. */
  get isOpen(): boolean {
    return this.#phase.name === "normal" && this.#phase.isOpen;
  }

  /**
   * The id of the current epoch. A new epoch begins when the store is created, and when a forced recovery continues
   * without a quorum. The value is 0 while this member has no log.
   */
  get epoch(): number {
    return this.#copy.log.lastTerm?.epoch ?? 0;
  }

  /** The current time on the clock that all members share, in milliseconds since 1970. */
  get timeMs(): number {
    return Math.max(this.#clock.nowMs(), this.#copy.timeMs);
  }

  /** The reason why this member cannot accept writes at the moment, or null if the member is writable. */
  get readOnlyReason(): ReadOnlyCause | null {
    return this.#availability.readOnlyReason;
  }

  /**
   * The ids of the members that are currently in the process group. A process is omitted until its first status has
   * arrived.
   */
  get members(): string[] {
    return this.#group.members.flatMap(({ lastStatus }) => lastStatus?.id ?? []);
  }

  /** A random number that identifies this run of the member. Unlike `id`, the number changes at every restart. */
  get session(): number {
    return this.#copy.session;
  }

  /** The ids of the nodes that vote in the log's latest term. During a change of the voters, this is the new list. */
  get voters(): number[] {
    return this.#copy.log.lastTerm?.voters.current.map(([nodeId]) => nodeId) ?? [];
  }

  /**
   * True if this member has caught up and no change of the voters is due. The member then also holds its node's vote,
   * if it should.
   */
  get isReady(): boolean {
    const phase = this.#phase;
    if (phase.name !== "normal" || !phase.isOpen) return false;
    return this.#group.self.status !== null && this.#group.wantedVoters(phase.term) === null;
  }

  /**
   * Tells the host when this member may stop, after a call of `leave`. True if the other members no longer need this
   * member, or if staying longer would not help them.
   */
  get hasLeft(): boolean {
    const phase = this.#phase;
    const { lastTerm } = this.#copy.log;
    if (phase.name === "disconnected" || phase.name === "stopped" || lastTerm === null) return true;
    if (this.#options.mode !== "memory" || !this.#group.hasSuccessor(lastTerm)) return true;
    if (phase.name === "election") {
      // Give up only when all members have reported and the election is still blocked. A member that is merely slow may
      // yet complete a quorum.
      const isComplete = this.#group.members.every(({ status }) => status !== null);
      return isComplete && phase.result !== null && "reason" in phase.result;
    }
    const isKnown = this.#group.self.status?.isLeaving === true;
    if (phase.name !== "normal") return false;
    return isKnown && phase.progress.isEstablished && !holdsVote(phase.term.voters, this.id);
  }

  /**
   * True if so many members have reported a full disk that the remaining members could not commit a write on their own.
   */
  get lacksRoom(): boolean {
    const { members } = this.#group;
    const phase = this.#phase;
    if (phase.name !== "normal" || !members.some(({ isDiskFull }) => isDiskFull)) return false;
    return !phase.progress.isEnough(members, ({ isDiskFull }) => !isDiskFull);
  }

  /** True if this member has no pending commands and no pending reads. */
  get isIdle(): boolean {
    return this.#proposals.isIdle && this.#reads.isIdle;
  }

  /** True if some committed entries have not been applied yet. In that case the host should call `flush` again soon. */
  get hasBacklog(): boolean {
    return this.#phase.name === "normal" && this.#copy.appliedIndex < this.#copy.log.commitIndex;
  }

  /**
   * The number of the latest read that may be served. If a call of `read` returned this number or a lower number, the
   * local state contains every write that was acknowledged before that call.
   */
  get servedRead(): number {
    return this.#reads.served;
  }

  /**
   * Begins a linearizable read, and returns its number. The local state may be read once `servedRead` has reached that
   * number. Call `flush` afterwards.
   */
  read(): number {
    return this.#reads.request();
  }

  /** Queues a command for replication. Call `flush` afterwards to send it. */
  propose(proposal: Proposal): void {
    this.#proposals.queued.push(proposal);
  }

  /**
   * Cancels a proposal, so that it is never sent again and its `settle` is not called.
   * @returns true if the proposal was still queued, and so will not be applied; false if it has been sent, and may
   *   still be applied
   */
  cancel(proposal: Proposal): boolean {
    return this.#proposals.cancel(proposal);
  }

  /**
   * Sets the ids of the nodes that should vote.
   * @param mayCreate whether this member may help to create a new store
   * @param request an explicit request for voters, as embedded nodes use. If a request is given, `nodes` is used only
   *   to begin a new epoch. Pass a request either in every call or in none.
   */
  setNodes(nodes: readonly number[], mayCreate = true, request: VoterRequest | null = null): void {
    const isForced = request?.isForced === true;
    if (isForced || this.#group.request?.isForced) this.setRecovering(isForced);
    this.#group.request = request && { ...request, nodes: request.nodes && sorted(request.nodes) };
    const changesCreation = mayCreate !== this.#mayCreate && this.lastTerm === null;
    if (sorted(nodes).join() === this.#nodes.join() && !changesCreation) return;
    this.#nodes = sorted(nodes);
    this.#mayCreate = mayCreate;
    this.#requestView();
  }

  /** Changes how many bytes of log entries are kept for returning members; see `ReplicaOptions.keptBytes`. */
  setKeptBytes(bytes: number): void {
    this.#copy.log.keptBytes = bytes;
  }

  /**
   * Begins a clean shutdown. A member that keeps its copy in memory hands its votes to other members, because the votes
   * would be lost when it exits. `hasLeft` becomes true when the member may stop.
   */
  leave(): void {
    this.#isLeaving = true;
    if (this.#options.mode === "memory") this.#requestView();
  }

  /**
   * Starts or cancels this member's request for a forced recovery, which continues without a quorum. The request has an
   * effect only during an election, and ends when the next term begins.
   */
  setRecovering(isWanted: boolean): void {
    this.#wantsRecovery = isWanted && this.#phase.name === "election";
  }

  // ---- Inputs ----

  /** Called with the new member list of the process group, after a process has joined or left. */
  membership(processes: readonly Process[]): void {
    this.#guard(() => {
      this.#group.update(processes);
      const phase = this.#phase;
      if (this.#transfer !== null && !this.#group.members.includes(this.#transfer.source))
        this.#transfer = null;
      if (phase.name === "election") this.#elect(phase);
      this.#report();
    });
  }

  /**
   * Called when a new ring has formed, which starts a new view. The first call after this member has joined the group
   * describes the ring that already existed.
   */
  configuration(ring: string, nodes: readonly number[]): void {
    this.#guard(() => {
      this.#ringNodes = nodes;
      if (this.#phase.name === "disconnected") return this.#awaitView();
      // This member may have missed some of the old ring's last messages that other members received.
      this.#copy.log.truncateUncertain();
      this.#beginView(ring, null);
    });
  }

  /**
   * Called when this member has lost its connection to the cluster engine, and so is no longer in the process group.
   */
  disconnected(): void {
    this.#guard(() => {
      this.#phase = { name: "disconnected" };
      this.#view = "";
      this.#transfer = null;
      this.#group.update([]);
      this.#copy.log.pin();
      this.#report();
    });
  }

  /** Called for each message that the process group delivers, including this member's own messages. */
  message(nodeId: number, pid: number, bytes: Uint8Array): void {
    const sender = this.#group.find(nodeId, pid);
    const message = decodeMessage(bytes);
    if (sender === undefined || message === null || this.#phase.name === "disconnected") return;
    sender.heardMs = this.#host.monotonicMs();
    this.#guard(() => this.#receive(sender, message, bytes.length));
  }

  /**
   * Sends any pending votes, proposals and acknowledgements. Call this method after each batch of events, after
   * `propose`, and after a write to the disk.
   * @param all whether to also send an acknowledgement that is probably not needed
   * @returns true if such an acknowledgement was held back. In that case, call `flush(true)` a few milliseconds later.
   */
  flush(all = false): boolean {
    let holdsBack = false;
    this.#guard(() => {
      const phase = this.#phase;
      if (phase.name === "election") this.#vote(phase);
      if (phase.name === "normal") holdsBack = this.#flushNormal(phase, all);
    });
    return holdsBack;
  }

  /**
   * Sends heartbeats, and checks the timeouts of elections, transfers and other members. Call this method every
   * `TICK_MS`, and call `flush` afterwards.
   */
  tick(): void {
    this.#guard(() => {
      const nowMs = this.#host.monotonicMs();
      const busyMs = Math.max(0, nowMs - this.#tickMs - 2 * TICK_MS);
      this.#group.extendTimeouts(busyMs);
      // Time in which this thread was blocked, for example by its own disk, does not count towards the transfer's
      // timeout.
      if (this.#transfer !== null) this.#transfer.movedMs = Math.min(this.#transfer.movedMs + busyMs, nowMs);
      this.#tickMs = nowMs;
      this.persistence?.requestCommitIndex();
      const phase = this.#phase;
      if (phase.name === "election") this.#tickElection(phase, nowMs);
      if (phase.name === "recovery" || phase.name === "normal") {
        if (nowMs - this.#ackSentMs >= HEARTBEAT_MS) this.#sendAck(phase);
      }
      if (phase.name === "recovery") this.#tickTransfer(phase, nowMs);
      if (phase.name === "normal") this.#tickNormal(phase);
      this.#report();
    });
  }

  #receive(sender: GroupMember, message: Message, length: number): void {
    const phase = this.#phase;
    if (message.kind === "viewChange") {
      if (message.after === null || message.after === this.#view)
        this.#beginView(message.view, message.voters);
    } else if (message.kind === "part" || message.kind === "offer") {
      const transfer = this.#transfer;
      if (transfer?.id !== message.transfer || transfer.source !== sender) return;
      if (message.kind === "offer") this.#host.offered?.(sender, message);
      else {
        transfer.take(message, this.#copy, this.#host.monotonicMs());
        this.#considerTransfer();
      }
    } else if ("view" in message) {
      if (message.view === this.#view) this.#receiveInView(sender, message);
    } else if (phase.name === "normal" || phase.name === "recovery") {
      if (message.termId !== phase.term.id || sender.status === null) return;
      if (message.kind === "disk") sender.isDiskFull = message.isFull;
      // If this member's heartbeat is at least half due, send it right after another member's. The members' heartbeats
      // then coincide, and wake an idle ring only once.
      if (message.kind === "ack" && this.#tickMs - this.#ackSentMs >= HEARTBEAT_MS / 2) this.#sendAck(phase);
      if (phase.name === "normal") this.#receiveInSync(phase, sender, message);
      else this.#receiveBehind(sender, message, length);
    }
  }

  // ---- Elections: choosing the log that the next term continues ----

  /**
   * Asks the group to end the current view and hold a new election. If several members ask to end the same view, only
   * the first request has an effect.
   */
  #requestView(voters: Voters | null = null): void {
    if (this.#view === "" || (this.#endedView === this.#view && !this.#isLeaving)) return;
    this.#endedView = this.#view;
    this.#send({ kind: "viewChange", view: this.#host.random().toString(36), after: this.#view, voters });
  }

  /**
   * Asks the group for a new view, whichever view the other members are in. This member takes part in no view until a
   * new view begins.
   */
  #awaitView(): void {
    this.#enterElection("", null);
    this.#send({ kind: "viewChange", view: this.#host.random().toString(36), after: null, voters: null });
  }

  #beginView(view: string, requestedVoters: Voters | null): void {
    this.#enterElection(view, requestedVoters);
    this.#send(this.#status());
  }

  #enterElection(view: string, requestedVoters: Voters | null): void {
    this.#view = view;
    this.#endedView = null;
    this.#group.beginView();
    this.#reads.endTerm();
    const sinceMs = this.#host.monotonicMs();
    const start = { proceeds: false, isForced: false, result: null, votes: new Set<string>() };
    this.#phase = { name: "election", sinceMs, requestedVoters, ...start, done: new Set() };
    const head = this.#transfer?.head;
    if (head?.holds !== "snapshot" || head.isFork) this.#transfer = null;
    this.#report();
  }

  #status(): Status {
    const { log, session, hasWrites } = this.#copy;
    const { lastTerm, lastIndex, lastDigests: digests } = log;
    const { id, promised, clockOffsetMs } = this.#hardState;
    return {
      kind: "status",
      view: this.#view,
      id,
      promised,
      session,
      nonce: this.#host.random(),
      limitBytes: this.#options.limitBytes,
      formats: this.#options.formats ?? STORE_FORMATS,
      mode: this.#options.mode,
      isLeaving: this.#isLeaving,
      nodes: this.#nodes,
      followsNodes: this.#group.request === null,
      mayCreate: this.#mayCreate,
      knowsOfState: this.#knowsOfState,
      timeMs: this.#clock.isSet
        ? this.timeMs
        : Math.max(0, Math.floor(this.#host.wallClockMs() + clockOffsetMs)),
      hasSharedTime: this.#clock.isSet,
      lastTerm,
      isEstablished:
        lastTerm !== null && (lastTerm.id === this.#establishedTermId || lastTerm.index <= log.commitIndex),
      hasServed: this.#establishedTermId !== null,
      hasWrites,
      lastIndex,
      digests,
    };
  }

  #receiveInView(sender: GroupMember, message: Extract<Message, { view: string }>): void {
    if (message.kind === "status" && sender.status === null) {
      sender.status = sender.lastStatus = message;
      this.#knowsOfState ||= message.lastTerm !== null;
      if (this.#phase.name === "normal") this.#report();
      // The status may have come too late for this view's election, which then could not refuse its sender.
      const isDecided = this.#phase.name !== "election" || planOf(this.#phase) !== null;
      if (message.hasServed === undefined && isDecided) this.#requestView();
    }
    const phase = this.#phase;
    if (phase.name !== "election") return;
    phase.proceeds ||= message.kind === "proceed";
    phase.isForced ||= message.kind === "recover";
    const plan = planOf(phase);
    if (plan === null) this.#elect(phase);
    else if (message.kind === "vote" && message.termId === plan.entry.id && sender.status !== null) {
      if (plan.electors.includes(sender.status.id)) phase.votes.add(sender.status.id);
      if (isQuorum(plan.quorumOf, (id) => phase.votes.has(id))) this.#beginTerm(plan, phase.isForced);
    }
  }

  /**
   * Blocks the election while the group has a member of an unsupported release, and returns true if this member must not
   * vote in this view. The other members may have planned a term with that member's status, so a new view is needed
   * after that member has left.
   */
  #abstains(phase: Election): boolean {
    const { unsupportedNodes } = this.#group;
    if (unsupportedNodes.length > 0) {
      phase.result = { reason: because("unsupportedRelease", unsupportedNodes), lost: null };
      this.#report();
      return true;
    }
    const { result } = phase;
    const hasAbstained = result !== null && "reason" in result && result.reason.code === "unsupportedRelease";
    if (hasAbstained) this.#requestView();
    return hasAbstained;
  }

  #elect(phase: Election): void {
    const { reports, members } = this.#group;
    const isComplete = reports.length === members.length;
    if (planOf(phase) !== null || reports.length === 0 || !(isComplete || phase.proceeds)) return;
    if (this.#abstains(phase)) return;
    const { requestedVoters, isForced } = phase;
    phase.result = elect({ reports, isComplete, ringNodes: this.#ringNodes, requestedVoters, isForced });
    const entry = planOf(phase)?.entry;
    const { mode, formats } = this.#options;
    if (entry !== undefined) checkFormat(entry.format, formats);
    if (entry === undefined) this.#report();
    else if (mode !== null && mode !== entry.mode) {
      const advice = `The store is kept ${MODES[entry.mode]}, but this program opened it ${MODES[mode]}. Give either all members or no member a storage directory, or pass learner: true.`;
      throw new CsError("CS_ERR_INVALID_PARAM", "replica", { advice });
    }
    // This member has already promised this term number or a higher number, but its status arrived too late to be
    // counted. Another election is needed.
    else if (this.#hardState.promised >= entry.term) this.#awaitView();
    // Another election is also needed if this member's status was not counted, and the member has writes from a
    // different epoch. The election must take such writes into account when it chooses a log.
    else if (this.#group.self.status === null && this.#copy.hasWrites && this.epoch !== entry.epoch)
      this.#awaitView();
    else this.#hardState.promised = entry.term;
  }

  /**
   * Sends this member's vote for the planned term, if a vote is due. A vote is a promise never to take part in an
   * earlier term, so a member with a disk votes only after that promise has been synced.
   */
  #vote(phase: Election): void {
    const entry = planOf(phase)?.entry;
    if (entry === undefined || phase.done.has("vote")) return;
    if (this.persistence !== null && this.persistence.durablePromised < entry.term) return;
    phase.done.add("vote");
    this.#send({ kind: "vote", view: this.#view, termId: entry.id });
  }

  #tickElection(phase: Election, nowMs: number): void {
    const { result, done } = phase;
    const elapsedMs = nowMs - phase.sinceMs;
    const sendOnce = (kind: "proceed" | "recover") => {
      if (!done.has(kind)) this.#send({ kind, view: this.#view });
      done.add(kind);
    };
    if (this.#view === "") return;
    if (result === null) {
      if (elapsedMs >= TICK_MS) sendOnce("proceed");
    } else if (!("reason" in result)) {
      const isPresent = (id: string) => this.#group.members.some(({ status }) => status?.id === id);
      const isLate = elapsedMs > this.#votingMs && this.#endedView !== this.#view;
      if (isLate) this.#votingMs = Math.min(2 * this.#votingMs, 10 * RETRY_MS);
      if (isLate || !result.electors.every(isPresent)) this.#requestView();
    } else if (this.#wantsRecovery) sendOnce("recover");
    else if (result.lost !== null && elapsedMs >= this.#options.returnMs) {
      this.#wantsRecovery = this.recovers;
      if (result.lost === "state" && !this.#wantsRecovery) {
        const advice = `The store is lost: ${describe(result.reason).message}. Opening the store again creates an empty store.`;
        throw new CsError("CS_ERR_NOT_EXIST", "replica", { advice });
      }
      if (!done.has("reportLoss")) this.#host.notify({ type: "majorityLost", reason: result.reason });
      done.add("reportLoss");
    }
  }

  #beginTerm({ base, entry }: Plan, isForced: boolean): void {
    const { log } = this.#copy;
    if (this.#hardState.promised !== entry.term)
      invariantViolated(`term ${entry.term} is beginning, but this member has promised another term`);
    const term = { ...entry, index: base.lastIndex + 1 };
    if (log.lastTerm?.epoch !== base.lastTerm?.epoch) this.#clock.reset();
    this.#clock.observe(entry.timeMs);
    this.#votingMs = RETRY_MS;
    this.#wantsRecovery = false;
    if (isForced && entry.epoch !== base.lastTerm?.epoch) this.#host.notify({ type: "recovered" });
    if (log.lastIndex === base.lastIndex && log.digestAt(log.lastIndex) === base.digests.at(-1)) {
      this.#transfer = null;
      log.append(entry);
      this.#becomeNormal(term);
    } else {
      const phase: Recovery = { name: "recovery", term, base, failedSources: new Set() };
      this.#phase = phase;
      if (this.#transfer === null) this.#fetch(phase);
      else this.#considerTransfer();
    }
  }

  // ---- Normal operation: appending, committing and applying entries ----

  #becomeNormal(term: TermStart): Normal {
    const { log, session } = this.#copy;
    if (log.lastTerm?.id !== term.id)
      invariantViolated(`this member is in sync with term ${term.term}, but lacks the term's first entry`);
    log.certainTo(log.lastIndex);
    const progress = new Progress(term, log, this.#group.self, session, this.persistence !== null);
    this.#phase = {
      name: "normal",
      term,
      progress,
      isOpen: false,
      unconfirmed: new Map(),
      saidDiskFull: false,
    };
    return this.#phase;
  }

  /**
   * Handles a message of the current term while this member is in sync. Every member that is in sync handles the
   * message at the same point of the total order, which keeps their logs identical.
   */
  #receiveInSync(phase: Normal, sender: GroupMember, message: Message): void {
    const { log } = this.#copy;
    const isOwn = sender === this.#group.self;
    const { id, session } = sender.status!;
    if (message.kind === "fetch") this.#serve(sender, message);
    else if (message.kind === "commands") {
      const { kind, sequence, timeMs, writes, body } = message;
      if (isOwn) this.#proposals.delivered();
      log.append({ kind, session, sequence, timeMs, writes, body });
    } else if (message.kind === "read" && isOwn) {
      this.#reads.delivered(message.sequence, log.lastIndex);
      this.#reads.confirmed(message.sequence, id);
    } else if (message.kind === "read") {
      if (holdsVote(phase.term.voters, this.id)) phase.unconfirmed.set(session, message.sequence);
    } else if (message.kind === "confirm") {
      if (message.session === this.#copy.session) this.#reads.confirmed(message.sequence, id);
    } else if (message.kind === "ack" && isOwn && message.ackIndex <= log.lastIndex)
      phase.progress.ownAckDelivered(message.ackIndex, this.#group.members);
    if ("ackIndex" in message) this.#acknowledge(phase, sender, message.ackIndex);
  }

  #acknowledge(phase: Normal, sender: GroupMember, index: number): void {
    if (index < phase.term.index || index > this.#copy.log.lastIndex) return;
    const isFirst = sender.matchIndex === 0;
    sender.matchIndex = Math.max(sender.matchIndex, index);
    this.#copy.log.certainTo(index);
    this.#commit(phase);
    if (isFirst) this.#considerVoters(phase);
    if (this.readOnlyReason !== null) this.#report();
  }

  #commit(phase: Normal): void {
    const { progress, term } = phase;
    this.#copy.log.commitTo(progress.commitIndex(this.#group.members));
    this.#apply();
    this.#reads.serve(term.voters, this.#copy.appliedIndex);
    if (!progress.isEstablished || this.#establishedTermId === term.id) return;
    this.#establishedTermId = term.id;
    this.#considerVoters(phase);
  }

  #apply(): void {
    const copy = this.#copy;
    const { log, appliedIndex: before } = copy;
    const phase = this.#phase;
    copy.applyCommitted(APPLY_BYTES);
    if (copy.appliedIndex > before) {
      if (this.#clock.isSet) this.#clock.observe(copy.timeMs);
      log.compact(copy.appliedIndex, this.#group.neededIndex);
    }
    if (phase.name !== "normal" || phase.isOpen || copy.appliedIndex < phase.term.index) return;
    phase.isOpen = true;
    this.#proposals.beginTerm();
    this.#report();
  }

  /**
   * Performs `flush` during normal operation: commits and applies entries, and sends the messages that are due.
   * @returns true if an acknowledgement that is not urgent was held back
   */
  #flushNormal(phase: Normal, all: boolean): boolean {
    this.#hardState.clockOffsetMs = Math.min(0, Math.round(this.timeMs - this.#host.wallClockMs()));
    this.#commit(phase);
    if (phase.saidDiskFull !== this.isDiskFull)
      this.#send({ kind: "disk", termId: phase.term.id, isFull: this.isDiskFull });
    phase.saidDiskFull = this.isDiskFull;
    if (phase.isOpen) this.#sendProposals(phase);
    for (const [session, sequence] of phase.unconfirmed)
      this.#send({ kind: "confirm", ...this.#takeAck(phase), session, sequence });
    phase.unconfirmed.clear();
    const { pendingAck } = phase.progress;
    if (pendingAck === "urgent" || (pendingAck === "canWait" && all)) this.#sendAck(phase);
    return pendingAck === "canWait" && !all;
  }

  #sendProposals(phase: Normal): void {
    // Keep commands in the queue while there is no majority. A queued command can still be cancelled with a known
    // outcome.
    if (this.readOnlyReason !== null) return;
    // Send all queued commands before a read, so that a program reads its own earlier writes even if it has not awaited
    // them.
    const { isDue } = this.#reads;
    for (let batch = this.#proposals.next(isDue); batch !== null; batch = this.#proposals.next(isDue)) {
      const { sequence, proposals } = batch;
      const body = joinFields(proposals.map(({ command }) => command));
      const writes = proposals.filter(({ isWrite }) => isWrite).length;
      this.#send({
        kind: "commands",
        ...this.#takeAck(phase, true),
        sequence,
        timeMs: this.timeMs,
        writes,
        body,
      });
    }
    const sequence = this.#reads.next();
    if (sequence !== null) this.#send({ kind: "read", ...this.#takeAck(phase), sequence });
  }

  #sendAck(phase: Normal | Recovery): void {
    this.#send({ kind: "ack", ...this.#takeAck(phase) });
  }

  #takeAck(phase: Normal | Recovery, withCommands = false) {
    this.#ackSentMs = this.#tickMs;
    return {
      termId: phase.term.id,
      ackIndex: phase.name === "normal" ? phase.progress.takeAck(withCommands) : 0,
    };
  }

  #considerVoters({ term, progress }: Normal): void {
    const voters = progress.isEstablished ? this.#group.wantedVoters(term) : null;
    if (voters !== null) this.#requestView(voters);
  }

  #tickNormal(phase: Normal): void {
    const { members, isResponsive } = this.#group;
    this.#considerVoters(phase);
    if (phase.progress.isEnough(members, isResponsive)) return;
    // Only an election can determine whether the missing voters are permanently lost, or whether the remaining members
    // can continue without them.
    const isPresent = (id: string) => members.some(({ lastStatus }) => lastStatus?.id === id);
    if (!isQuorum(phase.term.voters, isPresent)) this.#requestView();
  }

  // ---- Recovery: state transfer to members that are behind ----

  #receiveBehind(sender: GroupMember, message: Message, length: number): void {
    const transfer = this.#transfer;
    if ("ackIndex" in message) sender.matchIndex = Math.max(sender.matchIndex, message.ackIndex);
    if (message.kind !== "fetch")
      transfer?.hold(sender, message, length, CATCH_UP_FACTOR * this.#copy.log.keptBytes);
    else if (message.transfer === transfer?.id) transfer.held = [];
  }

  #fetch(phase: Recovery, preferred?: GroupMember): void {
    const { members, self, isResponsive } = this.#group;
    const hasLog = (member: GroupMember) =>
      !phase.failedSources.has(member) && (member.matchIndex > 0 || isSameLog(member.status!, phase.base));
    const sources = members.filter((member) => member !== self && isResponsive(member) && hasLog(member));
    // All members that have the term's log are unresponsive or gone. A new election lets a quorum continue without
    // those members.
    if (sources.length === 0) {
      this.#requestView();
      return;
    }
    const source =
      sources.find((member) => member === preferred) ?? sources[this.#host.random() % sources.length]!;
    const { commitIndex } = this.#copy.log;
    const id = this.#host.random();
    this.#transfer = new IncomingTransfer(id, source, phase.term.id, commitIndex, this.#host.monotonicMs());
    this.#send(fetchRequest(this.#copy, phase.term, this.#transfer));
  }

  #tickTransfer(phase: Recovery, nowMs: number): void {
    const transfer = this.#transfer;
    if (transfer !== null && nowMs - transfer.movedMs <= RETRY_MS) return;
    if (transfer !== null) phase.failedSources.add(transfer.source);
    this.#transfer = null;
    this.#fetch(phase);
  }

  #serve(receiver: GroupMember, request: Fetch): void {
    const copy = this.#copy;
    const head = transferHead(copy, request);
    receiver.transfer = request.transfer;
    // After a snapshot, the receiver asks the same source for the entries that follow it.
    receiver.neededIndex = head.holds === "snapshot" ? Number.POSITIVE_INFINITY : 0;
    if (!head.hasLastWrite) this.#host.notify({ type: "conflict", nodeId: receiver.nodeId });
    if (request.source !== this.id) return;
    const { generation } = copy;
    const isWanted = () =>
      receiver.transfer === request.transfer &&
      this.#group.members.includes(receiver) &&
      generation === copy.generation;
    const reached = (index: number) => {
      if (isWanted()) receiver.neededIndex = index;
    };
    this.#host.stream(answer(copy, request, head, isWanted, reached), request.transfer);
  }

  /**
   * Installs the incoming state transfer if it is complete. Does nothing during an election, because the log must match
   * this member's reported status until the election is over.
   * @throws CsError CS_ERR_EXIST if this member has a write that the source lacks
   */
  #considerTransfer(): void {
    const transfer = this.#transfer;
    const phase = this.#phase;
    if (transfer?.head == null || phase.name !== "recovery") return;
    const { log } = this.#copy;
    const { head, snapshot, held } = transfer;
    if (!head.hasLastWrite) throw conflict();
    if (!transfer.isComplete) return;
    this.#transfer = null;
    if (snapshot !== null) {
      // Ignore a snapshot that ends before this member's log starts. Installing that snapshot would discard entries
      // that this member has acknowledged.
      if (!head.isFork && snapshot.head.index < log.startIndex) return;
      this.#copy.restore(snapshot, head.isFork);
      this.#apply();
      this.#fetch(phase, transfer.source);
    } else if (held !== null) {
      log.truncate(transfer.index);
      for (const entry of transfer.entries) log.append(entry);
      log.commitTo(head.commitIndex);
      const normal = this.#becomeNormal(phase.term);
      for (const { sender, message } of held) this.#receiveInSync(normal, sender, message);
      this.#commit(normal);
    }
  }

  // ---- Reports ----

  #send(message: Message): void {
    this.#host.send(encodeMessage(message));
  }

  #report(): void {
    this.#availability.update(this.#phase, this.#group);
  }

  /**
   * Runs `step` unless the replica has stopped. If `step` throws, the replica stops permanently and reports the error
   * to its host.
   */
  #guard(step: () => void): void {
    if (this.#phase.name === "stopped") return;
    try {
      step();
    } catch (cause) {
      this.#stop(cause);
    }
  }

  #stop(cause: unknown): void {
    this.#phase = { name: "stopped" };
    this.#report();
    const advice = `This member of the store cannot continue: ${cause instanceof Error ? cause.message : cause}`;
    this.#host.failed(
      cause instanceof CsError ? cause : new CsError("CS_ERR_FAILED_OPERATION", "replica", { advice, cause }),
    );
  }
}

const MODES: Readonly<Record<Mode, string>> = {
  memory: "in memory",
  disk: "with a storage directory",
};

function sorted(nodes: readonly number[]): number[] {
  return [...new Set(nodes)].sort((a, b) => a - b);
}

function conflict(): CsError {
  const advice =
    "This copy of the store holds writes that the other members do not have, so it was left unchanged. " +
    "Keep this copy, because it may be the only copy of those writes. Save both sides with dumpLocal() or by copying their directories, " +
    "and decide which side to keep.";
  return new CsError("CS_ERR_EXIST", "replica", { advice });
}
