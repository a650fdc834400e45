/**
 * The tasks that the ring's thread sends to a service's state machine, and their results. Both are JSON values, because
 * the state machine usually runs in another process.
 */
import type { ServiceHost } from "@corosync/engine";
import type { Caller } from "../definition/definition.ts";
import type { DigestStep } from "../machine/state-digest.ts";
import type { SizeStep } from "../machine/state-size.ts";
import type { Member } from "../protocol/caller.ts";
import type { Culprit, Piece } from "../protocol/messages.ts";
import type { Reply, RequestOptions } from "../protocol/requests.ts";

export const DEFAULT_COMMAND_TIMEOUT_MS = 10_000;

/** The facts about a round that the state machine needs in order to run the service's code. */
export interface RoundView {
  readonly epochId: string;
  readonly members: readonly Member[];
  /** The names of the operations that all nodes have. Only these operations may run; see `ServiceOutline`. */
  readonly operations: readonly string[];
}

/**
 * A task that may change the state. All members of a round apply the same entries in the same order. `nowMs` is the
 * agreed time that the entry proposes. The entry's random values derive from `seed`, which only the entries of format 4
 * lack.
 */
export type Entry = { readonly nowMs: number; readonly seed?: string } & (
  | { readonly type: "start"; readonly view: RoundView; readonly culprits: readonly Culprit[] }
  | CommandEntry
  | { readonly type: "callerLeft"; readonly caller: Caller }
  | { readonly type: "tick" }
);

export interface CommandEntry extends Omit<RequestOptions, "local"> {
  readonly type: "command";
  readonly text: string;
  readonly caller: Caller;
  readonly needsReply: boolean;
}

/** The output of an entry or a query. Empty fields are omitted, because most fields are usually empty. */
export interface Effects {
  reply?: Reply;
  /** The events that the entry emitted, serialized. */
  events?: string[];
  /** The reason why an emitted event cannot be sent, if there was such an event. */
  lostEvent?: string;
  /** Log messages for bugs such as a TypeError, and for all exceptions of timers and callbacks. */
  mistakes?: string[];
  /** The first of `mistakes` of which no caller is told. */
  failedCallback?: string;
  /** The agreed time at which the state's earliest timer is due. */
  nextTimerMs?: number;
  /** The number of timers in the state after an entry. */
  pendingTimers?: number;
  /** Set if a timer or `callerLeft` has run, and so may have changed the state. */
  hasRunCallback?: true;
  /**
   * Set if `membersChanged` has run. This flag is separate from `hasRunCallback`, because that function does not always
   * count as a command; see history.ts.
   */
  hasRunMembersChanged?: true;
  /** The callers that are registered in the state. Set only in the result of a `start` entry. */
  callers?: Caller[];
  /**
   * The commands that pending timers need, but that not all nodes have. Set in the result of a `start` entry, and when
   * the last such timer is gone.
   */
  missingCommands?: string[];
}

/** The result of a schema. It has `text`, `isPending`, `isKeyKnown`, or the `reply` for an invalid argument. */
export interface Verdict extends Pick<Effects, "reply" | "mistakes"> {
  /** The text of the call, with the schema's output as its argument. */
  readonly text?: string;
  /** True while an asynchronous schema is running. */
  readonly isPending?: true;
  /** True if the schema has not run, because the state has the reply for the call's idempotency key. */
  readonly isKeyKnown?: true;
}

/** Describes a call of one of the service's functions. */
export type Activity =
  | Culprit
  | { readonly type: "command"; readonly name: string }
  | { readonly type: "query"; readonly name: string };

/** The function that was running when a state machine failed. */
export interface Suspect {
  readonly activity: Activity;
  /** True if the function exceeded `command_timeout`. False if the process died, which may have had another cause. */
  readonly hasHung: boolean;
}

/**
 * The task that builds a round's state from its parts, by upgrading and merging them. The current state is not replaced
 * until the `accept` task.
 */
export interface Prepare {
  readonly type: "prepare";
  /**
   * The parts to build the state from. `source` is the number that the part's `read` tasks carried, or null for this
   * node's current state.
   */
  readonly parts: readonly { readonly source: number | null; readonly members: readonly number[] }[];
  readonly version: number;
  readonly view: RoundView;
  /** The agreed time at which the round starts. The `upgrades` functions see it as `now`. */
  readonly startMs: number;
  /** The seed for the random values of `upgrades` and `merge`. */
  readonly seed: string;
  /** The culprits that the round drops. A merge must not run their `callerLeft` either. */
  readonly culprits?: readonly Culprit[];
  /** Set if only the result is needed. The parts and the prepared state are then discarded. */
  readonly isTrial?: true;
}

export type Task =
  | Entry
  | { readonly type: "query"; readonly text: string }
  /** Runs the schema of a call. `id` is unique within the round, and `key` is the call's idempotency key. */
  | {
      readonly type: "validate";
      readonly id: number;
      readonly text: string;
      readonly key?: string | undefined;
    }
  /** Returns the result of an asynchronous schema. If `isLast` is true, the node will not ask again. */
  | { readonly type: "verdict"; readonly id: number; readonly isLast: boolean }
  /** Hashes the next portion of the state for the comparison between members, or begins a new walk over the state. */
  | { readonly type: "digest" }
  /** Measures the next portion of the state, or begins a new measurement. */
  | { readonly type: "measure" }
  /** Does nothing. Its result shows that the earlier tasks are done. */
  | { readonly type: "ping" }
  /**
   * Discards what is left from an earlier round: an unfinished state transfer, the prepared state, the results of
   * schemas, and the walks that compute digests and the size.
   */
  | { readonly type: "reset" }
  /**
   * Returns the next line of this node's serialized state, or null at the end. Any other task abandons the
   * serialization. If `initialAtMs` is set, serializes a new initial state instead, created at that agreed time. If
   * `path` is set, serializes only that part of the author's state.
   */
  | { readonly type: "write"; readonly initialAtMs?: number; readonly path?: readonly string[] }
  | { readonly type: "read"; readonly source: number; readonly piece: Piece }
  | Prepare
  /** Replaces the current state with the state that the `prepare` task has built. */
  | { readonly type: "accept" };

export interface Failure {
  readonly failure: string;
}

interface Results
  extends Record<Entry["type"] | "query", Effects>,
    Record<"validate" | "verdict", Verdict>,
    Record<"ping" | "reset" | "read" | "accept", null> {
  digest: DigestStep | Failure;
  measure: SizeStep | Failure;
  write: { readonly line: string | null } | Failure;
  /**
   * The result of a `prepare` task. If `upgradeFailure` is set, the prepared state is the state before the upgrade.
   * `withStack` describes the error with its stack, and is only for the log: in the service's status, a stack would
   * crowd out the advice. `isChanged` is true if `merge` or an upgrade function has produced the state.
   */
  prepare: ({ readonly upgradeFailure: string | null; readonly isChanged: boolean } | Failure) & {
    readonly withStack?: string;
    /** The errors of the calls of `callerLeft` that have preceded a merge. */
    readonly failedCallbacks?: readonly string[];
  };
}

export type TaskResult<T extends Task = Task> = Results[T["type"]];

/**
 * Runs a service's state machine, in a child process or in this thread. A runner reports one result for each task, in
 * order, and never synchronously within `run`.
 */
export interface Runner {
  readonly commandTimeoutMs: number;
  start(listener: RunnerListener, host: ServiceHost): void;
  /**
   * Queues a task for the state machine.
   *
   * @param canWait true if nobody is waiting for the result. The runner may then delay the task briefly, at most until
   *   a task arrives that cannot wait.
   */
  run(task: Task, canWait?: boolean): void;
  /** Discards the state machine, and calls the listener's `failed`. */
  fail(reason: string): void;
  /**
   * Starts a new state machine, without the old state, after the listener's `failed` was called. The runner then calls
   * either `restarted` or `failed`.
   */
  restart(): void;
  stop(): void;
}

export interface RunnerListener {
  /** Called with the results of the oldest tasks, in order. */
  completed(results: readonly TaskResult[]): void;
  /**
   * Called when the service's code has thrown outside a task, for example in a promise that nobody awaits. The state
   * machine keeps running.
   */
  uncaught(text: string): void;
  /** Called repeatedly while the result of a task is overdue, until the result arrives or the state machine fails. */
  stalled(): void;
  /**
   * Called when the state machine has failed. Its state is lost, and the pending tasks get no results. `reason` is a
   * sentence that describes the failure. `suspect` is set if the state machine was applying an entry.
   */
  failed(reason: string, suspect?: Suspect): void;
  restarted(): void;
}

export interface Machine {
  run(task: Task): TaskResult;
}

/**
 * Runs the state machine in the ring's thread, without a child process. It is used where a service is given as an
 * object rather than as a module, as in tests and the simulator.
 */
export class InlineRunner implements Runner {
  readonly commandTimeoutMs = DEFAULT_COMMAND_TIMEOUT_MS;
  readonly #tasks: Task[] = [];
  /** The state machine, or null between `fail` and `restart`. */
  #machine: Machine | null;
  /** The listener and the host that were passed to `start`. Null before `start` and after `stop`. */
  #node: { readonly listener: RunnerListener; readonly host: ServiceHost } | null = null;

  /** @param delayMs returns how long the next batch of tasks waits before it runs. Defaults to no delay. */
  constructor(
    readonly createMachine: () => Machine,
    readonly delayMs: () => number = () => 0,
  ) {
    this.#machine = createMachine();
  }

  start(listener: RunnerListener, host: ServiceHost): void {
    this.#node = { listener, host };
  }

  run(task: Task): void {
    const machine = this.#machine;
    if (machine === null || this.#node === null) return;
    const { listener, host } = this.#node;
    this.#tasks.push(task);
    if (this.#tasks.length > 1) return;
    host.setTimer(this.delayMs(), () => {
      if (machine !== this.#machine) return;
      const results: TaskResult[] = [];
      for (const each of this.#tasks.splice(0))
        if (machine === this.#machine) results.push(machine.run(each));
      if (machine === this.#machine) listener.completed(results);
    });
  }

  /** A test may also call this method, even during a task, to simulate that the service's process has hung or died. */
  fail(reason: string, suspect?: Suspect): void {
    if (this.#machine === null) return;
    this.#machine = null;
    this.#tasks.length = 0;
    this.#node?.listener.failed(reason, suspect);
  }

  restart(): void {
    this.#machine = this.createMachine();
    this.#node?.listener.restarted();
  }

  stop(): void {
    this.#node = null;
    this.#tasks.length = 0;
  }
}
