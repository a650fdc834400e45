import type { TypedEvent } from "@corosync/engine/internal";
import {
  type Caller,
  type CommandContext,
  MEMBERS_CHANGED,
  type ServiceDefinition,
} from "../definition/definition.ts";
import { crc32 } from "../node-library.ts";
import { isCallerOn, NO_CALLER, nodeOfCaller } from "../protocol/caller.ts";
import type { CommandEntry, Entry, RoundView } from "../protocol/entry.ts";
import type { Culprit } from "../protocol/messages.ts";
import { argumentOf, operationOf, RETRY_WINDOW_MS, type Reply } from "../protocol/requests.ts";
import type { Activity, Effects } from "../protocol/tasks.ts";
import { deserialize } from "../values/state-slices.ts";
import { aged, isFull, recall, remember, TABLE_FULL, tableKeyOf } from "./idempotency.ts";
import { changeOf } from "./known-members.ts";
import {
  emit,
  failureOf,
  noteMistake,
  type Outcome,
  replyOf,
  requireSynchronous,
  unsupported,
} from "./outcomes.ts";
import type { Snapshot } from "./snapshot.ts";
import { TimerChanges } from "./timer-changes.ts";
import {
  cancelTimer,
  firstTimer,
  isPending,
  parkFirstTimer,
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

const RETRY_TOO_LATE: Reply = {
  kind: "outcomeUnknown",
  text: "The command may have been applied. It was not repeated, because its idempotency key may have expired. If the call was recent, check the clock of this host.",
};

/** The entry that is being applied. */
interface Step {
  readonly effects: Effects;
  /**
   * The random values of the entry, or null for an entry of format 4. Such an entry is replayed as it once ran: with the
   * real clock, and without a rollback.
   */
  readonly random: SeededRandom | null;
}

/** Applies entries to a snapshot. Each function of the service runs as a transaction. */
export class EntryRunner {
  #view: RoundView;
  #memberIds: readonly number[];
  /** The commands that timers can run: the service's `commands` and its `timerCommands`. */
  readonly #allCommands: ServiceDefinition["commands"];
  /** The timers that were pending at the start of the round, and whose commands not all nodes have. */
  #stranded: Timer[] = [];

  /**
   * @param running called before each command, timer or callback, and with null after the timers and after each
   *   callback. It is null for the replay of a journal.
   */
  constructor(
    readonly definition: ServiceDefinition,
    readonly snapshot: Snapshot,
    view: RoundView,
    readonly running: ((activity: Activity | null) => void) | null,
  ) {
    this.#allCommands = { ...definition.commands, ...definition.timerCommands };
    this.#view = view;
    this.#memberIds = memberIdsOf(view);
  }

  get view(): RoundView {
    return this.#view;
  }

  apply(entry: Entry): Effects {
    const { snapshot } = this;
    const effects: Effects = {};
    const step = { effects, random: entry.seed === undefined ? null : new SeededRandom(entry.seed) };
    const elapsedMs = Math.max(0, entry.nowMs - snapshot.nowMs);
    snapshot.nowMs += elapsedMs;
    // Run `membersChanged` before the timers, so that it can cancel an overdue timer for a node that has returned.
    if (entry.type === "start") {
      this.#view = entry.view;
      this.#memberIds = memberIdsOf(entry.view);
      dropCulprits(snapshot, entry.culprits);
      unparkTimers(snapshot.timers);
      this.#tellMembers(entry.culprits, step);
    } else if (snapshot.replies !== undefined) snapshot.replies = aged(snapshot.replies, elapsedMs);
    this.#runDueTimers(step);

    if (entry.type === "command") this.#runCall(entry, step);
    else if (entry.type === "callerLeft") this.#removeCaller(entry.caller, step);
    else if (entry.type === "start") {
      this.#removeAbsentCallers(step);
      effects.callers = [...snapshot.callers];
      this.#stranded = [...snapshot.timers.byKey.values()].filter(
        ({ text }) => !this.#hasCommand(operationOf(text)),
      );
      effects.missingCommands = [...new Set(this.#stranded.map(({ text }) => operationOf(text)))];
    }
    if (this.#stranded.length > 0 && !this.#hasStrandedTimers()) effects.missingCommands = [];
    const nextTimer = firstTimer(snapshot.timers);
    if (nextTimer !== undefined) effects.nextTimerMs = nextTimer.atMs;
    if (snapshot.timers.byKey.size > 0) effects.pendingTimers = snapshot.timers.byKey.size;
    return effects;
  }

  /** Runs `callerLeft` for the callers on absent nodes, before a merge. Returns its errors, and discards its events. */
  removeAbsentCallers(random: SeededRandom): string[] {
    const effects: Effects = {};
    this.#removeAbsentCallers({ effects, random });
    return effects.mistakes ?? [];
  }

  /** Returns false once the service has cancelled or replaced all timers whose commands are missing. */
  #hasStrandedTimers(): boolean {
    const stranded = this.#stranded;
    while (stranded.length > 0 && !isPending(this.snapshot.timers, stranded.at(-1)!)) stranded.pop();
    return stranded.length > 0;
  }

  #runCall(entry: CommandEntry, step: Step): void {
    const { snapshot, definition, running } = this;
    const name = operationOf(entry.text);
    const key = entry.key === undefined ? null : tableKeyOf(entry.text, entry.key);
    snapshot.callers.add(entry.caller);
    running?.({ type: "command", name });
    let outcome: Outcome | null = key === null ? null : this.#replyWithoutRunning(key, entry);
    if (outcome === null && Object.hasOwn(definition.timerCommands ?? {}, name))
      outcome = { kind: "unsupported", text: "Only a timer can run this command." };
    else if (outcome === null && !this.#canRun(name)) outcome = unsupported(snapshot.version);
    else if (outcome === null) {
      outcome = this.#command(entry.text, entry.caller, step);
      if ("error" in outcome && outcome.isBug)
        noteMistake(step.effects, `The command ${name}`, outcome.error);
      // The stack differs between nodes, so it is not stored.
      if (key !== null) snapshot.replies = remember(snapshot.replies, key, replyOf(outcome, false));
    }
    if (entry.needsReply && running !== null) step.effects.reply = replyOf(outcome);
  }

  /** Returns the reply to a command with an idempotency key, or null if the command must run. */
  #replyWithoutRunning(key: string, { firstSentMs }: CommandEntry): Reply | null {
    const { replies, nowMs } = this.snapshot;
    const known = recall(replies, key);
    if (known !== null) return known;
    // The client checks this too, but its clock may have stood still while its machine was paused.
    if (firstSentMs !== undefined && nowMs - firstSentMs > RETRY_WINDOW_MS) return RETRY_TOO_LATE;
    return isFull(replies) ? TABLE_FULL : null;
  }

  /** Returns true if all nodes have the command. */
  #hasCommand(name: string): boolean {
    return this.#view.operations.includes(name) && Object.hasOwn(this.#allCommands, name);
  }

  /** The same, for a command that is about to run. @throws Error if a replay needs a command that this code lacks */
  #canRun(name: string): boolean {
    if (this.#hasCommand(name)) return true;
    const isQuery = Object.hasOwn(this.definition.queries ?? {}, name);
    if (this.running === null && this.#view.operations.includes(name) && !isQuery) refuseReplay(name);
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
    { effects, random }: Step,
    work: (state: object, context: CommandContext<TypedEvent>) => unknown,
  ): Outcome {
    const { snapshot } = this;
    const transaction = new Transaction(snapshot);
    const timers = new TimerChanges(snapshot, caller, (name) => {
      transaction.assertOpen();
      return this.#hasCommand(name);
    });
    const emitted: Effects = {};
    const context: CommandContext<TypedEvent> = {
      caller,
      nodeId: nodeOfCaller(caller),
      members: this.#memberIds,
      version: snapshot.version,
      now: snapshot.nowMs,
      timers: timers.timers,
      emit(event) {
        transaction.assertOpen();
        if (random !== null) emit(emitted, event);
      },
    };
    const world: Agreed | null = random && { nowMs: snapshot.nowMs, random };
    let outcome: Outcome;
    try {
      outcome = { result: runIn(world, () => requireSynchronous(work(snapshot.state, context))) };
      if (random !== null) transaction.commit();
    } catch (thrown) {
      // The error's data may refer to the state, so describe the error before the rollback.
      outcome = failureOf(thrown);
      if (random !== null) {
        transaction.rollBack();
        return outcome;
      }
    }
    if (random === null) transaction.commit(false);
    timers.apply();
    if (effects.events !== undefined) for (const event of emitted.events ?? []) effects.events.push(event);
    else if (emitted.events !== undefined) effects.events = emitted.events;
    if (emitted.lostEvent !== undefined) effects.lostEvent = emitted.lostEvent;
    return outcome;
  }

  #runDueTimers(step: Step): void {
    const { timers, nowMs } = this.snapshot;
    let hasRun = false;
    for (let count = 0; count < TIMERS_PER_ENTRY; count++) {
      const timer = firstTimer(timers);
      if (timer === undefined || timer.atMs > nowMs) break;
      const name = operationOf(timer.text);
      if (!this.#canRun(name)) {
        parkFirstTimer(timers);
        continue;
      }
      hasRun = true;
      step.effects.hasRunCallback = true;
      cancelTimer(timers, timer.key);
      this.running?.({ type: "timer", name, atMs: timer.atMs, keyHash: crc32(timer.key) });
      noteFailedCallback(
        step.effects,
        `The command ${name} of a timer`,
        this.#command(timer.text, timer.caller, step),
      );
    }
    if (hasRun) this.running?.(null);
  }

  #removeAbsentCallers(step: Step): void {
    for (const caller of this.snapshot.callers) {
      const isPresent = this.#view.members.some((member) => isCallerOn(caller, member));
      if (!isPresent) this.#removeCaller(caller, step);
    }
  }

  #removeCaller(caller: Caller, step: Step): void {
    const wasKnown = this.snapshot.callers.delete(caller);
    if (!wasKnown || this.definition.callerLeft === undefined) return;
    step.effects.hasRunCallback = true;
    this.running?.({ type: "callerLeft", caller });
    const outcome = this.#transact(caller, step, (state, context) =>
      this.definition.callerLeft?.(state, caller, context),
    );
    noteFailedCallback(step.effects, "callerLeft", outcome);
    this.running?.(null);
  }

  #tellMembers(culprits: readonly Culprit[], step: Step): void {
    if (!tellsMembers(this.#view)) return;
    const { snapshot } = this;
    const { members } = this.#view;
    const hung = culprits.findLast((culprit) => culprit.type === "membersChanged");
    if (hung !== undefined) {
      // The call that has hung counts as made. No further call is made until its members have returned.
      snapshot.knownMembers = { toSomePart: hung.members, toAllParts: hung.members };
      if (hung.members.some(({ nodeId }) => !this.#memberIds.includes(nodeId))) return;
    }
    const change = changeOf(snapshot.knownMembers, members);
    if (change === null) return;
    if (this.definition.membersChanged === undefined) refuseReplay("membersChanged");
    snapshot.knownMembers = { toSomePart: members, toAllParts: members };
    step.effects.hasRunMembersChanged = true;
    this.running?.({ type: "membersChanged", members: [...members] });
    const outcome = this.#transact(NO_CALLER, step, (state, context) =>
      this.definition.membersChanged?.(state, change, context),
    );
    noteFailedCallback(step.effects, "membersChanged", outcome);
    this.running?.(null);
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
export function dropCulprits({ timers, callers }: Snapshot, culprits: readonly Culprit[]): void {
  for (const culprit of culprits) {
    if (culprit.type === "callerLeft") callers.delete(culprit.caller);
    if (culprit.type !== "timer") continue;
    const timer = [...timers.byKey.values()].find(
      ({ atMs, key }) => atMs === culprit.atMs && crc32(key) === culprit.keyHash,
    );
    if (timer !== undefined) cancelTimer(timers, timer.key);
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

/** Ends a replay that needs a function which this code lacks. Skipping the entry would lose its effect. */
function refuseReplay(name: string): never {
  throw new Error(
    `the journal has a call of ${name}, which the service's code no longer has. Start the node with the previous code, and stop it cleanly before you upgrade it`,
  );
}
