/**
 * The tasks that the ring's thread sends to a service's state machine, and their results. Both are JSON values, because
 * the state machine usually runs in another process.
 */

import type { ConsumerStatus } from "@corosync/engine";
import type { Caller } from "../definition/definition.ts";
import type { Entry, RoundView } from "./entry.ts";
import type { Culprit, Piece } from "./messages.ts";
import type { Reply } from "./requests.ts";

/** The output of an entry or a query. Empty fields are omitted, because most fields are usually empty. */
export interface Effects {
  reply?: Reply;
  /** The hash of an entry's net changes, events and result. It is the same on all members that behave alike. */
  hash?: number;
  /** What the entry has changed, as JSON for the journal. */
  changes?: string;
  /** The uncompressed length of `changes`, if they are compressed. */
  recordCharacters?: number;
  /** A short description of a command's result or error, for the journal. */
  outcome?: string;
  /** For each command that timers have run, the hash of those runs. The first timer's command comes first. */
  timerHashes?: TimerHashes;
  /** The events that the entry emitted, serialized. */
  events?: string[];
  /**
   * Set if the entry has changed the consumers or their events. `progress` means only acknowledgements, which concern no
   * subscriber. A `start` entry sets it if there are consumers.
   */
  consumerChange?: "news" | "progress";
  /** The reason why an emitted event cannot be sent, if there was such an event. */
  lostEvent?: string;
  /** Log messages for bugs such as a TypeError, and for all exceptions of timers and callbacks. */
  mistakes?: string[];
  /** The first of `mistakes` of which no caller is told. */
  failedCallback?: string;
  /** The monotonic time at which the state's timers need the next entry. */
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
  /** The callers that are registered in the state, or that have a consumer. Set only in the result of a `start` entry. */
  callers?: Caller[];
  /**
   * The commands that pending timers need, but that not all nodes have. Set in the result of a `start` entry, and when
   * the last such timer is gone.
   */
  missingCommands?: string[];
}

export type TimerHashes = readonly (readonly [command: string, hash: number])[];

/** The result of a schema. It has `text`, `isPending`, `isKeyKnown`, or the `reply` for an invalid argument. */
export interface Verdict extends Pick<Effects, "reply" | "mistakes"> {
  /** The text of the call, with the schema's output as its argument. */
  readonly text?: string;
  /** True while an asynchronous schema is running. */
  readonly isPending?: true;
  /** True if the schema has not run, because the state has the reply for the call's idempotency key. */
  readonly isKeyKnown?: true;
  /** If the call has an idempotency key, the digest of its argument before the schema. */
  readonly argumentDigest?: number;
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
   * node's current state. A merge adds `shiftMs` to the part's monotonic times.
   */
  readonly parts: readonly {
    readonly source: number | null;
    readonly members: readonly number[];
    readonly shiftMs?: number;
  }[];
  readonly version: number;
  readonly view: RoundView;
  /** The monotonic time at which the round starts. */
  readonly startMs: number;
  /** The agreed time minus the monotonic time, until a `tick` changes it. Defaults to 0. */
  readonly offsetMs?: number;
  /** The seed for the random values of `upgrades` and `merge`. */
  readonly seed: string;
  /** The culprits that the round drops. A merge must not run their `callerLeft` either. */
  readonly culprits?: readonly Culprit[];
  /** Set if the state will not be accepted, and so needs no checksum. */
  readonly isTrial?: true;
  /** Set if the only part is this node's journal. The result then has the journal's `checksums`. */
  readonly isFromDisk?: true;
}

/**
 * Returns the next line of a capture, which is the state as it was at the capture's first task. Other tasks may run
 * between the tasks of a capture. The capture ends with its last line, with `release`, and when the state is replaced.
 */
export interface Write {
  readonly type: "write";
  readonly id: number;
  /** Set in the capture's first task. */
  readonly begins?: {
    /** Serializes a new initial state instead, created at this agreed time. */
    readonly initialAtMs?: number;
    /** The version at which that initial state will run. */
    readonly version?: number;
    /** Serializes only this part of the author's state. */
    readonly path?: readonly string[];
    /** True if the lines begin a journal, to which all later entries are appended. */
    readonly isForJournal?: boolean;
    readonly sliceCharacters?: number;
  };
}

/** The `source` of the state that follows `unload`. Unlike the parts of a merge, it lasts across rounds. */
export const INCOMING = -1;

export type Task =
  | Entry
  | { readonly type: "query"; readonly text: string }
  /** Runs the schema of a call. `id` is unique within the round, and `key` is the call's idempotency key. */
  | {
      readonly type: "validate";
      readonly id: number;
      readonly text: string;
      readonly key?: string | undefined;
      readonly sequence?: number | undefined;
    }
  /** Returns the result of an asynchronous schema. If `isLast` is true, the node will not ask again. */
  | { readonly type: "verdict"; readonly id: number; readonly isLast: boolean }
  /** Measures the next portion of the state, or begins a new measurement. */
  | { readonly type: "measure" }
  /** Returns the status of the consumers. */
  | { readonly type: "consumers" }
  /** Does nothing. Its result shows that the earlier tasks are done. */
  | { readonly type: "ping" }
  /**
   * Discards what is left from an earlier round: the parts of a merge, the prepared state, the results of schemas, and
   * the capture that measures the size.
   */
  | { readonly type: "reset" }
  | Write
  | { readonly type: "release"; readonly id: number }
  /**
   * Discards the state, so that the heap has room for the source `INCOMING`, which begins anew. If `isBase` is true,
   * that source continues the discarded state instead, and its pieces hold only batches.
   */
  | { readonly type: "unload"; readonly isBase: boolean }
  | { readonly type: "read"; readonly source: number; readonly piece: Piece }
  | Prepare
  /** Replaces the current state with the state that the `prepare` task has built. */
  | { readonly type: "accept" };

export interface SizeStep {
  /** The size of the part of the state that has been visited so far. */
  readonly bytes: number;
  readonly isLast: boolean;
}

export interface Failure {
  readonly failure: string;
}

interface Results
  extends Record<Entry["type"] | "query", Effects>,
    Record<"validate" | "verdict", Verdict>,
    Record<"ping" | "reset" | "release" | "unload" | "read" | "accept", null> {
  consumers: readonly ConsumerStatus[];
  measure: SizeStep | Failure;
  write: { readonly line: string; readonly isLast: boolean } | Failure;
  /**
   * The result of a `prepare` task. If `upgradeFailure` is set, the prepared state is the state before the upgrade.
   * `withStack` describes the error with its stack, and is only for the log: in the service's status, a stack would
   * crowd out the advice. `isChanged` is true if the service's code has produced the state, so that no journal holds
   * it. `checksums` then has one checksum, which covers the whole state.
   */
  prepare: ({ readonly upgradeFailure: string | null; readonly isChanged: boolean } | Failure) & {
    readonly checksums?: string;
    /** The uncompressed length of the change records that have been read, if there were any. */
    readonly recordCharacters?: number;
    readonly withStack?: string;
    /** The errors of the calls of `callerLeft` that have preceded a merge. */
    readonly failedCallbacks?: readonly string[];
  };
}

export type TaskResult<T extends Task = Task> = Results[T["type"]];
