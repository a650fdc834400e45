import { invariantViolated } from "@corosync/support";
import type { TypedEvent } from "../client/listeners.ts";
import { crc32 } from "../node-library.ts";
import type { ServiceSettings } from "../service-package.ts";
import { isCallerOn, NO_CALLER, nodeOfCaller } from "./caller.ts";
import {
  type Caller,
  type CommandContext,
  FIRST_VERSION,
  MEMBERS_CHANGED,
  type ServiceDefinition,
  type SetupContext,
  type Timers,
} from "./definition.ts";
import { changeOf, mergeKnownMembers } from "./known-members.ts";
import type { Culprit } from "./messages.ts";
import { emit, noteMistake, type Outcome, replyOf, requireSynchronous } from "./outcomes.ts";
import { describeThrown, describeWithStack, operationOf } from "./protocol.ts";
import { type Batch, cloneSnapshot, PieceReader, type Snapshot, writeLines } from "./snapshot.ts";
import { digestSteps } from "./state-digest.ts";
import { sizeSteps } from "./state-size.ts";
import { deserialize, serialize, writeSlices } from "./state-slices.ts";
import type { Activity, Effects, Entry, Failure, Prepare, RoundView, Task, TaskResult } from "./tasks.ts";
import { cancelTimer, setTimer, type Timer, takeDueTimer } from "./timer-queue.ts";
import { Walk } from "./walk.ts";

/**
 * The maximum number of timers that one entry runs, which bounds the entry's duration. Any further due timers run in
 * the next entry.
 */
const TIMERS_PER_ENTRY = 1000;
const BEFORE_FIRST_ROUND: RoundView = { epochId: "", members: [], operations: [] };

/**
 * Holds the state of a service, and runs the tasks that the ring's thread sends. This is the only class that calls the
 * code of the service's author.
 */
export class StateMachine {
  /** The replicated state. Until the first `accept` task, this is a placeholder initial state that no client sees. */
  snapshot: Snapshot;
  #view = BEFORE_FIRST_ROUND;
  #memberIds: readonly number[] = [];
  #writer: Iterator<string, undefined> | null = null;
  readonly #readers = new Map<number, PieceReader>();
  #prepared: Snapshot | null = null;
  readonly #digests = new Walk(digestSteps);
  readonly #sizes = new Walk(sizeSteps);
  #isReplaying = false;
  /** The commands that timers can run: the service's `commands` and its `timerCommands`. */
  readonly #allCommands: ServiceDefinition["commands"];

  /**
   * @param running called before each command, query, timer or callback, and with null after each timer or callback.
   *   One task may call many functions. During a replay, it is always called with null.
   * @throws any error from `initial` or `upgrades`; TypeError if the state that they return could never be sent to
   *   another node
   */
  constructor(
    readonly definition: ServiceDefinition,
    readonly settings: ServiceSettings,
    readonly running: (activity: Activity | null) => void = () => undefined,
  ) {
    this.#allCommands = { ...definition.commands, ...definition.timerCommands };
    const initial = cloneSnapshot(this.#initial(0));
    this.snapshot = this.#upgraded(initial, definition.version ?? FIRST_VERSION, 0);
  }

  run(task: Task): TaskResult {
    if (task.type !== "write") this.#writer = null;
    switch (task.type) {
      case "query": {
        this.running({ type: "query", name: operationOf(task.text) });
        const { state, version } = this.snapshot;
        const outcome = this.#call(this.definition.queries ?? {}, task.text, state, { version });
        return { reply: replyOf(outcome) };
      }
      case "digest":
        return orFailure(() => this.#digests.step(this.snapshot));
      case "measure":
        return orFailure(() => this.#sizes.step(this.snapshot));
      case "write":
        return orFailure(() => {
          this.#writer ??= writeLines(
            task.initialAtMs === undefined ? this.snapshot : this.#initial(task.initialAtMs),
          );
          return { line: this.#writer.next().value ?? null };
        });
      case "read":
        this.#ensureReader(task.source).read(task.piece);
        return null;
      case "prepare":
        return orFailure(() => this.#prepare(task));
      case "accept":
        this.snapshot = this.#prepared ?? invariantViolated("a state is accepted, but none is prepared");
        return this.run({ type: "reset" });
      case "ping":
        return null;
      case "reset":
        this.#digests.reset();
        this.#sizes.reset();
        this.#readers.clear();
        this.#prepared = null;
        return null;
      default:
        return this.#apply(task);
    }
  }

  #apply(entry: Entry): Effects {
    const { snapshot } = this;
    const effects: Effects = {};
    if (entry.type === "start") this.#enter(entry.view);
    snapshot.nowMs = Math.max(snapshot.nowMs, entry.nowMs);
    // Run `membersChanged` before the timers, so that it can cancel an overdue timer for a node that has returned.
    if (entry.type === "start") {
      dropCulprits(snapshot, entry.culprits);
      this.#tellMembers(entry.culprits, effects);
    }
    this.#runDueTimers(effects);

    if (entry.type === "command") {
      snapshot.callers.add(entry.caller);
      this.#announce({ type: "command", name: operationOf(entry.text) });
      const outcome = this.#command(this.definition.commands, entry, effects);
      if (entry.needsReply && !this.#isReplaying) effects.reply = replyOf(outcome);
    } else if (entry.type === "callerLeft") {
      this.#removeCaller(snapshot, entry.caller, effects);
    } else if (entry.type === "start") {
      this.#removeAbsentCallers(snapshot, effects);
      effects.callers = [...snapshot.callers];
    }
    const nextTimer = snapshot.timers.inOrder[0];
    if (nextTimer !== undefined) effects.nextTimerMs = nextTimer.atMs;
    return effects;
  }

  #enter(view: RoundView): void {
    this.#view = view;
    this.#memberIds = Object.freeze(view.members.map(({ nodeId }) => nodeId));
  }

  #command(
    commands: ServiceDefinition["commands"],
    { text, caller }: { readonly text: string; readonly caller: Caller },
    effects: Effects,
  ): Outcome {
    const { snapshot } = this;
    return this.#call(commands, text, snapshot.state, this.#context(snapshot, caller, effects));
  }

  #announce(activity: Activity | null): void {
    this.running(this.#isReplaying ? null : activity);
  }

  #call<Context>(
    operations: Readonly<Record<string, (state: object, argument: never, context: Context) => unknown>>,
    text: string,
    state: object,
    context: Context,
  ): Outcome {
    const name = operationOf(text);
    const operation = this.#view.operations.includes(name) ? operations[name] : undefined;
    if (operation === undefined) {
      if (
        this.#isReplaying &&
        this.#view.operations.includes(name) &&
        !Object.hasOwn({ ...this.#allCommands, ...this.definition.queries }, name)
      )
        this.#refuseReplay(name);
      if (operations !== this.#allCommands && Object.hasOwn(this.definition.timerCommands ?? {}, name))
        return { kind: "unsupported", text: "Only a timer can run this command." };
      const cause = `Not all nodes have this operation: the service is running at version ${this.snapshot.version}.`;
      return { kind: "unsupported", text: `${cause} Upgrade all nodes before the programs that call it.` };
    }
    try {
      const argument = deserialize(text.slice(name.length + 1));
      return { result: requireSynchronous(operation(state, argument as never, context)) };
    } catch (thrown) {
      return { thrown };
    }
  }

  #context(snapshot: Snapshot, caller: Caller, effects: Effects): CommandContext<TypedEvent> {
    return {
      caller,
      nodeId: nodeOfCaller(caller),
      members: this.#memberIds,
      version: snapshot.version,
      now: snapshot.nowMs,
      timers: this.#timers(snapshot, caller, this.#view.operations),
      emit: (event) => emit(effects, event),
    };
  }

  #setupContext(snapshot: Pick<Snapshot, "nowMs" | "timers">): SetupContext {
    return { now: snapshot.nowMs, timers: this.#timers(snapshot, NO_CALLER, Object.keys(this.#allCommands)) };
  }

  #timers(
    snapshot: Pick<Snapshot, "nowMs" | "timers">,
    caller: Caller,
    operations: readonly string[],
  ): Timers {
    return {
      set: (key, delayMs, command, argument) => {
        if (typeof key !== "string") throw new TypeError("The key of a timer must be a string");
        // The delay is at least 1 ms, so that a timer that sets itself again is not due in the same entry.
        const atMs = snapshot.nowMs + Math.max(1, Math.ceil(delayMs));
        if (!Number.isSafeInteger(atMs))
          throw new RangeError(`The delay of a timer must be finite, but is ${delayMs}`);
        if (!Object.hasOwn(this.#allCommands, command) || !operations.includes(command))
          throw new RangeError(`A timer cannot run "${command}", which is not a command on all nodes`);
        setTimer(snapshot.timers, { key, atMs, text: `${command} ${serialize(argument)}`, caller });
      },
      cancel: (key) => cancelTimer(snapshot.timers, key),
    };
  }

  #runDueTimers(effects: Effects): void {
    for (let count = 0; count < TIMERS_PER_ENTRY; count++) {
      const timer = takeDueTimer(this.snapshot.timers, this.snapshot.nowMs);
      if (timer === null) return;
      effects.hasRunCallback = true;
      this.#announce(activityOf(timer));
      const outcome = this.#command(this.#allCommands, timer, effects);
      this.#announce(null);
      if ("result" in outcome) continue;
      const cause = "thrown" in outcome ? outcome.thrown : outcome.text;
      noteMistake(effects, `The command ${operationOf(timer.text)} of a timer`, cause);
    }
  }

  #removeAbsentCallers(snapshot: Snapshot, effects: Effects): void {
    for (const caller of snapshot.callers) {
      const isPresent = this.#view.members.some((member) => isCallerOn(caller, member));
      if (!isPresent) this.#removeCaller(snapshot, caller, effects);
    }
  }

  #removeCaller(snapshot: Snapshot, caller: Caller, effects: Effects): void {
    const wasKnown = snapshot.callers.delete(caller);
    if (!wasKnown || this.definition.callerLeft === undefined) return;
    effects.hasRunCallback = true;
    const context = this.#context(snapshot, caller, effects);
    this.#runCallback({ type: "callerLeft", caller }, effects, () =>
      this.definition.callerLeft?.(snapshot.state, caller, context),
    );
  }

  /**
   * True if all nodes define `membersChanged`. While a node lacks that function, it does not update `knownMembers`, so
   * the other nodes must not update the list either.
   */
  get #tellsMembers(): boolean {
    return this.#view.operations.includes(MEMBERS_CHANGED);
  }

  #tellMembers(culprits: readonly Culprit[], effects: Effects): void {
    if (!this.#tellsMembers) return;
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
    if (this.definition.membersChanged === undefined) this.#refuseReplay("membersChanged");
    snapshot.knownMembers = { toSomePart: members, toAllParts: members };
    effects.hasRunMembersChanged = true;
    const context = this.#context(snapshot, NO_CALLER, effects);
    this.#runCallback({ type: "membersChanged", members: [...members] }, effects, () =>
      this.definition.membersChanged?.(snapshot.state, change, context),
    );
  }

  #runCallback(activity: Culprit, effects: Effects, callback: () => unknown): void {
    this.#announce(activity);
    try {
      requireSynchronous(callback());
    } catch (thrown) {
      noteMistake(effects, activity.type, thrown);
    }
    this.#announce(null);
  }

  /** Applies a batch from a journal to a snapshot that is being read. The current state is not changed. */
  #replay(snapshot: Snapshot, { copy, entries }: Batch): void {
    const { version, operations } = copy.release;
    snapshot.version = version;
    // Older code cannot run these entries. Its node never serves this state; see `versionConflict` in plan.ts.
    if (version > (this.definition.version ?? FIRST_VERSION)) return;
    const current = { snapshot: this.snapshot, view: this.#view };
    // Only a start entry needs the members' incarnations, and that entry has its own view.
    const members = copy.members.map((nodeId) => ({ nodeId, incarnation: 0 }));
    this.#enter({ epochId: copy.epoch.id, members, operations });
    this.snapshot = snapshot;
    this.#isReplaying = true;
    try {
      for (const entry of entries) this.#apply(entry);
    } finally {
      this.#isReplaying = false;
      this.snapshot = current.snapshot;
      this.#enter(current.view);
    }
  }

  /** Ends a replay that needs a function which this code lacks. Skipping the entry would lose its effect. */
  #refuseReplay(name: string): never {
    throw new Error(
      `the journal has a call of ${name}, which the service's code no longer has. Start the node with the previous code, and stop it cleanly before you upgrade it`,
    );
  }

  #initial(nowMs: number): Snapshot {
    const timers = { byKey: new Map(), inOrder: [] };
    const state = this.definition.initial(this.settings, this.#setupContext({ nowMs, timers }));
    return {
      state: requireObject(state, "initial"),
      version: FIRST_VERSION,
      nowMs,
      callers: new Set(),
      timers,
    };
  }

  #ensureReader(source: number): PieceReader {
    const reader =
      this.#readers.get(source) ?? new PieceReader((snapshot, batch) => this.#replay(snapshot, batch));
    this.#readers.set(source, reader);
    return reader;
  }

  #prepare({ parts, version, view, startMs, culprits = [] }: Prepare): TaskResult<Prepare> {
    this.#enter(view);
    const [first, ...others] = parts.map(({ source, members }) => ({
      snapshot: source === null ? this.snapshot : this.#ensureReader(source).finish(),
      members,
    }));
    if (first === undefined) return invariantViolated("a state is prepared from no parts");
    const isMerge = others.length > 0;
    if (isMerge) for (const { snapshot } of [first, ...others]) dropCulprits(snapshot, culprits);
    try {
      this.#prepared = isMerge
        ? this.#merged(first, others, version, startMs)
        : this.#upgraded(first.snapshot, version, startMs);
      return { upgradeFailure: null, isChanged: isMerge || this.#prepared.state !== first.snapshot.state };
    } catch (error) {
      const { message } = describeThrown(error);
      const withStack = describeWithStack(error);
      if (isMerge) return { failure: message, withStack };
      this.#prepared = first.snapshot;
      return { upgradeFailure: message, isChanged: false, withStack };
    }
  }

  /**
   * Returns the snapshot upgraded to `version`. The `upgrades` functions work on a clone, so an upgrade that throws
   * leaves `old` unchanged.
   */
  #upgraded(old: Snapshot, version: number, startMs: number): Snapshot {
    const steps = Object.entries(this.definition.upgrades ?? {}).filter(
      ([to]) => Number(to) > old.version && Number(to) <= version,
    );
    if (steps.length === 0) return { ...old, version };
    const snapshot = { ...cloneSnapshot(old), version, nowMs: Math.max(old.nowMs, startMs) };
    for (const [to, upgrade] of steps)
      snapshot.state = requireObject(upgrade(snapshot.state, this.#setupContext(snapshot)), `upgrades.${to}`);
    return requireSerializable(snapshot);
  }

  /**
   * Upgrades the parts to `version`, and merges them into one snapshot. All parts were received by state transfer, even
   * this node's own part, so a `merge` that throws leaves every node's current state unchanged.
   */
  #merged(first: ReceivedPart, others: readonly ReceivedPart[], version: number, startMs: number): Snapshot {
    const readyPart = (part: ReceivedPart) => {
      const snapshot = this.#upgraded(part.snapshot, version, startMs);
      // Remove absent callers first. Otherwise `merge` might keep an absent caller's data instead of a present caller's
      // data.
      this.#removeAbsentCallers(snapshot, {});
      return { ...snapshot, members: part.members };
    };
    const { members, ...merged } = readyPart(first);
    const rest = others.map(readyPart);
    const otherStates = rest.map((part) => ({ state: part.state, members: part.members }));
    merged.state = requireObject(
      this.definition.merge?.([{ state: merged.state, members }, ...otherStates]),
      "merge",
    );
    for (const { callers, timers, nowMs, knownMembers } of rest) {
      if (this.#tellsMembers) merged.knownMembers = mergeKnownMembers(merged.knownMembers, knownMembers);
      merged.nowMs = Math.max(merged.nowMs, nowMs);
      for (const caller of callers) merged.callers.add(caller);
      for (const timer of timers.inOrder)
        if (!merged.timers.byKey.has(timer.key)) setTimer(merged.timers, timer);
    }
    return requireSerializable(merged);
  }
}

interface ReceivedPart {
  readonly snapshot: Snapshot;
  readonly members: readonly number[];
}

/** Removes the causes of the timers and of the calls of `callerLeft` that have hung; see culprits.ts. */
function dropCulprits({ timers, callers }: Snapshot, culprits: readonly Culprit[]): void {
  for (const culprit of culprits) {
    if (culprit.type === "callerLeft") callers.delete(culprit.caller);
    if (culprit.type !== "timer") continue;
    const timer = timers.inOrder.find(
      ({ atMs, key }) => atMs === culprit.atMs && crc32(key) === culprit.keyHash,
    );
    if (timer !== undefined) cancelTimer(timers, timer.key);
  }
}

function activityOf({ text, atMs, key }: Timer): Activity {
  return { type: "timer", name: operationOf(text), atMs, keyHash: crc32(key) };
}

/** @throws TypeError if a snapshot of this state could not be written */
function requireSerializable(snapshot: Snapshot): Snapshot {
  for (const _slice of writeSlices(snapshot));
  return snapshot;
}

function orFailure<Result>(work: () => Result): Result | Failure {
  try {
    return work();
  } catch (error) {
    return { failure: describeThrown(error).message };
  }
}

function requireObject(state: unknown, source: string): object {
  if (typeof state === "object" && state !== null) return requireSynchronous(state);
  throw new TypeError(
    `${source} must return an object that commands can change, but returned ${typeof state}`,
  );
}
