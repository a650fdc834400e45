import type { TypedEvent } from "@corosync/engine/internal";
import {
  type Caller,
  type CommandContext,
  MEMBERS_CHANGED,
  type ServiceDefinition,
} from "../definition/definition.ts";
import { definitionAt } from "../definition/releases.ts";
import { crc32 } from "../node-library.ts";
import { isCallerOn, NO_CALLER, nodeOfCaller } from "../protocol/caller.ts";
import { CONSUMER_OPERATION } from "../protocol/consumer-requests.ts";
import type { CommandEntry, Entry, RoundView } from "../protocol/entry.ts";
import type { Culprit } from "../protocol/messages.ts";
import { argumentOf, operationOf } from "../protocol/requests.ts";
import type { Activity, Effects } from "../protocol/tasks.ts";
import { mix } from "../values/hash.ts";
import { deserialize } from "../values/state-slices.ts";
import { beginEntry, EntryRecord } from "./changes/entry-record.ts";
import { hasConsumers, keepEvent, releaseConsumers, runConsumerCommand } from "./consumers/consumer-calls.ts";
import { holdersOf } from "./consumers/event-log.ts";
import {
  argumentDigestOf,
  type KeyUse,
  replyWithoutRunning,
  storedReplyOf,
  tableKeyOf,
} from "./idempotency.ts";
import { changeOf } from "./known-members.ts";
import {
  emit,
  failureOf,
  noteMistake,
  type Outcome,
  replyOf,
  requireSynchronous,
  summaryOf,
  unsupported,
} from "./outcomes.ts";
import type { Snapshot } from "./snapshot.ts";
import { TimerChanges } from "./timer-changes.ts";
import {
  firstTimer,
  isPending,
  nextEntryMs,
  parkTimer,
  remainingMs,
  type Timer,
  unparkTimers,
} from "./timer-queue.ts";
import { type Agreed, runIn } from "./transaction/determinism.ts";
import { SeededRandom } from "./transaction/seeded-random.ts";
import { Transaction } from "./transaction/transaction.ts";

/**
 * The maximum number of timers that one entry runs, which bounds the entry's duration. Any further due timers run in
 * the next entry.
 */
const TIMERS_PER_ENTRY = 1000;

/** The entry that is being applied. */
interface Step {
  readonly effects: Effects;
  readonly record: EntryRecord;
  readonly random: SeededRandom;
}

/** One call of a function of the service, before its transaction has ended. */
export interface Attempt {
  readonly outcome: Outcome;
  readonly commits: boolean;
}

/**
 * Applies entries to a snapshot, and records what they change. Each function of the service runs as a transaction. The
 * protected methods are those in which the entries of older formats differ; see old-entries.ts.
 */
export class EntryRunner {
  /** The definition that runs at the snapshot's version. */
  readonly definition: ServiceDefinition;
  #view: RoundView;
  #memberIds: readonly number[];
  /** The commands that timers can run: the service's `commands` and its `timerCommands`. */
  readonly #allCommands: ServiceDefinition["commands"];
  /** The timers that were pending at the start of the round, and whose commands not all nodes have. */
  #stranded: Timer[] = [];
  /** The commands whose timers are set aside for now; see plan/held-timers.ts. */
  #heldCommands: readonly string[] = [];

  /**
   * @param running called before each command, timer or callback, and with null after the timers and each callback
   * @param offsetMs the agreed time minus the monotonic time. Each round sets it anew, so no snapshot holds it.
   */
  constructor(
    installed: ServiceDefinition,
    readonly snapshot: Snapshot,
    view: RoundView,
    readonly running: (activity: Activity | null) => void,
    private offsetMs = 0,
  ) {
    this.definition = definitionAt(installed, snapshot.version);
    this.#allCommands = { ...this.definition.commands, ...this.definition.timerCommands };
    this.#view = view;
    this.#memberIds = memberIdsOf(view);
  }

  get view(): RoundView {
    return this.#view;
  }

  apply(entry: Entry): Effects {
    const { snapshot } = this;
    const effects: Effects = {};
    const record = new EntryRecord(snapshot);
    const step = { effects, record, random: new SeededRandom(entry.seed) };
    beginEntry(snapshot, entry);
    if (entry.type === "tick") this.offsetMs = entry.offsetMs ?? this.offsetMs;
    // Run `membersChanged` before the timers, so that it can cancel an overdue timer for a node that has returned.
    if (entry.type === "start") {
      this.#view = entry.view;
      this.#memberIds = memberIdsOf(entry.view);
      dropCulprits(snapshot, entry.culprits, record);
      this.#holdOnly(entry.heldCommands ?? []);
      this.#tellMembers(entry.culprits, step);
    } else if (entry.type === "tick" && entry.endsHold) this.#holdOnly([]);
    this.#runDueTimers(step);

    if (entry.type === "command") this.#runCall(entry, step);
    else if (entry.type === "callerLeft") {
      releaseConsumers(snapshot, record, (holder) => holder === entry.caller);
      this.#removeCaller(entry.caller, step);
    } else if (entry.type === "start") {
      releaseConsumers(snapshot, record, (holder) => this.#isAbsent(holder));
      this.#removeAbsentCallers(step);
      effects.callers = [...snapshot.callers, ...holdersOf(snapshot.eventLog).map(([, holder]) => holder)];
      if (hasConsumers(snapshot)) effects.consumerChange = "news";
      this.#stranded = [...snapshot.timers.byKey.values()].filter(
        ({ text }) => !this.#hasCommand(operationOf(text)),
      );
      effects.missingCommands = [...new Set(this.#stranded.map(({ text }) => operationOf(text)))];
    }
    if (this.#stranded.length > 0 && !this.#hasStrandedTimers()) effects.missingCommands = [];
    const nextTimerMs = nextEntryMs(snapshot.timers, snapshot.nowMs);
    if (nextTimerMs !== undefined) effects.nextTimerMs = nextTimerMs;
    if (snapshot.timers.byKey.size > 0) effects.pendingTimers = snapshot.timers.byKey.size;
    record.addTo(effects);
    return effects;
  }

  /** Runs `callerLeft` for the callers on absent nodes, before a merge. Returns its errors, and discards its events. */
  removeAbsentCallers(random: SeededRandom): string[] {
    const effects: Effects = {};
    this.#removeAbsentCallers({ effects, record: new EntryRecord(this.snapshot), random });
    return effects.mistakes ?? [];
  }

  protected begin(): Transaction {
    return new Transaction(this.snapshot);
  }

  protected attempt(transaction: Transaction, world: Agreed, work: () => unknown): Attempt {
    try {
      const outcome = { result: runIn(world, work) };
      transaction.prepare();
      return { outcome, commits: true };
    } catch (thrown) {
      // The error's data may refer to the state, so describe the error before the rollback.
      return { outcome: failureOf(thrown), commits: false };
    }
  }

  /** Returns the hash of the event. */
  protected emit(effects: Effects, event: TypedEvent): number {
    return emit(effects, event);
  }

  protected remember(
    record: EntryRecord,
    key: string,
    outcome: Outcome,
    use: KeyUse,
    lifetimeMs?: number,
  ): void {
    // The frames of a stack differ between nodes. Its start names the error's class, which tells a bug from a refusal.
    const reply = replyOf(outcome, (stack) => stack?.split(/[:\n]/, 1)[0]);
    const stored = storedReplyOf(reply, use);
    if (lifetimeMs === undefined) record.keep("reply", key, stored);
    else record.keep("reply", key, stored, lifetimeMs);
  }

  /** Called if the round has an operation with this name, but this code has no such command or callback. */
  protected lacks(_name: string): void {
    // In a running round, the name is that of a query.
  }

  #holdOnly(commands: readonly string[]): void {
    this.#heldCommands = commands;
    unparkTimers(this.snapshot.timers);
  }

  /** Returns false once the service has cancelled or replaced all timers whose commands are missing. */
  #hasStrandedTimers(): boolean {
    const stranded = this.#stranded;
    while (stranded.length > 0 && !isPending(this.snapshot.timers, stranded.at(-1)!)) stranded.pop();
    return stranded.length > 0;
  }

  #runCall(entry: CommandEntry, step: Step): void {
    const name = operationOf(entry.text);
    this.running({ type: "command", name });
    const outcome =
      name === CONSUMER_OPERATION && this.definition.requireQuorum
        ? runConsumerCommand(this.snapshot, step.record, entry.text, entry.caller)
        : this.#runOwnCommand(name, entry, step);
    const { hash, text } = summaryOf(outcome);
    step.record.count(hash);
    step.effects.outcome = text;
    if (entry.needsReply) step.effects.reply = replyOf(outcome);
  }

  #runOwnCommand(name: string, entry: CommandEntry, step: Step): Outcome {
    const { snapshot, definition } = this;
    const key = entry.key === undefined ? null : tableKeyOf(entry.text, entry.key);
    const argumentDigest = key === null ? 0 : (entry.argumentDigest ?? argumentDigestOf(entry.text));
    const use = { argumentDigest, sequence: entry.sequence };
    snapshot.callers.add(entry.caller);
    let outcome: Outcome | null = key === null ? null : replyWithoutRunning(snapshot, key, use, entry);
    if (outcome === null && Object.hasOwn(definition.timerCommands ?? {}, name))
      outcome = { kind: "unsupported", text: "Only a timer can run this command." };
    else if (outcome === null && !this.#canRun(name)) outcome = unsupported(snapshot.version);
    else if (outcome === null) {
      outcome = this.#command(entry.text, entry.caller, step);
      if ("error" in outcome && outcome.isBug)
        noteMistake(step.effects, `The command ${name}`, outcome.error);
      if (key !== null) this.remember(step.record, key, outcome, use, entry.keyLifetimeMs);
    }
    return outcome;
  }

  /** Returns true if all nodes have the command. */
  #hasCommand(name: string): boolean {
    return this.#view.operations.includes(name) && Object.hasOwn(this.#allCommands, name);
  }

  /** The same, for a command that is about to run. */
  #canRun(name: string): boolean {
    if (this.#hasCommand(name)) return true;
    if (this.#view.operations.includes(name)) this.lacks(name);
    return false;
  }

  #command(text: string, caller: Caller, step: Step): Outcome {
    const command = this.#allCommands[operationOf(text)]!;
    return this.#transact(caller, step, (state, context) =>
      command(state, deserialize(argumentOf(text)) as never, context),
    );
  }

  /** Runs one of the service's functions. If the function throws, it has no effect on the state, timers or events. */
  #transact(
    caller: Caller,
    { effects, record, random }: Step,
    work: (state: object, context: CommandContext<TypedEvent>) => unknown,
  ): Outcome {
    const { snapshot } = this;
    const transaction = this.begin();
    const timers = new TimerChanges(snapshot, caller, (name) => {
      transaction.assertOpen();
      return this.#hasCommand(name);
    });
    const nowMs = snapshot.nowMs + this.offsetMs;
    const emitted: Effects = {};
    const kept: (string | undefined)[] | null = hasConsumers(snapshot) ? [] : null;
    let eventsHash = 0;
    const context: CommandContext<TypedEvent> = {
      caller,
      nodeId: nodeOfCaller(caller),
      members: this.#memberIds,
      version: snapshot.version,
      now: nowMs,
      timers: timers.timers,
      emit: (event) => {
        transaction.assertOpen();
        const count = emitted.events?.length ?? 0;
        eventsHash = mix(eventsHash, this.emit(emitted, event));
        kept?.push(emitted.events?.[count]);
      },
    };
    const { outcome, commits } = this.attempt(transaction, { nowMs, random }, () =>
      requireSynchronous(work(snapshot.state, context)),
    );
    if (!commits) {
      transaction.rollBack();
      return outcome;
    }
    record.count(transaction.commit(record.steps));
    record.count(eventsHash);
    timers.apply(record);
    for (const text of kept ?? [])
      keepEvent(snapshot, record, { epochId: this.#view.epochId, timeMs: nowMs }, text);
    if (effects.events !== undefined) for (const event of emitted.events ?? []) effects.events.push(event);
    else if (emitted.events !== undefined) effects.events = emitted.events;
    if (emitted.lostEvent !== undefined) effects.lostEvent = emitted.lostEvent;
    return outcome;
  }

  #runDueTimers(step: Step): void {
    const { timers, nowMs } = this.snapshot;
    const { effects, record } = step;
    let hashes: Map<string, number> | null = null;
    for (let count = 0; count < TIMERS_PER_ENTRY; count++) {
      const timer = firstTimer(timers, nowMs);
      if (timer === undefined || remainingMs(timers, timer, nowMs) > 0) break;
      const name = operationOf(timer.text);
      if (!this.#canRun(name) || this.#heldCommands.includes(name)) {
        parkTimer(timers, timer);
        continue;
      }
      hashes ??= new Map();
      record.partHash = hashes.get(name) ?? 0;
      record.keep("cancel", timer.key);
      this.running({ type: "timer", name, atMs: timer.atMs, keyHash: crc32(timer.key) });
      noteFailedCallback(
        effects,
        `The command ${name} of a timer`,
        this.#command(timer.text, timer.caller, step),
      );
      hashes.set(name, record.partHash >>> 0);
    }
    if (hashes === null) return;
    effects.hasRunCallback = true;
    effects.timerHashes = [...hashes];
    this.running(null);
  }

  #removeAbsentCallers(step: Step): void {
    for (const caller of this.snapshot.callers) if (this.#isAbsent(caller)) this.#removeCaller(caller, step);
  }

  #isAbsent(caller: Caller): boolean {
    return !this.#view.members.some((member) => isCallerOn(caller, member));
  }

  #removeCaller(caller: Caller, step: Step): void {
    if (!this.snapshot.callers.has(caller)) return;
    step.record.keep("left", caller);
    if (this.definition.callerLeft === undefined) return;
    step.effects.hasRunCallback = true;
    this.running({ type: "callerLeft", caller });
    const outcome = this.#transact(caller, step, (state, context) =>
      this.definition.callerLeft?.(state, caller, context),
    );
    noteFailedCallback(step.effects, "callerLeft", outcome);
    this.running(null);
  }

  #tellMembers(culprits: readonly Culprit[], step: Step): void {
    if (!tellsMembers(this.#view)) return;
    const { snapshot } = this;
    const { members } = this.#view;
    const hung = culprits.findLast((culprit) => culprit.type === "membersChanged");
    if (hung !== undefined) {
      // The call that has hung counts as made. No further call is made until its members have returned.
      step.record.keep("members", hung.members);
      if (hung.members.some(({ nodeId }) => !this.#memberIds.includes(nodeId))) return;
    }
    const change = changeOf(snapshot.knownMembers, members);
    if (change === null) return;
    if (this.definition.membersChanged === undefined) this.lacks("membersChanged");
    step.record.keep("members", members);
    step.effects.hasRunMembersChanged = true;
    this.running({ type: "membersChanged", members: [...members] });
    const outcome = this.#transact(NO_CALLER, step, (state, context) =>
      this.definition.membersChanged?.(state, change, context),
    );
    noteFailedCallback(step.effects, "membersChanged", outcome);
    this.running(null);
  }
}

/**
 * Returns true if all nodes define `membersChanged`. While a node lacks that function, it does not update
 * `knownMembers`, so the other nodes must not update the list either.
 */
export function tellsMembers({ operations }: RoundView): boolean {
  return operations.includes(MEMBERS_CHANGED);
}

/** Removes the causes of the timers and of the calls of `callerLeft` that have hung; see culprits.ts. */
export function dropCulprits({ timers }: Snapshot, culprits: readonly Culprit[], record: EntryRecord): void {
  for (const culprit of culprits) {
    if (culprit.type === "callerLeft") record.keep("left", culprit.caller);
    if (culprit.type !== "timer") continue;
    const timer = [...timers.byKey.values()].find(
      ({ atMs, key }) => atMs === culprit.atMs && crc32(key) === culprit.keyHash,
    );
    if (timer !== undefined) record.keep("cancel", timer.key);
  }
}

function memberIdsOf({ members }: RoundView): readonly number[] {
  return Object.freeze(members.map(({ nodeId }) => nodeId));
}

/** No caller learns that a timer or callback has thrown, so every such error is reported. */
function noteFailedCallback(effects: Effects, subject: string, outcome: Outcome): void {
  if (!("error" in outcome)) return;
  noteMistake(effects, subject, outcome.error);
  effects.failedCallback ??= effects.mistakes!.at(-1)!;
}
