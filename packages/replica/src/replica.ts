import { Application, type Outcome, type StateMachine } from "./application.ts";
import { ClusterNodes } from "./cluster-nodes.ts";
import { Confirmations } from "./confirmations.ts";
import { type Entry, EntryLog, KEPT_ENTRIES } from "./entry-log.ts";
import { isMajority, isSameLog, logOfMajority, longestLog } from "./log-choice.ts";
import {
  decodeMessage,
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
import { StateComparison } from "./state-comparison.ts";
import type { Kept, Save, Saved } from "./storage.ts";
import { END_OF_STATE, Transfer } from "./transfer.ts";

/** Rounds take some turns of the token. One that takes longer lacks somebody. */
const ROUND_MS = 1000;
/** A transfer that stands still for so long is asked for again. */
const TRANSFER_MS = 3000;
/** Commands and questions that a member has in one of its lives. */
const NUMBERS_OF_A_LIFE = 2 ** 32;

const UNWRITABLE = "the state cannot be written as JSON";

/** A process in the group. Its id is known once it has greeted. */
interface Member extends Process {
  id: string | null;
}

/** The result of a round: the log with which its members go on. */
interface Plan {
  readonly term: number;
  readonly base: Greeting;
  readonly voters: readonly string[];
  /** Without a majority, others may have applied what nobody here has, so a history of its own begins. */
  readonly branches: boolean;
}

/**
 * One copy of a replicated state: group events, messages and time go in; messages to the group and results come out.
 *
 * The group gives all messages one order, so nobody has to lead. What the group does not give is what happens
 * when it parts: a side may lack messages that the other has. So members say "I have everything up to here", and a
 * command is applied as soon as a majority of the voters has it: the others by their word, and this one, whose log
 * has no hole before a place that another speaks of. What is applied is never taken back.
 *
 * After each change of the ring, or when somebody comes, the members begin a *round*: all tell how far their logs go.
 * As soon as a majority of the voters has, the longest log of the latest term is the one to go on with: it has
 * whatever a majority ever had. With the votes of a majority a new *term* begins, in which commands get places again.
 * This is how Raft elects a leader; here the order of the group is the leader, and a term ends with the ring, or with
 * the next round.
 */
export class Replica<State, Command, Result> implements Kept {
  id: string;
  readonly #process: Process;
  readonly #host: ReplicaHost;
  readonly #returnMs: number;
  /** The disk on which the member is kept. Null: what it has ends with the program. */
  readonly #diskName: string | null;
  /** How often the member has begun to live. */
  #life = 1;

  readonly #log: EntryLog;
  readonly #application: Application<State, Command, Result>;
  /** How many members and disks the state is being given to. It does not change meanwhile. */
  #lent = 0;
  /** The commands that were proposed here. */
  readonly #proposals: Proposals;
  readonly #comparison: StateComparison;

  #members: readonly Member[] = [];
  /** The ids of the members that are here. */
  present: readonly string[] = [];
  readonly #nodes: ClusterNodes;
  /** When a member was last seen to go, or the ring to change. */
  #changedMs = 0;

  /** Away: without an engine. Over: this replica can not go on. Open: a term, in which commands get places. */
  #phase: "away" | "greeting" | "voting" | "open" | "over" = "away";
  #round = "";
  #roundMs = 0;
  #greetings = new Map<string, Greeting>();
  #plan: Plan | null = null;
  readonly #votes = new Set<string>();
  /** The highest term that this member voted for, or heard of: it votes for higher ones only. */
  #promised = 0;

  /** The log here is that of the term, up to the latest message. */
  #inStep = false;
  /** It was in step in the last term, and has not heard of a longer log since. */
  #isUpToDate = false;
  /** How far the log went when it last came to be up to date. */
  #behind = 0;
  /** Who else has the log. */
  readonly #holders = new Set<string>();
  /** Those of the present term, or of the last one. */
  #confirmations!: Confirmations;
  /** What this member lacks and has asked for, and how often it has asked. */
  #transfer: Transfer | null = null;
  #transfers = 0;

  /** By voter that does not return with what it had, since when it is away. */
  readonly #absentSince = new Map<string, number>();
  /** Members that are to count no more, by the word of an administrator. */
  readonly #givenUp = new Set<string>();
  #leaves = false;
  #wasWritable = false;

  constructor(
    machine: StateMachine<State, Command, Result>,
    process: Process,
    host: ReplicaHost,
    { returnMs, keptEntries = KEPT_ENTRIES, disk }: ReplicaOptions,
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

  /** Names the state from which everything followed; a place says the same only within one history. */
  get history(): string {
    return this.#log.history;
  }

  /** Whether commands can get a place now, or as soon as a round is over, as far as is known here. */
  get writable(): boolean {
    if (this.#phase === "away" || this.#phase === "over" || !this.#isUpToDate) return false;
    // What others were told may be here, and nobody knows yet that a majority has it.
    if (this.#log.agreed < this.#behind) return false;
    const isStuck = this.#phase !== "open" && this.#host.nowMs() - this.#roundMs > ROUND_MS;
    return !isStuck && this.#hasMajority && this.#log.votersOf(this.#log.agreed).ids.includes(this.id);
  }

  /** The reason why the group cannot go on; null when it can, or will in a moment. */
  get obstacle(): string | null {
    if (this.writable) return null;
    if (this.#phase === "away") return "the engine of this node is away";
    if (this.#phase !== "greeting" && (this.#phase !== "open" || this.#hasMajority)) return null;
    return this.#nodes.whoIsMissed(this.voters, this.present);
  }

  /** Ids of the members that count, present or not. */
  get voters(): readonly string[] {
    return this.#log.voters;
  }

  /** Whether no member that counts for longer is here. */
  get isFirst(): boolean {
    const { present } = this;
    return this.#log.voters.find((id) => present.includes(id)) === this.id;
  }

  /** Takes the nodes that the configuration lists, and the nodes that are known to be dead. */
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
   * Takes back what was proposed.
   * @returns false when it was sent before, so that it may be applied all the same
   */
  withdraw(proposal: Proposal): boolean {
    const at = this.#proposals.waiting.indexOf(proposal);
    if (at >= 0) this.#proposals.waiting.splice(at, 1);
    return at >= 0;
  }

  /**
   * Sends what has gathered. Call it after the events that came together, and after `propose`.
   * @param all whether to send confirmations that are probably not needed
   * @returns whether such a confirmation was held back; call `flush(true)` some milliseconds later then
   */
  flush(all = false): boolean {
    if (this.#phase !== "open" || !this.#inStep) return false;
    const confirmations = this.#confirmations;
    if (this.#isVoter && this.#proposals.send(this.#term, confirmations.promisable)) confirmations.proposed();
    return confirmations.tell(all);
  }

  /** Processes came to the group, or left it. */
  membership(processes: readonly Process[]): void {
    const members = processes.map(
      ({ nodeId, pid }) => this.#member(nodeId, pid) ?? { nodeId, pid, id: null },
    );
    for (const { id } of this.#members.filter((member) => !members.includes(member))) {
      if (id !== null && id === this.#transfer?.donor) this.#transfer = null;
      this.#changedMs = this.#host.nowMs();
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

  /** There is a new ring. The first one after the own join is the one that was joined. */
  configuration(ring: string, nodes: readonly number[]): void {
    if (this.#phase === "over") return;
    const joined = this.#phase === "away";
    this.#nodes.ring = nodes;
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

  /** The engine is lost. The messages that it delivered last are kept: others may rely on them. */
  disconnected(): void {
    if (this.#phase === "over") return;
    this.#setMembers([]);
    this.#isUpToDate = false;
    this.#phase = "away";
    this.#round = "";
    this.#transfer = null;
    if (this.#diskName === null) this.#log.keepUncertain();
    else this.#log.cutUncertain();
    this.#tellChange();
  }

  /** To be called a few times a second: looks who is gone for good, and what stands still. */
  tick(): void {
    const nowMs = this.#host.nowMs();
    this.#tellChange();
    if (this.#phase === "greeting") this.#considerResuming();
    if (this.#phase === "voting" && nowMs - this.#roundMs > TRANSFER_MS) this.#requestRound();
    if (this.#phase !== "open") return;
    if (!this.#inStep) {
      const { present } = this;
      if (this.#transfer !== null && nowMs - this.#transfer.movedMs <= TRANSFER_MS) return;
      if ([...this.#holders].some((id) => id !== this.id && present.includes(id))) this.#fetch();
      else this.#requestRound();
    } else {
      this.#askToCount();
      this.#considerTheAbsent();
      if (this.writable && this.isFirst) this.#comparison.ask(this.#term);
    }
  }

  /** This member is to count no more. Others need not wait for it then. */
  leave(): void {
    this.#leaves = true;
    if (this.#phase === "open" && this.#inStep) this.#change({ remove: this.id });
  }

  /** A member that is away will not return, and is to count no more. */
  forget(id: string): void {
    this.#givenUp.add(id);
  }

  /** Takes a message of the group, of any member, this one included. */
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
    this.#host.send(encodeJson(this.#greeting()));
    this.#tellChange();
  }

  /** What all members have to have in common. */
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
    // It was sent in this ring, so nothing was left out before it.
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
   * Without a majority the group may go on only when nobody who counts can be elsewhere: every node of the
   * cluster is in the ring, and who lost its engine had the time to come back. The very first start is no
   * exception: the state may be with those that are about to. Where states can be merged, every side goes on.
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
      // Not among those that greeted in time, and bound by what it promised elsewhere.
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
    this.#holders.clear();
    for (const greeting of this.#greetings.values())
      if (isSameLog(greeting, base)) this.#holders.add(greeting.id);
    const hasBase = isSameLog(this.#greeting(), base);
    // All that is applied here is in the longest log, so a member that lacks some of that belongs to the new history
    // as well.
    if (branches && this.#log.history === base.history) this.#log.branch(this.#round);
    if (!hasBase) {
      this.#isUpToDate = false;
      this.#tellChange();
      // One that is under way brings the state, if not all that came since.
      if (this.#transfer === null || this.#transfer.part === 0) this.#fetch();
      return;
    }
    this.#transfer = null;
    this.#append({ term, voters, from: "", first: 0, timeMs: 0, commands: "" });
    this.#enterStep();
  }

  #enterStep(): void {
    this.#inStep = true;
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
    // Messages that were sent while this member did not count were passed over.
    if (!counted && this.#isVoter) this.#proposals.sendAgain();
  }

  /** Handles a message in the way that all members in step do, at the same place. */
  #order(from: string, message: Message): void {
    const { term } = this.#plan!;
    if (message.kind === "commands") {
      if (message.has > 0) this.#acknowledge(from, "have", message.has);
      if (from === this.id) this.#proposals.delivered();
      // A member that does not count any more sends it again when it does, and nobody else remembers what it had
      // sent.
      if (!this.#log.voters.includes(from)) return;
      const { first, timeMs, commands } = message;
      this.#append({ term, voters: null, from, first, timeMs, commands });
    } else if (message.kind === "have" || message.kind === "seen")
      this.#acknowledge(from, message.kind, message.place);
    else if (message.kind === "change") this.#changeVoters(message.add === from ? from : "", message.remove);
    else if (message.kind === "compare")
      this.#append({ term, voters: null, from: "compare", first: message.item, timeMs: 0, commands: "" });
    else if (message.kind === "fetch") this.#give(from, message);
  }

  /** A member has seen the log up to a place, or promises to keep it. Applies what a majority has. */
  #acknowledge(from: string, kind: "have" | "seen", last: number): void {
    const place = Math.min(last, this.#log.last);
    this.#holders.add(from);
    this.#log.certain = Math.max(this.#log.certain, place);
    if (kind === "have") this.#agree(this.#confirmations.hear(from, place));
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
      if (entry.from === "compare" && this.#phase === "open") this.#tellChecksum(entry.first);
      votersChanged ||= entry.voters !== null;
    }
    // What the disk lacks stays.
    log.trim(this.#diskName === null ? log.applied : Math.min(log.applied, log.saved));
    // Another was quicker, and now it can be our turn.
    if (votersChanged && this.#inStep) this.#askToCount();
    this.#tellChange();
  }

  // ---- Who counts ----

  #change({ add = "", remove = "" }: { readonly add?: string; readonly remove?: string }): void {
    this.#host.send(encodeJson({ kind: "change", term: this.#term, add, remove }));
  }

  /**
   * The others forget which commands a member has sent when it counts no more. So it counts again only when it has
   * applied all that came before, and knows by itself what it must not send again.
   */
  #askToCount(): void {
    if (this.#leaves || this.#isVoter || this.#log.applied < this.#log.votersAt) return;
    this.#change({ add: this.id });
  }

  /** One at a time, so that a majority of the old list and one of the new always have a member in common. */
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

  /** Members that ended without a word: not here, though their nodes are, or are no part of the cluster any more. */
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

  // ---- Transfer of the state to who lacks it ----

  #fetch(): void {
    const number = ++this.#transfers;
    this.#transfer = new Transfer(number, this.#host.nowMs());
    const [term, history, applied] = [this.#term, this.#log.history, this.#log.applied];
    const digest = this.#log.digestAt(applied)!;
    this.#host.send(encodeJson({ kind: "fetch", term, number, history, applied, digest }));
  }

  /** All in step know the same holders, so one of them answers. */
  #give(to: string, { number, history, applied, digest }: Message & { readonly kind: "fetch" }): void {
    const { present } = this;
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
    this.#host.stream(this.#piecesFor(to, number, head, entries), to, number);
  }

  /** Makes the messages of a transfer. It ends early when the receiver has left. */
  *#piecesFor(
    to: string,
    number: number,
    head: TransferHead,
    entries: readonly Entry[],
  ): Generator<Uint8Array, void, undefined> {
    let part = 0;
    const { state } = this.#application;
    const first = [JSON.stringify(head)];
    try {
      for (const text of head.continues ? first : this.#lendState(first)) {
        if (this.#application.state !== state || !this.present.includes(to)) return;
        yield encodePiece(to, number, part++, text);
      }
    } catch (error) {
      this.#fail(UNWRITABLE, error);
      return;
    }
    yield encodePiece(to, number, part++, END_OF_STATE);
    for (const entry of entries) yield encodePiece(to, number, part++, packEntry(entry));
  }

  /** Yields `first`, then the state as it was at the start. Commands wait meanwhile, unless the snapshot is stable. */
  *#lendState(first: readonly string[]): Generator<string, void, undefined> {
    const loan = this.#application.machine.stableSnapshot === true ? 0 : 1;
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
      this.#fail("a piece of the others' state is no JSON", error);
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
    // Entries that this member once said to have must stay. And the voters at an old place of another history prove
    // nothing: this member could take itself for the majority there.
    const isOwn = log.history === history || log.history === "";
    const isNews = !continues && isOwn && from >= log.last;
    if (!continues && (isCurrent || isNews)) {
      const isOther = log.history !== history && log.applied > 0;
      const side = isOther && this.#merges ? this.#ownSide() : null;
      try {
        this.#application.restore(state);
      } catch (error) {
        this.#fail("the state of the others can not be restored", error);
        return;
      }
      if (side !== null) this.#proposals.waiting.unshift({ text: side, isSide: true });
      const ancestors = new Map(head.ancestors);
      // A member that missed the beginning of the new history may lack some of it, and have nothing else.
      const isBehind = log.applied <= (ancestors.get(log.history) ?? 0);
      // Two states that went on apart: only possible where a node or member was taken for dead that was not.
      if (isOther && !isBehind && !this.#merges) this.#host.diverged(log.applied);
      log.history = history;
      log.ancestors = ancestors;
      log.reset({ ...head, voters: { at: head.votersAt, ids: head.voters } });
      this.#proposals.settleSkipped((number) => this.#application.has(this.id, number));
    }
    if (!isCurrent) {
      // The others go by the log that was here when the round began.
      if (isNews) this.#requestRound();
      else if (this.#phase === "open") this.#fetch();
      return;
    }
    // Something may have been applied since it was asked for.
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

  /** The state of this side, to be merged. Each of its members brings it, because any of them may die first. */
  #ownSide(): string {
    // A majority of the side may have agreed on more than is known here.
    this.#log.agreed = this.#log.last;
    this.#applyAgreed();
    return this.#application.side();
  }

  // ---- What is kept on a disk ----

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
    // What the last life had on the way may still arrive.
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

  /** As a new member, which has nothing and so counts for nothing yet. */
  #beginAnew(): void {
    this.#proposals.giveUpSent();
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
    this.#tellChange();
    this.#host.failed(reason, cause);
  }

  #tellChange(): void {
    if (this.writable === this.#wasWritable) return;
    this.#wasWritable = !this.#wasWritable;
    this.#host.changed();
  }
}
