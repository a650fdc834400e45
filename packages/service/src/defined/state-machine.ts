import { invariantViolated } from "@corosync/support";
import type { TypedEvent } from "../client/listeners.ts";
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
import type { Piece } from "./messages.ts";
import { describeThrown, describeWithStack, MAX_BYTES, operationOf, type Reply } from "./protocol.ts";
import { cloneSnapshot, LAST_PIECE, PieceReader, type Snapshot, writePieces } from "./snapshot.ts";
import { type DigestStep, digestSteps } from "./state-digest.ts";
import { deserialize, serialize } from "./state-slices.ts";
import type { Effects, Entry, Failure, Prepare, RoundView, Task, TaskResult } from "./tasks.ts";
import { cancelTimer, setTimer, takeDueTimer } from "./timer-queue.ts";

/**
 * The maximum number of timers that one entry runs, which bounds the entry's duration. Any further due timers run in
 * the next entry.
 */
const TIMERS_PER_ENTRY = 1000;
const BEFORE_FIRST_ROUND: RoundView = { epochId: "", members: [], operations: [] };

const INTERRUPTED: Outcome = { thrown: "the command was interrupted" };

type Outcome = { readonly result: unknown } | { readonly thrown: unknown } | Reply;

/**
 * Holds the state of a service, and runs the tasks that the ring's thread sends. This is the only class that calls the
 * code of the service's author.
 */
export class StateMachine {
  /** The replicated state. Until the first `accept` task, this is a placeholder initial state that no client sees. */
  snapshot: Snapshot;
  #view = BEFORE_FIRST_ROUND;
  #memberIds: readonly number[] = [];
  #writer: Iterator<Piece, undefined> | null = null;
  readonly #readers = new Map<number, PieceReader>();
  #prepared: Snapshot | null = null;
  #walk: Iterator<DigestStep> | null = null;
  /** The commands that timers can run: the service's `commands` and its `timerCommands`. */
  readonly #allCommands: ServiceDefinition["commands"];

  /**
   * @param guard wraps each call of a command, `callerLeft` or `membersChanged`, and may interrupt that call. One task
   *   may make many such calls.
   * @throws any error from `initial` or `upgrades`; TypeError if the state that they return could never be sent to
   *   another node
   */
  constructor(
    readonly definition: ServiceDefinition,
    readonly settings: ServiceSettings,
    readonly guard: (name: string, work: () => void) => void = (_name, work) => work(),
  ) {
    this.#allCommands = { ...definition.commands, ...definition.timerCommands };
    const initial = cloneSnapshot(this.#initial(0));
    this.snapshot = this.#upgraded(initial, definition.version ?? FIRST_VERSION, 0);
  }

  run(task: Task): TaskResult {
    switch (task.type) {
      case "query": {
        const { state, version } = this.snapshot;
        const outcome = this.#call(this.definition.queries ?? {}, task.text, state, { version });
        return { reply: replyOf(outcome) };
      }
      case "digest":
        return orFailure(() => this.#digestStep());
      case "write":
        return orFailure(() => {
          this.#writer ??= writePieces(
            task.initialAtMs === undefined ? this.snapshot : this.#initial(task.initialAtMs),
          );
          return this.#writer.next().value ?? LAST_PIECE;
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
        this.#writer = null;
        this.#walk = null;
        this.#readers.clear();
        this.#prepared = null;
        return null;
      default:
        return this.#apply(task);
    }
  }

  #digestStep(): DigestStep {
    const walk = this.#walk ?? digestSteps(this.snapshot);
    // Clear the walk first, so that a walk that throws is not resumed.
    this.#walk = null;
    const step: DigestStep = walk.next().value;
    if (!step.isLast) this.#walk = walk;
    return step;
  }

  #apply(entry: Entry): Effects {
    if (this.#writer !== null) invariantViolated(`a ${entry.type} changes a state that is being written`);
    const { snapshot } = this;
    const effects: Effects = {};
    if (entry.type === "start") this.#enter(entry.view);
    snapshot.nowMs = Math.max(snapshot.nowMs, entry.nowMs);
    // Run `membersChanged` before the timers, so that it can cancel an overdue timer for a node that has returned.
    if (entry.type === "start") this.#tellMembers(effects);
    this.#runDueTimers(effects);

    if (entry.type === "command") {
      snapshot.callers.add(entry.caller);
      const outcome = this.#command(this.definition.commands, entry, effects);
      if (entry.needsReply) effects.reply = replyOf(outcome);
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
    let outcome = INTERRUPTED;
    this.guard(operationOf(text), () => {
      outcome = this.#call(commands, text, snapshot.state, this.#context(snapshot, caller, effects));
    });
    return outcome;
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
      const outcome = this.#command(this.#allCommands, timer, effects);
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
    if (!wasKnown) return;
    if (this.definition.callerLeft !== undefined) effects.hasRunCallback = true;
    const context = this.#context(snapshot, caller, effects);
    this.#runCallback("callerLeft", effects, () =>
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

  #tellMembers(effects: Effects): void {
    if (!this.#tellsMembers) return;
    const { snapshot } = this;
    const { members } = this.#view;
    const change = changeOf(snapshot.knownMembers, members);
    if (change === null) return;
    // Update the list before the call. Otherwise an interrupted call would be repeated in the round that follows, and
    // be interrupted again.
    snapshot.knownMembers = { toSomePart: members, toAllParts: members };
    effects.hasRunMembersChanged = true;
    const context = this.#context(snapshot, NO_CALLER, effects);
    this.#runCallback("membersChanged", effects, () =>
      this.definition.membersChanged?.(snapshot.state, change, context),
    );
  }

  #runCallback(name: string, effects: Effects, callback: () => unknown): void {
    this.guard(name, () => {
      try {
        requireSynchronous(callback());
      } catch (thrown) {
        noteMistake(effects, name, thrown);
      }
    });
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
    const reader = this.#readers.get(source) ?? new PieceReader();
    this.#readers.set(source, reader);
    return reader;
  }

  #prepare({ parts, version, view, startMs }: Prepare): TaskResult<Prepare> {
    this.#enter(view);
    const [first, ...others] = parts.map(({ source, members }) => ({
      snapshot: source === null ? this.snapshot : this.#ensureReader(source).finish(),
      members,
    }));
    if (first === undefined) return invariantViolated("a state is prepared from no parts");
    const isMerge = others.length > 0;
    try {
      this.#prepared = isMerge
        ? this.#merged(first, others, version, startMs)
        : this.#upgraded(first.snapshot, version, startMs);
      return { upgradeFailure: null };
    } catch (error) {
      const { message } = describeThrown(error);
      const withStack = describeWithStack(error);
      if (isMerge) return { failure: message, withStack };
      this.#prepared = first.snapshot;
      return { upgradeFailure: message, withStack };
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
    // This throws if the converted state could not be sent to another node.
    Array.from(writePieces(snapshot));
    return snapshot;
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
    return merged;
  }
}

interface ReceivedPart {
  readonly snapshot: Snapshot;
  readonly members: readonly number[];
}

function orFailure<Result>(work: () => Result): Result | Failure {
  try {
    return work();
  } catch (error) {
    return { failure: describeThrown(error).message };
  }
}

/**
 * Serializes a result or event, and throws a RangeError if the text is clearly too long, so that a huge text never
 * reaches the ring's thread. That thread checks the exact limit, which is in bytes.
 */
function serializeBounded(value: unknown): string {
  const text = serialize(value);
  if (text.length > MAX_BYTES) throw new RangeError("The value is larger than 1 MiB when serialized.");
  return text;
}

export function thrownReply(thrown: unknown): Reply {
  return { kind: "thrown", text: serialize(describeThrown(thrown)) };
}

function replyOf(outcome: Outcome): Reply {
  if ("kind" in outcome) return outcome;
  if ("thrown" in outcome) return thrownReply(outcome.thrown);
  try {
    return { kind: "result", text: serializeBounded(outcome.result) };
  } catch (error) {
    return {
      kind: "unsendable",
      text: `The call has run, but its result cannot be sent. ${describeThrown(error).message}`,
    };
  }
}

/**
 * Serializes an event, and adds it to `effects`. An invalid event is noted in `effects.lostEvent` instead of causing an
 * exception, because the command has usually changed the state by then.
 */
function emit(effects: Effects, event: TypedEvent): void {
  try {
    if (typeof event?.type !== "string")
      throw new TypeError("An event must be an object whose type is a string.");
    effects.events ??= [];
    effects.events.push(serializeBounded(event));
  } catch (error) {
    effects.lostEvent = describeThrown(error).message;
  }
}

function noteMistake(effects: Effects, subject: string, thrown: unknown): void {
  effects.mistakes ??= [];
  effects.mistakes.push(`${subject} failed: ${describeWithStack(thrown)}`);
}

/**
 * Returns the result of one of the service's functions unchanged.
 *
 * @throws TypeError if the result is a promise
 */
function requireSynchronous<T>(result: T): T {
  if (!(result instanceof Promise)) return result;
  result.catch(() => undefined);
  throw new TypeError("The functions of a service must be synchronous, but one returned a promise");
}

function requireObject(state: unknown, source: string): object {
  if (typeof state === "object" && state !== null) return requireSynchronous(state);
  throw new TypeError(
    `${source} must return an object that commands can change, but returned ${typeof state}`,
  );
}
