import type { ServiceSettings } from "@corosync/engine";
import type { ServiceDefinition, SetupContext } from "../definition/definition.ts";
import { definitionAt, FIRST_VERSION, firstVersionOf, upgradesOf } from "../definition/releases.ts";
import { NO_CALLER } from "../protocol/caller.ts";
import type { Activity, Prepare } from "../protocol/tasks.ts";
import { EntryRecord } from "./changes/entry-record.ts";
import { dropCulprits, EntryRunner, tellsMembers } from "./entry-runner.ts";
import { mergeTables } from "./idempotency.ts";
import { mergeKnownMembers } from "./known-members.ts";
import { requireSynchronous } from "./outcomes.ts";
import type { Snapshot } from "./snapshot.ts";
import { pendingTimersOf, TimerChanges } from "./timer-changes.ts";
import { emptyTimerQueue, mergeTimers, setTimer, timerQueueOf } from "./timer-queue.ts";
import { guardedCopyOf, plainCopyOf } from "./transaction/copy.ts";
import { runIn } from "./transaction/determinism.ts";
import { SeededRandom } from "./transaction/seeded-random.ts";

export interface ReceivedPart {
  readonly snapshot: Snapshot;
  readonly members: readonly number[];
  /** What must be added to the part's monotonic times. */
  readonly shiftMs: number;
}

export function emptySnapshot(nowMs: number): Snapshot {
  const state = guardedCopyOf({});
  return { state, version: FIRST_VERSION, nowMs, callers: new Set(), timers: emptyTimerQueue() };
}

/**
 * Returns a new initial snapshot.
 *
 * @throws any error from `initial`; TypeError if the state cannot be replicated
 */
export function initialSnapshot(
  definition: ServiceDefinition,
  settings: ServiceSettings,
  nowMs: number,
): Snapshot {
  const snapshot = emptySnapshot(nowMs);
  const state = setUp(definition, snapshot, "initial", (context) =>
    definition.initial(settings, { now: nowMs, ...context }),
  );
  return { ...snapshot, version: firstVersionOf(definition), state: guardedCopyOf(state) };
}

/**
 * Builds the state with which a round starts, by upgrading and merging the round's parts. The `upgrades` and `merge`
 * work on copies without guards, so the parts' states are unchanged if such a function throws.
 */
export class StateBuilder {
  /** The errors of the calls of `callerLeft` that precede a merge. */
  readonly failedCallbacks: string[] = [];
  readonly #random: SeededRandom;

  constructor(
    readonly definition: ServiceDefinition,
    readonly task: Omit<Prepare, "type" | "parts">,
    readonly running: (activity: Activity | null) => void,
  ) {
    this.#random = new SeededRandom(`prepare ${task.seed}`);
  }

  upgraded(old: Snapshot): Snapshot {
    const { definition } = this;
    const { version, startMs, offsetMs = 0 } = this.task;
    const steps = upgradesOf(definition, old.version, version);
    if (steps.length === 0) return { ...old, version };
    const { state, timers } = plainCopyOf({ state: old.state, timers: old.timers });
    const snapshot = { ...old, state, timers, version, nowMs: Math.max(old.nowMs, startMs) };
    const world = { nowMs: snapshot.nowMs + offsetMs, random: this.#random };
    for (const [to, upgrade] of steps)
      snapshot.state = setUp(definitionAt(definition, to), snapshot, `upgrades.${to}`, (context) =>
        runIn(world, () => upgrade(snapshot.state, { now: world.nowMs, ...context })),
      );
    return { ...snapshot, state: guardedCopyOf(snapshot.state) };
  }

  /** All parts were received by state transfer, even this node's own part, so this method may change them. */
  merged(first: ReceivedPart, others: readonly ReceivedPart[]): Snapshot {
    const { members, ...merged } = this.#readyToMerge(first);
    const rest = others.map((part) => this.#readyToMerge(part));
    for (const { callers, timers, nowMs, knownMembers, replies } of rest) {
      if (tellsMembers(this.task.view))
        merged.knownMembers = mergeKnownMembers(merged.knownMembers, knownMembers);
      merged.nowMs = Math.max(merged.nowMs, nowMs);
      if (replies !== undefined) merged.replies = mergeTables(merged.replies, replies);
      for (const caller of callers) merged.callers.add(caller);
      mergeTimers(merged.timers, timers);
    }
    const otherStates = rest.map((part) => ({ state: part.state, members: part.members }));
    const { startMs, offsetMs = 0 } = this.task;
    const world = { nowMs: Math.max(merged.nowMs, startMs) + offsetMs, random: this.#random };
    const state = runIn(world, () =>
      definitionAt(this.definition, this.task.version).merge?.([
        { state: merged.state, members },
        ...otherStates,
      ]),
    );
    return { ...merged, state: guardedCopyOf(requireObject(state, "merge")) };
  }

  #readyToMerge(part: ReceivedPart): Snapshot & Pick<ReceivedPart, "members"> {
    dropCulprits(part.snapshot, this.task.culprits ?? [], new EntryRecord(part.snapshot));
    const snapshot = this.upgraded(shifted(part));
    // Remove absent callers first. Otherwise `merge` might keep an absent caller's data instead of a present caller's
    // data.
    const runner = new EntryRunner(
      this.definition,
      snapshot,
      this.task.view,
      this.running,
      this.task.offsetMs,
    );
    for (const mistake of runner.removeAbsentCallers(this.#random)) this.failedCallbacks.push(mistake);
    return { ...snapshot, state: plainCopyOf(snapshot.state), members: part.members };
  }
}

/** Returns the part's snapshot with its times moved, so that its timers keep their remaining times in the merged state. */
function shifted({ snapshot, shiftMs }: ReceivedPart): Snapshot {
  if (shiftMs === 0) return snapshot;
  const timers = timerQueueOf({ ...snapshot.timers, byKey: new Map() });
  for (const timer of snapshot.timers.byKey.values())
    setTimer(timers, timer.pauses ? timer : { ...timer, atMs: Math.max(0, timer.atMs + shiftMs) });
  return { ...snapshot, timers, nowMs: snapshot.nowMs + shiftMs };
}

/** Runs `initial` or an upgrade, adds its timers to the snapshot, and returns its state. */
function setUp(
  { commands, timerCommands }: ServiceDefinition,
  snapshot: Snapshot,
  name: string,
  work: (context: Omit<SetupContext, "now">) => unknown,
): object {
  const allCommands = { ...commands, ...timerCommands };
  const changes = new TimerChanges(snapshot, NO_CALLER, (command) => Object.hasOwn(allCommands, command));
  const state = requireObject(
    work({ timers: changes.timers, pendingTimers: () => pendingTimersOf(snapshot) }),
    name,
  );
  changes.apply(new EntryRecord(snapshot));
  return state;
}

function requireObject(state: unknown, source: string): object {
  if (typeof state === "object" && state !== null) return requireSynchronous(state);
  throw new TypeError(
    `${source} must return an object that commands can change, but returned ${typeof state}`,
  );
}
