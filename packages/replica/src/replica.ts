import { Application, type Outcome, type StateMachine } from "./application.ts";
import { ClusterNodes } from "./cluster-nodes.ts";
import { Confirmations } from "./confirmations.ts";
import { type Entry, EntryLog, KEPT_ENTRIES } from "./entry-log.ts";
import { isMajority, isSameLog, logOfMajority, longestLog } from "./log-choice.ts";
import {
  decodeMessage,
  encodeCommands,
  encodeJson,
  encodePiece,
  type Greeting,
  type Message,
  type Offer,
  packEntry,
  type TransferHead,
  unpackEntry,
} from "./messages.ts";
import { Proposals } from "./proposals.ts";
import type { Process, Proposal, ReplicaHost, ReplicaOptions } from "./replica-host.ts";
import { SOLO_ENTRIES, Solo } from "./solo.ts";
import { StateComparison } from "./state-comparison.ts";
import type { Kept, Save, Saved } from "./storage.ts";
import { END_OF_STATE, shortPieces, Transfer } from "./transfer-assembly.ts";

/** A round normally takes a few token rotations. If it takes longer than this, a member is missing. */
const ROUND_MS = 1000;
/** A transfer that stalls for this long is requested again. */
const TRANSFER_MS = 3000;
/** How many sequence numbers for commands and transfer requests are reserved for each run of a member. */
const NUMBERS_OF_A_LIFE = 2 ** 32;

const UNWRITABLE = "the state cannot be written as JSON";

/** A process in the group. Its id is known once it has greeted. */
interface Member extends Process {
  id: string | null;
  /** The number of the last transfer that it asked for. */
  transfer?: number;
}

/** The result of a round: the log with which its members go on. */
interface Plan {
  readonly term: number;
  readonly base: Greeting;
  readonly voters: readonly string[];
  /** Whether a new history begins. Without a majority, absent members may have applied entries that are not here. */
  readonly branches: boolean;
}

/**
 * One copy of a replicated state: group events, messages and time go in; messages to the group and results come out.
 *
 * The group delivers all messages in one order, so no leader is needed. After a partition, however, one side may lack
 * messages that the other has. Members therefore confirm how much of the log they have, and a command is applied as
 * soon as a majority of the voters has it. Other members count once they have confirmed it. This member counts because
 * its log has no hole before a place that another member has confirmed. An applied command is never undone.
 *
 * When the ring changes or a member joins, the members begin a *round*, in which each reports how far its log goes.
 * Once a majority of the voters has reported, they choose the longest log of the latest term, because it contains every
 * entry that a majority ever had. When a majority has voted for it, a new *term* begins, and commands are appended
 * again. Raft elects a leader in the same way. Here the group's total order takes the role of the leader, and a term
 * ends with the ring or with the next round. A member that is the only writer may take that role over: see `Solo`.
 */
export class Replica<State, Command, Result> implements Kept {
  id: string;
  readonly #process: Process;
  readonly #host: ReplicaHost;
  readonly #returnMs: number;
  /** The name of the member's disk, or null if its state is only in memory. */
  readonly #diskName: string | null;
  /** The number of times that this member has started. */
  #life = 1;

  readonly #log: EntryLog;
  readonly #application: Application<State, Command, Result>;
  /** The number of transfers and disk writes that are reading the state. No commands are applied meanwhile. */
  #lent = 0;
  /** The commands that were proposed here. */
  readonly #proposals: Proposals;
  readonly #comparison: StateComparison;
  readonly #solo: Solo;

  #members: readonly Member[] = [];
  /** The ids of the members that are here. */
  present: readonly string[] = [];
  readonly #nodes: ClusterNodes;
  /** The time at which a member last left or the ring last changed. */
  #changedMs = 0;

  /** The phase is "away" without an engine, "open" during a term, and "over" after a fatal error. */
  #phase: "away" | "greeting" | "voting" | "open" | "over" = "away";
  #round = "";
  #roundMs = 0;
  #greetings = new Map<string, Greeting>();
  #plan: Plan | null = null;
  readonly #votes = new Set<string>();
  /** The highest term that this member voted for, or heard of: it votes for higher ones only. */
  #promised = 0;

  /** Whether this member has the log of the current term, up to the latest message. */
  #inStep = false;
  /** Whether this member was in step in the last term, and has not heard of a longer log since. */
  #isUpToDate = false;
  /**
   * Whether the ring has stayed the same, and no member has left, since this member was last in step. A round then
   * leaves it writable: it can lack only a soloist's last entries, and can wait only for members that are busy.
   */
  #isUndisturbed = false;
  /** The end of the log when this member last caught up. */
  #behind = 0;
  /** The members that are known to have the log of this term. */
  readonly #holders = new Set<string>();
  /** The confirmations of the current or most recent term. */
  #confirmations!: Confirmations;
  /** The transfer that this member is waiting for, and the number of its latest request. */
  #transfer: Transfer | null = null;
  #transfers = 0;

  /** The time since which each voter has been absent, for voters that are not expected to return. */
  readonly #absentSince = new Map<string, number>();
  /** The members that an administrator has asked to remove from the voters. */
  readonly #givenUp = new Set<string>();
  #leaves = false;
  #wasWritable = false;

  constructor(
    machine: StateMachine<State, Command, Result>,
    process: Process,
    host: ReplicaHost,
    { returnMs, keptEntries = KEPT_ENTRIES, soloEntries = SOLO_ENTRIES, disk }: ReplicaOptions,
  ) {
    this.#log = new EntryLog(keptEntries);
    this.#returnMs = returnMs;
    this.#diskName = disk?.name ?? null;
    this.#nodes = new ClusterNodes(disk !== undefined);
    this.#application = new Application(machine);
    this.#process = process;
    this.#host = host;
    this.#proposals = new Proposals(host);
    this.#comparison = new StateComparison(host);
    const agree = (place: number) => this.#agree(place);
    const requestRound = () => this.#requestRound();
    this.#solo = new Solo(
      { log: this.#log, proposals: this.#proposals, host, agree, requestRound },
      soloEntries,
    );
    this.id = this.#newId();
    if (disk?.saved) this.#recover(disk.saved);
  }

  /** The state as of the last command that a majority has. */
  get state(): State {
    return this.#application.state;
  }

  /** Number of the last message that was applied. */
  get place(): number {
    return this.#log.applied;
  }

  /** Identifies the state that the log builds on. Places are comparable only within one history. */
  get history(): string {
    return this.#log.history;
  }

  /** Whether this member expects commands to be accepted, either now or as soon as the current round is over. */
  get writable(): boolean {
    if (this.#phase === "away" || this.#phase === "over" || !this.#isUpToDate) return false;
    // The log may hold commands that were acknowledged elsewhere, but are not yet known here to be agreed.
    if (this.#log.agreed < this.#behind || this.isMerging) return false;
    const isStuck =
      this.#phase !== "open" && !this.#isUndisturbed && this.#host.nowMs() - this.#roundMs > ROUND_MS;
    return !isStuck && this.#hasMajority && this.#log.votersOf(this.#log.agreed).ids.includes(this.id);
  }

  /** Whether this member has taken another side's state, and its own is still to be merged into that. */
  get isMerging(): boolean {
    return this.#proposals.sides > 0 && this.#phase !== "over";
  }

  /** The reason why the group cannot go on; null when it can, or will in a moment. */
  get obstacle(): string | null {
    if (this.writable) return null;
    if (this.#phase === "away") return "the engine of this node is away";
    if (this.#phase !== "greeting" && (this.#phase !== "open" || !this.#inStep || this.#hasMajority))
      return null;
    return this.#nodes.whoIsMissed(this.voters, this.present);
  }

  /** The ids of the members that count towards a majority, whether or not they are present. */
  get voters(): readonly string[] {
    return this.#log.voters;
  }

  /** Whether this member is the oldest voter that is present. */
  get isFirst(): boolean {
    const { present } = this;
    return this.#log.voters.find((id) => present.includes(id)) === this.id;
  }

  /** Sets the nodes that the configuration lists, and the nodes that are known to be dead. */
  setNodes(nodes: readonly number[], dead: readonly number[]): void {
    this.#nodes.listed = nodes;
    this.#nodes.dead = dead;
    this.#considerResuming();
  }

  /** The proposals whose outcome is not known yet. */
  get unsettled(): readonly Proposal[] {
    return this.#proposals.unsettled;
  }

  /** Queues a command. `ReplicaHost.settled` gets the same object back. */
  propose(proposal: Proposal): void {
    this.#proposals.waiting.push(proposal);
  }

  /**
   * Withdraws a proposal.
   * @returns false if it has already been sent, in which case it may still be applied
   */
  withdraw(proposal: Proposal): boolean {
    const at = this.#proposals.waiting.indexOf(proposal);
    if (at >= 0) this.#proposals.waiting.splice(at, 1);
    return at >= 0;
  }

  /**
   * Sends pending commands and confirmations. Call it after each batch of events, and after `propose`.
   * @param all whether to send confirmations that are probably not needed
   * @returns whether such a confirmation was held back; if so, call `flush(true)` a few milliseconds later
   */
  flush(all = false): boolean {
    if (this.#phase !== "open" || !this.#inStep || this.#solo.flush()) return false;
    const confirmations = this.#confirmations;
    const multicast = (first: number, commands: string) =>
      this.#host.send(
        encodeCommands(this.#term, first, this.#host.timeMs(), confirmations.promisable, commands),
      );
    if (this.#isVoter && this.#proposals.send(multicast)) confirmations.proposed();
    return confirmations.tell(all);
  }

  /** Takes the new list of the group's processes after a join or a leave. */
  membership(processes: readonly Process[]): void {
    const members = processes.map(
      ({ nodeId, pid }) => this.#member(nodeId, pid) ?? { nodeId, pid, id: null },
    );
    for (const { id } of this.#members.filter((member) => !members.includes(member))) {
      if (id !== null && id === this.#transfer?.donor) this.#transfer = null;
      this.#changedMs = this.#host.nowMs();
      this.#isUndisturbed = false;
    }
    this.#setMembers(members);
    this.#tellChange();
  }

  #member(nodeId: number, pid: number): Member | undefined {
    return this.#members.find((member) => member.nodeId === nodeId && member.pid === pid);
  }

  #setMembers(members: readonly Member[]): void {
    this.#members = members;
    this.present = members.flatMap(({ id }) => id ?? []);
  }

  /** Handles a new ring. The first call after this member has joined describes the ring that it joined. */
  configuration(ring: string, nodes: readonly number[]): void {
    if (this.#phase === "over") return;
    const joined = this.#phase === "away";
    this.#nodes.ring = nodes;
    this.#isUndisturbed = false;
    this.#changedMs = this.#host.nowMs();
    // Some of the old ring's last messages may have been left out here and not elsewhere.
    if (!joined) {
      this.#log.cutUncertain();
      this.#beginRound(ring);
      return;
    }
    // This member missed the greetings of the others in this ring, so all send theirs again.
    this.#phase = "greeting";
    this.#requestRound();
  }

  /** Handles the loss of the engine. Entries that may have been promised are kept, because others rely on them. */
  disconnected(): void {
    if (this.#phase === "over") return;
    this.#setMembers([]);
    this.#isUpToDate = false;
    this.#phase = "away";
    this.#solo.endTerm();
    this.#round = "";
    this.#transfer = null;
    if (this.#diskName === null) this.#log.keepUncertain();
    else this.#log.cutUncertain();
    this.#tellChange();
  }

  /** Checks for members that are gone for good, and for stalled rounds and transfers. Call it a few times a second. */
  tick(): void {
    const nowMs = this.#host.nowMs();
    this.#tellChange();
    if (this.#phase === "greeting") this.#considerResuming();
    const mayLackVotes = this.#changedMs > this.#roundMs || nowMs - this.#roundMs > TRANSFER_MS;
    if (this.#phase === "voting" && mayLackVotes) this.#requestRound();
    if (this.#phase !== "open") return;
    if (!this.#inStep) {
      const { present } = this;
      if (this.#transfer !== null && nowMs - this.#transfer.movedMs <= TRANSFER_MS) return;
      const isHolder = (id: string) => id !== this.id && this.#holders.has(id) && present.includes(id);
      // If the few members that have the log hang, a new round lets the majority go on without them.
      const isBlocked = this.#transfer !== null && !isMajority(this.#plan!.voters, isHolder);
      this.#transfer = null;
      if (present.some(isHolder) && !isBlocked) this.#fetch();
      else this.#requestRound();
    } else {
      this.#askToCount();
      this.#considerTheAbsent();
      if (this.writable && this.isFirst) this.#comparison.ask(this.#term);
      this.#solo.tick(this.present);
    }
  }

  /** Asks to remove this member from the voters, so that the others need not wait for it. */
  leave(): void {
    this.#leaves = true;
    if (this.#phase === "open" && this.#inStep) this.#change({ remove: this.id });
  }

  /** Asks to remove from the voters an absent member that will not return. */
  forget(id: string): void {
    this.#givenUp.add(id);
  }

  /** Handles a group message from any member, including this one. */
  message(nodeId: number, pid: number, bytes: Uint8Array): void {
    if (this.#phase === "away" || this.#phase === "over") return;
    const message = decodeMessage(bytes);
    const sender = this.#member(nodeId, pid);
    if (message === null || sender === undefined) return;
    const from = sender.id;
    if (message.kind === "greeting") this.#greeted(sender, message);
    else if (message.kind === "offer") this.#offered(sender, message);
    else if (message.kind === "restart") {
      this.#promised = Math.max(this.#promised, message.promised);
      this.#beginRound(message.round);
    } else if (message.kind === "invitation") {
      if (from !== null && this.#phase === "open" && this.#inStep) this.#solo.invited(from, sender, message);
    } else if (from !== null) this.#hear(from, message, bytes.length);
  }

  #hear(from: string, message: Message, length: number): void {
    if (message.kind === "vote") this.#voted(from, message.round);
    else if (message.kind === "resume") this.#resume(message.round);
    else if (message.kind === "piece") this.#take(from, message);
    else if (message.kind === "checksum") this.#compare(from, message);
    else if (this.#phase !== "open" || !("term" in message) || message.term !== this.#term) return;
    else if (this.#inStep) this.#order(from, message);
    else if (message.kind === "fetch" && from === this.id && message.number === this.#transfer?.number)
      this.#transfer.held = [];
    else this.#transfer?.hold(from, message, length);
  }

  // ---- Rounds: which log to go on with ----

  get #term(): number {
    return this.#plan?.term ?? 0;
  }

  #requestRound(): void {
    const round = `${this.id} ${this.#host.random()}`;
    this.#host.send(encodeJson({ kind: "restart", round, promised: this.#promised }));
  }

  #beginRound(round: string): void {
    this.#round = round;
    this.#roundMs = this.#host.nowMs();
    this.#phase = "greeting";
    this.#greetings = new Map();
    this.#votes.clear();
    this.#plan = null;
    this.#inStep = false;
    if (this.#transfer !== null) this.#transfer.held = null;
    this.#comparison.forget();
    this.#solo.endTerm();
    this.#host.send(encodeJson(this.#greeting()));
    this.#tellChange();
  }

  /** The version that all members must share. It includes whether they use disks. */
  get #version(): string {
    const { version = "" } = this.#application.machine;
    return this.#diskName === null ? version : `${version}, kept on disk`;
  }

  #greeting(): Greeting {
    return {
      kind: "greeting",
      round: this.#round,
      id: this.id,
      version: this.#version,
      promised: this.#promised,
      history: this.#log.history,
      term: this.#log.lastTerm,
      last: this.#log.last,
      digests: this.#log.lastDigests,
      voters: this.#log.voters,
    };
  }

  #greeted(sender: Member, greeting: Greeting): void {
    if (greeting.round !== this.#round) return;
    sender.id = greeting.id;
    this.#setMembers(this.#members);
    this.#greetings.set(greeting.id, greeting);
    // This member's greeting was sent in the current ring, so the log that it describes has no hole.
    if (greeting.id === this.id) this.#log.certain = greeting.last;
    if (this.#phase === "greeting") this.#chooseLog();
    else if (isSameLog(greeting, this.#plan!.base)) this.#holders.add(greeting.id);
  }

  #chooseLog(): void {
    const base = logOfMajority([...this.#greetings.values()]);
    if (base === null) this.#considerResuming();
    else this.#vote(base, base.voters, false);
  }

  /**
   * Proposes to continue without a majority if no voter can be elsewhere: every node of the cluster is in the ring, and
   * members that lost their engines have had time to return. This also applies to the very first start, because a
   * member that is about to return may have the state. If states can be merged, every side continues.
   */
  #considerResuming(): void {
    if (this.#phase !== "greeting" || !this.#haveAllGreeted) return;
    const isLong = this.#host.nowMs() - this.#changedMs >= this.#returnMs;
    const isSafe =
      this.#nodes.isWhole &&
      (this.#diskName === null ? isLong : this.#nodes.areDisksHere([...this.#greetings.values()]));
    if (isSafe || this.#merges) this.#host.send(encodeJson({ kind: "resume", round: this.#round }));
  }

  get #haveAllGreeted(): boolean {
    return this.#members.every(({ id }) => id !== null && this.#greetings.has(id));
  }

  #resume(round: string): void {
    if (this.#phase !== "greeting" || round !== this.#round || !this.#haveAllGreeted) return;
    const greetings = [...this.#greetings.values()];
    const base = longestLog(greetings);
    const voters = greetings.filter((greeting) => isSameLog(greeting, base)).map(({ id }) => id);
    this.#vote(base, voters, true);
  }

  get #merges(): boolean {
    return this.#application.machine.merge !== undefined;
  }

  #vote(base: Greeting, voters: readonly string[], branches: boolean): void {
    if (base.version !== this.#version) {
      const words = `the state is kept by version "${base.version}" of the code, and this is "${this.#version}"`;
      this.#fail(words);
      return;
    }
    const promised = [...this.#greetings.values()].map((greeting) => greeting.promised);
    const term = Math.max(...promised) + 1;
    this.#phase = "voting";
    this.#plan = { term, base, voters, branches };
    if (this.#promised >= term) {
      // This member's greeting came too late to count, and it has already promised this term or a later one.
      this.#requestRound();
      return;
    }
    this.#promised = term;
    this.#host.promise(encodeJson({ kind: "vote", round: this.#round }));
  }

  #voted(from: string, round: string): void {
    if (round !== this.#round || this.#plan === null) return;
    this.#votes.add(from);
    if (this.#phase === "voting" && isMajority(this.#plan.voters, (id) => this.#votes.has(id)))
      this.#beginTerm(this.#plan);
  }

  // ---- Terms: commands get their places ----

  #beginTerm({ term, base, voters, branches }: Plan): void {
    this.#phase = "open";
    this.#confirmations = new Confirmations(term, this.id, this.#log, this.#host, this.#diskName !== null);
    this.#solo.beginTerm(this.#confirmations);
    this.#holders.clear();
    for (const greeting of this.#greetings.values())
      if (isSameLog(greeting, base)) this.#holders.add(greeting.id);
    const hasBase = isSameLog(this.#greeting(), base);
    // The longest log contains every entry applied here, so a member that is merely behind joins the new history, too.
    if (branches && this.#log.history === base.history) this.#log.branch(this.#round);
    if (!hasBase) {
      // After a solo, the logs differ by the entries that were on their way. That is no reason to become read-only.
      const lacksLittle = this.#isUndisturbed || base.term === this.#solo.lastTerm;
      if (!lacksLittle || base.history !== this.#log.history) this.#isUpToDate = false;
      this.#tellChange();
      // A running transfer is left to finish: it delivers the state, even if it lacks the latest entries.
      if (this.#transfer === null || this.#transfer.part === 0) this.#fetch();
      return;
    }
    this.#transfer = null;
    this.#append({ term, voters, from: "", first: 0, timeMs: 0, commands: "" });
    this.#enterStep();
  }

  #enterStep(): void {
    this.#inStep = true;
    this.#isUndisturbed = true;
    if (!this.#isUpToDate) this.#behind = this.#log.last;
    this.#isUpToDate = true;
    this.#proposals.beginTerm();
    this.#askToCount();
    this.#tellChange();
  }

  get #isVoter(): boolean {
    return this.#log.voters.includes(this.id);
  }

  get #hasMajority(): boolean {
    const { present } = this;
    return isMajority(this.#log.voters, (id) => present.includes(id));
  }

  #append(entry: Entry): void {
    const counted = this.#isVoter;
    this.#log.append(entry);
    // The group ignored the commands that this member sent while it was not a voter.
    if (!counted && this.#isVoter) this.#proposals.sendAgain();
  }

  /** Handles a message of the current term. All members that are in step do the same at the same place. */
  #order(from: string, message: Message): void {
    const { term } = this.#plan!;
    if (message.kind === "have" || message.kind === "seen")
      this.#acknowledge(from, message.kind, message.place);
    else if (this.#solo.isOn) {
      // The message is dropped, and is sent again in the next term. A member that fetches does not know of the solo.
      if (from === this.id || message.kind === "fetch") this.#solo.interrupt();
    } else if (message.kind === "commands") {
      if (message.has > 0) this.#acknowledge(from, "have", message.has);
      if (from === this.id) this.#proposals.delivered();
      // Ignore commands from a member that is not a voter, because the record that detects its duplicates may be gone.
      // It sends them again when it becomes a voter.
      if (!this.#log.voters.includes(from)) return;
      const { first, timeMs, commands } = message;
      this.#append({ term, voters: null, from, first, timeMs, commands });
    } else if (message.kind === "solo") this.#solo.announced(from);
    else if (message.kind === "change") this.#changeVoters(message.add === from ? from : "", message.remove);
    else if (message.kind === "compare")
      this.#append({ term, voters: null, from: "compare", first: message.item, timeMs: 0, commands: "" });
    else if (message.kind === "fetch") this.#give(from, message);
  }

  /** Notes that a member has seen or promised the log up to a place, and applies the entries that a majority has. */
  #acknowledge(from: string, kind: "have" | "seen", last: number): void {
    const place = Math.min(last, this.#log.last);
    this.#holders.add(from);
    this.#log.certain = Math.max(this.#log.certain, place);
    if (kind === "have") this.#agree(this.#confirmations.hear(from, place));
    // The request to leave is dropped during a solo, a round or another change of the voters.
    if (this.#leaves && this.#isVoter) this.leave();
  }

  #agree(place: number): void {
    this.#log.agreed = Math.max(this.#log.agreed, place);
    if (this.#lent === 0) this.#applyAgreed();
  }

  #applyAgreed(): void {
    const log = this.#log;
    const settle = (number: number, outcome: Outcome) => this.#proposals.settle(number, outcome);
    let votersChanged = false;
    while (log.applied < log.agreed) {
      const entry = log.at(++log.applied);
      this.#application.apply(entry, log.applied, entry.from === this.id ? settle : null);
      // A comparison of an earlier term may be of another history, where the same place has another state.
      if (entry.from === "compare" && this.#phase === "open" && entry.term === this.#term)
        this.#tellChecksum(entry.first);
      votersChanged ||= entry.voters !== null;
    }
    const isAwaited = this.present.some((id) => !this.#holders.has(id));
    // Entries that are not on the disk yet must stay in memory.
    log.trim(this.#diskName === null ? log.applied : Math.min(log.applied, log.saved), isAwaited);
    // If another change of the voters got ahead of this member's request, the request may succeed now.
    if (votersChanged && this.#inStep) this.#askToCount();
    this.#tellChange();
  }

  // ---- Voters ----

  #change({ add = "", remove = "" }: { readonly add?: string; readonly remove?: string }): void {
    this.#host.send(encodeJson({ kind: "change", term: this.#term, add, remove }));
  }

  /**
   * Asks to become a voter. The others may have forgotten which commands a former voter sent, so this member first
   * applies all earlier entries. It then knows which commands it must not send again.
   */
  #askToCount(): void {
    if (this.#leaves || this.#isVoter || this.#log.applied < this.#log.votersAt) return;
    this.#change({ add: this.id });
  }

  /** Changes one voter at a time, so that majorities of the old and the new list always have a member in common. */
  #changeVoters(add: string, remove: string): void {
    const { voters, votersAt } = this.#log;
    if (!this.#confirmations.isPromised(votersAt)) return;
    let next = voters;
    if (add !== "" && !voters.includes(add)) next = [...voters, add];
    else if (remove !== "" && voters.includes(remove) && voters.length > 1)
      next = voters.filter((id) => id !== remove);
    if (next === voters) return;
    this.#append({ term: this.#term, voters: next, from: "", first: 0, timeMs: 0, commands: "" });
    this.#tellChange();
  }

  /** Removes voters that ended without leaving: they are absent, and their node is in the ring or gone for good. */
  #considerTheAbsent(): void {
    const { present } = this;
    for (const id of this.#givenUp)
      if (this.#log.voters.includes(id) && !present.includes(id)) this.#change({ remove: id });
      else this.#givenUp.delete(id);
    const gone: string[] = [];
    for (const id of this.#log.voters) {
      if (present.includes(id) || this.#nodes.mayReturn(id, present)) this.#absentSince.delete(id);
      else if (!this.#absentSince.has(id)) this.#absentSince.set(id, this.#host.nowMs());
      else if (this.#host.nowMs() - this.#absentSince.get(id)! >= this.#returnMs) gone.push(id);
    }
    if (gone.length === 0 || !this.isFirst) return;
    if (this.#hasMajority) this.#change({ remove: gone[0]! });
    else if (this.#nodes.isWhole && this.#host.nowMs() - this.#changedMs >= this.#returnMs)
      this.#requestRound();
  }

  // ---- State transfer to members that are behind ----

  #fetch(): void {
    const number = ++this.#transfers;
    this.#transfer = new Transfer(number, this.#host.nowMs());
    const [term, history, applied] = [this.#term, this.#log.history, this.#log.applied];
    const digest = this.#log.digestAt(applied)!;
    this.#host.send(encodeJson({ kind: "fetch", term, number, history, applied, digest }));
  }

  /** Answers a request for a transfer. All members in step know the same holders, so they choose the same sender. */
  #give(to: string, { number, history, applied, digest }: Message & { readonly kind: "fetch" }): void {
    const { present } = this;
    for (const member of this.#members) if (member.id === to) member.transfer = number;
    const able = [...this.#holders].filter((id) => id !== to && present.includes(id)).sort();
    if (able[number % able.length] !== this.id) return;
    const log = this.#log;
    const continues = history === log.history && digest === log.digestAt(applied);
    const from = continues ? applied : log.applied;
    const { fromTerm, fromDigest, voters, entries } = log.part(from, log.last);
    const head: TransferHead = {
      history: log.history,
      ancestors: [...log.ancestors],
      continues,
      from,
      fromTerm,
      fromDigest,
      voters: voters.ids,
      votersAt: voters.at,
      entries: entries.length,
      term: this.#term,
      agreed: log.agreed,
      haves: [...this.#confirmations.haves],
    };
    this.#host.stream(this.#piecesFor(to, number, this.#transferTexts(head, entries)), to, number);
  }

  /** Makes the messages of a transfer. It ends early when the receiver has left, or has asked for another. */
  *#piecesFor(to: string, number: number, texts: Iterable<string>): Generator<Uint8Array, void, undefined> {
    let part = 0;
    const { state } = this.#application;
    try {
      for (const text of texts)
        for (const piece of shortPieces(text)) {
          if (!this.#members.some(({ id, transfer }) => id === to && transfer === number)) return;
          // A state that is given up for another side's is changed first, although it is lent.
          if (this.#lent > 0 && this.#application.state !== state) return;
          yield encodePiece(to, number, part++, piece);
        }
    } catch (error) {
      this.#fail(UNWRITABLE, error);
    }
  }

  *#transferTexts(head: TransferHead, entries: readonly Entry[]): Generator<string, void, undefined> {
    const first = [JSON.stringify(head)];
    yield* head.continues ? first : this.#lendState(first);
    yield END_OF_STATE;
    for (const entry of entries) yield packEntry(entry);
  }

  /** Yields `first`, then the state as it was at the start. Commands wait meanwhile, unless the snapshot is stable. */
  *#lendState(first: readonly string[]): Generator<string, void, undefined> {
    const loan = this.#application.hasStablePieces ? 0 : 1;
    const pieces = this.#application.pieces();
    this.#lent += loan;
    try {
      yield* first;
      yield* pieces;
    } finally {
      this.#lent -= loan;
      this.#agree(0);
    }
  }

  #offered(sender: Member, offer: Offer): void {
    const isRunning = offer.to === this.id && offer.number === this.#transfer?.number;
    if (isRunning && sender.id === this.#transfer?.donor) this.#host.offered?.(sender, offer);
  }

  #take(from: string, { to, number, part, body }: Message & { readonly kind: "piece" }): void {
    const transfer = this.#transfer;
    if (to !== this.id || transfer === null || number !== transfer.number) return;
    let head: TransferHead | null;
    try {
      head = transfer.take(from, part, body, this.#host.nowMs());
    } catch (error) {
      this.#fail("a piece of the others' state cannot be read", error);
      return;
    }
    if (head !== null) this.#install(transfer, head);
  }

  #install({ state, entries, held }: Transfer, head: TransferHead): void {
    this.#transfer = null;
    const log = this.#log;
    const latest = entries.flatMap((text) => unpackEntry(text) ?? []);
    if (latest.length < entries.length) return;
    const { continues, from, history } = head;
    const isCurrent = held !== null && this.#phase === "open" && head.term === this.#term;
    // An outdated transfer must not replace entries that this member has promised. Nor may it come from another
    // history, whose old list of voters could make this member believe that it is the majority.
    const isOwn = log.history === history || log.history === "";
    const isNews = !continues && isOwn && from >= log.last;
    if (!continues && (isCurrent || isNews)) {
      const isOther = log.history !== history && log.applied > 0;
      try {
        if (isOther && this.#merges) this.#proposals.addSide(this.#ownSide());
        this.#application.restore(state);
      } catch (error) {
        this.#fail("the state of the others can not be restored", error);
        return;
      }
      const ancestors = new Map(head.ancestors);
      // A member that missed the start of the new history may merely be behind, with no entries that conflict.
      const isBehind = log.applied <= (ancestors.get(log.history) ?? 0);
      // The two states have diverged. This can happen only if a node or member was wrongly taken for dead.
      if (isOther && !isBehind && !this.#merges) this.#host.diverged(log.applied);
      log.history = history;
      log.ancestors = ancestors;
      log.reset({ ...head, voters: { at: head.votersAt, ids: head.voters } });
      this.#proposals.settleSkipped((number) => this.#application.has(this.id, number));
    }
    if (!isCurrent) {
      // The others still assume the log that this member had when the round began.
      if (isNews) this.#requestRound();
      else if (this.#phase === "open") this.#fetch();
      return;
    }
    // More entries may have been applied since the transfer was requested.
    const known = Math.max(from, log.applied);
    log.cut(known);
    for (const entry of latest.slice(known - from)) this.#append(entry);
    log.certain = log.last;
    for (const [id, place] of head.haves) {
      this.#confirmations.haves.set(id, place);
      this.#holders.add(id);
    }
    this.#agree(head.agreed);
    this.#enterStep();
    for (const { from: sender, message } of held) this.#order(sender, message);
  }

  /** Returns this side's state for merging. Every member of the side proposes it, because any of them may die. */
  #ownSide(): string {
    // A majority of the side may have agreed on more than is known here.
    this.#log.agreed = this.#log.last;
    this.#applyAgreed();
    return this.#application.side();
  }

  // ---- Storage on disk ----

  get isReplaced(): boolean {
    return this.#log.isReplaced;
  }

  get logCharacters(): number {
    return this.#log.characters;
  }

  unsaved(): Save {
    const { history, ancestors, agreed } = this.#log;
    return {
      id: this.id,
      life: this.#life,
      history,
      ancestors: [...ancestors],
      promised: this.#promised,
      agreed,
      ...this.#log.unsaved(),
    };
  }

  *snapshot(): Generator<string, void, undefined> {
    this.#log.isReplaced = false;
    this.#log.saved = this.#log.applied;
    yield* this.#lendState([]);
  }

  #recover({ pieces, saves }: Saved): void {
    const { id, life, history, ancestors, promised, agreed } = saves.at(-1)!;
    if (pieces.length > 0) this.#application.restore(pieces);
    this.#log.recover(saves);
    this.#log.history = history;
    this.#log.ancestors = new Map(ancestors);
    this.id = id;
    // Use a new range of sequence numbers, because messages from the previous run may still arrive.
    this.#life = life + 1;
    this.#proposals.firstSent = this.#life * NUMBERS_OF_A_LIFE;
    this.#transfers = this.#proposals.firstSent;
    this.#promised = promised;
    this.#agree(agreed);
  }

  // ---- Replicas that differ ----

  #tellChecksum(firstItem: number): void {
    try {
      this.#comparison.tell(this.#log.applied, firstItem, this.#application);
    } catch (error) {
      this.#fail(UNWRITABLE, error);
    }
  }

  #compare(from: string, { place, sum }: Message & { readonly kind: "checksum" }): void {
    if (!this.#comparison.hear(from, place, sum, this.id, this.#log.voters)) return;
    this.#host.diverged(place);
    this.#beginAnew();
  }

  /** Starts over as a new member, which has an empty log and is not a voter yet. */
  #beginAnew(): void {
    this.#proposals.giveUpSent();
    this.#solo.endTerm();
    this.#inStep = false;
    this.#isUpToDate = false;
    this.#log.reset({ from: 0, fromTerm: 0, fromDigest: 0, voters: { at: 0, ids: [] } });
    this.#log.history = "";
    this.id = this.#newId();
    this.#requestRound();
  }

  #newId(): string {
    const { nodeId, pid } = this.#process;
    return `${nodeId}.${this.#diskName ?? pid}.${this.#host.random().toString(36)}`;
  }

  #fail(reason: string, cause?: unknown): void {
    this.#phase = "over";
    this.#solo.endTerm();
    this.#tellChange();
    this.#host.failed(reason, cause);
  }

  #tellChange(): void {
    if (this.writable === this.#wasWritable) return;
    this.#wasWritable = !this.#wasWritable;
    this.#host.changed();
  }
}
