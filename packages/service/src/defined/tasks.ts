/** What the ring's thread asks of the state machine. Tasks and results are JSON, because they cross to another process. */
import type { ServiceHost } from "../engine.ts";
import type { Member } from "./caller.ts";
import type { Caller } from "./definition.ts";
import type { Piece } from "./messages.ts";
import type { Reply } from "./protocol.ts";
import type { DigestStep } from "./state-digest.ts";

export const DEFAULT_COMMAND_TIMEOUT_MS = 10_000;

/** What the author's code can see of a round. */
export interface RoundView {
  readonly epochId: string;
  readonly members: readonly Member[];
  /** The operations that all nodes have; see `ServiceOutline`. */
  readonly operations: readonly string[];
}

/** A change of the state. All members of a round apply the same entries in the same order. */
export type Entry = { readonly nowMs: number } & (
  | { readonly type: "start"; readonly view: RoundView }
  | { readonly type: "command"; readonly text: string; readonly caller: Caller; readonly needsReply: boolean }
  | { readonly type: "callerLeft"; readonly caller: Caller }
  | { readonly type: "tick" }
);

/** What an entry or query has to tell. Fields are absent when they would be empty, because most are. */
export interface Effects {
  reply?: Reply;
  /** Serialized events. */
  events?: string[];
  /** Why an event could not be serialized. */
  lostEvent?: string;
  /** Exceptions that have no caller to go to, as sentences. */
  mistakes?: string[];
  /** When the first timer is due, in the agreed time. */
  nextTimerMs?: number;
  /** Set if a timer or `callerLeft` has run, and so may have changed the state. */
  hasRunCallback?: true;
  /** The same for `membersChanged`, which does not always count as a command; see history.ts. */
  hasRunMembersChanged?: true;
  /** After `start`: the callers that the state knows. */
  callers?: Caller[];
  /** A sentence about a function of this entry that was interrupted. Other nodes may have got further with it, or less far. */
  interrupted?: string;
}

/** Makes one state of the parts, without replacing the present state. */
export interface Prepare {
  readonly type: "prepare";
  /** `source` is that of the `read` tasks of the part, or null for this node's own state. */
  readonly parts: readonly { readonly source: number | null; readonly members: readonly number[] }[];
  readonly version: number;
  readonly view: RoundView;
  /** The agreed time at which the round starts, which `upgrades` see. */
  readonly startMs: number;
}

export type Task =
  | Entry
  | { readonly type: "query"; readonly text: string }
  /** Takes the next step of a walk over the state, or the first step of a new walk. */
  | { readonly type: "digest" }
  /** Does nothing. Its result shows that the earlier tasks are done. */
  | { readonly type: "ping" }
  /** Forgets the pieces, the prepared state and the walk of an earlier round. */
  | { readonly type: "reset" }
  /** Returns the next piece of this node's state, or of an initial state that is made at the given agreed time. */
  | { readonly type: "write"; readonly initialAtMs?: number }
  | { readonly type: "read"; readonly source: number; readonly piece: Piece }
  | Prepare
  /** Replaces the state with the prepared one. */
  | { readonly type: "accept" };

export interface Failure {
  readonly failure: string;
}

interface Results
  extends Record<Entry["type"] | "query", Effects>,
    Record<"ping" | "reset" | "read" | "accept", null> {
  digest: DigestStep | Failure;
  write: Piece | Failure;
  /**
   * After a failed upgrade, the prepared state is the old one. `withStack` describes the error for the log; in the
   * status, a stack would displace the advice.
   */
  prepare: ({ readonly upgradeFailure: string | null } | Failure) & { readonly withStack?: string };
}

export type TaskResult<T extends Task = Task> = Results[T["type"]];

/** Runs the state machine. It reports one result for each task, in order, and never within `run`. */
export interface Runner {
  readonly commandTimeoutMs: number;
  start(listener: RunnerListener, host: ServiceHost): void;
  /** @param canWait whether nobody waits for the result, so that the task may be delayed until one that cannot wait */
  run(task: Task, canWait?: boolean): void;
  /** After `failed`, starts a new state machine without a state. It ends in `restarted`, or in `failed` again. */
  restart(): void;
  stop(): void;
}

export interface RunnerListener {
  completed(result: TaskResult): void;
  /** The author's code has thrown outside a task, as an unawaited promise does. The state machine goes on. */
  uncaught(text: string): void;
  /** A result is overdue. It is called again and again, until the result comes or the state machine has failed. */
  stalled(): void;
  /** The state is gone, and the pending tasks get no results. `reason` is a sentence. */
  failed(reason: string): void;
  restarted(): void;
}

export interface Machine {
  run(task: Task): TaskResult;
}

/** Runs the state machine in the ring's thread. It is for tests and the simulator, where a service is not a module. */
export class InlineRunner implements Runner {
  readonly commandTimeoutMs = DEFAULT_COMMAND_TIMEOUT_MS;
  readonly #tasks: Task[] = [];
  /** Null between `fail` and `restart`. */
  #machine: Machine | null;
  /** Null before `start` and after `stop`. */
  #node: { readonly listener: RunnerListener; readonly host: ServiceHost } | null = null;

  /** @param delayMs returns how long the next tasks wait */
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
      for (const each of this.#tasks.splice(0)) listener.completed(machine.run(each));
    });
  }

  /** Loses the state machine, as when the process of a service is killed. */
  fail(reason: string): void {
    if (this.#machine === null) return;
    this.#machine = null;
    this.#tasks.length = 0;
    this.#node?.listener.failed(reason);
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
