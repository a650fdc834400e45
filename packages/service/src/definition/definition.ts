import type { ServiceSettings } from "@corosync/engine";
import type { TypedEvent } from "@corosync/engine/internal";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { NewShapes, Upgrades } from "./upgrade-types.ts";

/**
 * The name under which `membersChanged` is listed among the operations of a release, so that the function takes effect
 * only when all nodes have it. The name contains a space, so no command can have this name and no client can call it.
 */
export const MEMBERS_CHANGED = "function membersChanged";

/** The types of the events that the library itself delivers to subscribers. A service cannot emit these. */
export const RESERVED_EVENT_TYPES = [
  "synchronized",
  "unavailable",
  "stateLost",
  "disconnected",
  "reconnected",
  "error",
] as const;

/**
 * `Event`, unless its `Type` is reserved for the library. The result is then a message, which the compiler shows when
 * it refuses the event.
 */
export type Unreserved<Event, Type> = [Extract<Type, (typeof RESERVED_EVENT_TYPES)[number]>] extends [never]
  ? Event
  : `The event type '${Extract<Type, (typeof RESERVED_EVENT_TYPES)[number]>}' is reserved for the library` &
      TypedEvent;

/**
 * Identifies the connection through which a program calls a service. A caller id is never reused. All clients of one
 * cluster object are the same caller, and become a new caller after a reconnect. You can store a caller in the
 * service's state, and compare callers with `===`.
 */
export type Caller = string;

/** The options of `timers.set`. */
export interface TimerOptions {
  /**
   * If true, the timer does not count the time in which the service is not serving, except for up to 3 s of each
   * outage. Use it for a lease, whose holder cannot renew it during an outage. While such a timer is pending, the nodes
   * write at least one entry a second to their disks. Defaults to false.
   */
  readonly pauseDuringOutage?: boolean;
}

/** The last parameters of `timers.set`: the command's argument, and the options. */
export type TimerParameters<Timed, Command> = Command extends (
  string extends keyof Timed
    ? never
    : keyof Timed
)
  ? undefined extends ArgumentOf<Timed[Command]>
    ? [argument?: ArgumentOf<Timed[Command]>, options?: TimerOptions]
    : [argument: ArgumentOf<Timed[Command]>, options?: TimerOptions]
  : [argument?: unknown, options?: TimerOptions];

/**
 * Sets and cancels the timers of a service. Timers are part of the replicated state, so they still fire if the node
 * that set them fails. A function that throws changes no timer. `Name` is the union of the service's command names, and
 * `Timed` is the type of `timerCommands`.
 */
export interface Timers<Name extends string = string, Timed = unknown> {
  /**
   * Schedules `command` to run once after `delayMs` milliseconds, as if the current caller had called it with
   * `argument`. Replaces any timer that has the same `key`. The command may be one of `commands` or of `timerCommands`.
   * The command gets that caller even if the caller has left, and no schema validates its argument.
   * The compiler checks the argument of a timer command if the definition lists `timerCommands` before `commands`.
   * If a later release lacks the command, the timer waits until all nodes have it, and the service reports a problem.
   *
   * @throws RangeError for an invalid delay, or for a command that not all nodes have; TypeError for an invalid key or
   *   argument
   */
  set<Command extends Name>(
    key: string,
    delayMs: number,
    command: Command,
    ...rest: TimerParameters<Timed, Command>
  ): void;
  /** Cancels the timer with this key. Returns false if there is no such timer. */
  cancel(key: string): boolean;
}

/** The context that is passed as the second argument to a service's `initial` function and to its `upgrades`. */
export interface SetupContext<Name extends string = string> {
  /**
   * The current time as the nodes have agreed on it, in milliseconds since 1970. In `initial`, `Date.now()` is the
   * node's own clock instead.
   */
  readonly now: number;
  /**
   * Sets timers in the new state. These timers have no real caller, so their commands get a placeholder `caller` and
   * the `nodeId` 0.
   */
  readonly timers: Timers<Name>;
  /**
   * Returns the state's timers, in the order of their keys. A timer keeps its argument across an upgrade, so an upgrade
   * that changes a command's argument must set that command's timers again.
   */
  pendingTimers(): PendingTimer[];
}

/** A timer that has been set, and has not run yet. */
export interface PendingTimer extends Required<TimerOptions> {
  readonly key: string;
  readonly remainingMs: number;
  readonly command: string;
  readonly argument: unknown;
  readonly caller: Caller;
}

/** The context that is passed as the third argument to a query. */
export interface QueryContext {
  /**
   * The version at which the service is running, which is also the version of the state. During a rolling upgrade this
   * is still the old version, even on upgraded nodes.
   */
  readonly version: number;
}

/**
 * The context that is passed as the third argument to a command, `callerLeft` and `membersChanged`. Its values are the
 * same on all nodes.
 */
export interface CommandContext<Event, Name extends string = string, Timed = unknown> extends QueryContext {
  readonly caller: Caller;
  /** The id of the node to which the caller is connected. */
  readonly nodeId: number;
  /** The ids of the nodes that are currently running the service together, in ascending order. */
  readonly members: readonly number[];
  /**
   * The current time as the nodes have agreed on it, in milliseconds since 1970. `Date.now()` returns the same
   * value. This time starts from the nodes' time of day and advances with their monotonic clocks, so it never goes
   * backwards. At a membership change it catches up with the time of day of the majority of the nodes.
   */
  readonly now: number;
  readonly timers: Timers<Name, Timed>;
  /**
   * Sends an event to the subscribers on all nodes, unless the running function later throws.
   *
   * @throws TypeError if the event's type is reserved for the library
   */
  emit<Type extends string>(event: Unreserved<Event & { readonly type?: Type }, Type>): void;
}

/**
 * The nodes that have joined and left a service, as passed to `membersChanged`. A node that has restarted since the
 * previous call is in both lists, so handle `left` first. After a merge of partitions, the lists include every change
 * that any partition has missed, so they may repeat a change that one partition has already seen.
 */
export interface MembersChange {
  /**
   * The ids of the nodes that have become members, in ascending order. The first call on a state lists all members
   * here.
   */
  readonly joined: readonly number[];
  /**
   * The ids of the nodes that are no longer members, in ascending order. Such a node has stopped, restarted, been cut
   * off, or withdrawn from the service after a failure.
   */
  readonly left: readonly number[];
}

/** The state of one partition of the cluster, as passed to `merge` when partitions reconnect. */
export interface StatePart<State> {
  /** The partition's state. `merge` may modify this object, and use it in its result. */
  readonly state: State;
  /** The ids of the nodes that shared this state, in ascending order. */
  readonly members: readonly number[];
}

/** The commands of a service, by name. Each command changes the state in place, and returns a result to its caller. */
export type Commands<State, Event, Name extends string = string, Timed = unknown> = Readonly<
  Record<string, (state: State, argument: never, context: CommandContext<Event, Name, Timed>) => unknown>
>;

/** The queries of a service, by name. Each query returns a result, and fails if it writes to the state. */
export type Queries<State> = Readonly<
  Record<string, (state: State, argument: never, context: QueryContext) => unknown>
>;

/** The type of the argument of a command or query, or `undefined` if the function takes no argument. */
export type ArgumentOf<Operation> = Operation extends (state: never, ...rest: infer Rest) => unknown
  ? Rest extends []
    ? undefined
    : [Rest[0]] extends [never]
      ? undefined
      : Rest[0]
  : never;

/**
 * Validators for the arguments of commands and queries, by operation name. The output type of each validator must match
 * the type of the operation's argument.
 */
export type Schemas<Operations> = {
  readonly [Name in keyof Operations]?: StandardSchemaV1<unknown, ArgumentOf<Operations[Name]>>;
};

/**
 * Describes a replicated service; the argument of `defineService`.
 *
 * All functions in the definition, except for the schemas, must be synchronous. Except for `initial`, the queries and
 * the schemas, they run on every node and must have the same effect everywhere. In such a function, `Date` and
 * `Temporal.Now` give the agreed time, and `Math.random` and the random functions of `crypto` give the same values on
 * all nodes. `setTimeout`, `fetch` and similar functions throw. The function should not depend on module-level
 * variables that change, files or the environment. The nodes compare its effects, and a node on which they differ takes
 * the state of the others.
 *
 * The state, arguments, results and events may contain JSON values, and also `Map`, `Set`, `Date`, `RegExp`, `URL`,
 * `Buffer`, typed arrays, the values of `Temporal`, `bigint`, `undefined` and cyclic references. They must not contain
 * functions, getters, symbols or instances of other classes. A new value that a command stores is copied when the
 * command returns.
 *
 * @typeParam State the type that `initial` returns
 * @typeParam Results the types that the upgrades return, by version
 * @typeParam First the same as `State`, but inferred separately for the upgrades. The compiler settles a type
 *   parameter at its first use, so an upgrade that precedes `initial` would otherwise leave `State` unknown.
 * @typeParam Upgraded the shapes that the upgrades add to `State`
 * @typeParam Timed the type of `timerCommands`, which the compiler knows only in the functions that follow them
 * @typeParam Conversion the type of `upgrades` if the definition has the option `previous`, and otherwise `never`
 */
export interface ServiceDefinition<
  State extends object = object,
  Event extends TypedEvent = TypedEvent,
  C = Commands<State, Event>,
  Q = Queries<State>,
  S = Schemas<C & Q>,
  Name extends string = string,
  TimerName extends string = string,
  Results = unknown,
  First = State,
  Upgraded = NewShapes<State, Results>,
  Timed = unknown,
  Conversion = never,
> {
  /** The name of the service: 1 to 64 characters from a-z, 0-9, `_` and `-`. */
  readonly name: string;
  /**
   * The number that identifies the service's messages on the ring. It must be from 18 to 62, and differ from the ids of
   * all other services in the cluster.
   */
  readonly id: number;
  /**
   * The version of the service's code, a positive integer. Defaults to 1. Raise it whenever you change the effect of a
   * command. The service runs at the lowest version among the cluster's nodes, and commands and queries get that
   * version as `context.version`.
   */
  readonly version?: number;
  /**
   * The service of the version before this one, which runs until the version changes. With this option, the functions
   * of this definition get only states of this version, `initial` returns such a state, and `upgrades` must have a
   * function for this version.
   *
   * When all nodes have run this version, set the option to null. Such a release never runs at an older version. It
   * converts an older state or backup with `upgrades`, which needs a function for each version after that state's.
   */
  readonly previous?: { readonly definition: ServiceDefinition } | null;
  /**
   * Functions that convert the state to a new version, keyed by that version. For example, `upgrades[2]` takes a state
   * of version 1 and returns a state of version 2.
   *
   * An upgrade may change the state's shape. Without `previous`, the other functions then get the union of all shapes, because they also
   * run on the old state during a rolling upgrade. List such an upgrade before them, or declare its parameter types.
   */
  readonly upgrades?: [Conversion] extends [never]
    ? Upgrades<NoInfer<First>, Results, SetupContext<NoInfer<Name | TimerName>>>
    : NoInfer<Conversion>;
  /**
   * If true, the service prefers consistency to availability. It serves only in a quorate partition that has the newest
   * state, and acknowledges a command only when a majority has the command on disk. If false, every partition
   * serves, and `merge` is required. Defaults to false.
   */
  readonly requireQuorum?: boolean;
  /**
   * What a service with `requireQuorum` does when acknowledged commands may have been lost, because the files of a majority
   * of the nodes are missing, damaged or restored from backups. Defaults to `"wait"`.
   *
   * - `"wait"`: do not serve until an administrator accepts the loss.
   * - `"continue"`: report the loss, and continue with the newest remaining state, or else with the initial state.
   */
  readonly onLoss?: "continue" | "wait";
  /**
   * For how long the service keeps the result of a command that has an idempotency key, at least, in milliseconds. The
   * minimum is 1000. Defaults to 10 minutes.
   */
  readonly keyLifetimeMs?: number;
  /**
   * The time zone of the service's process, such as `"Europe/Berlin"`. Defaults to `"UTC"`, whatever the hosts use. A
   * service that is given as an object has no process of its own, and runs in the time zone of its program.
   */
  readonly timeZone?: string;
  /**
   * Declares the type of the events that the service emits, as in `events: {} as Added | Removed`. Only the type is
   * used, not the value. The event types `synchronized`, `unavailable`, `stateLost`, `disconnected`, `reconnected` and
   * `error` are reserved for the library.
   */
  readonly events?: Event;
  /**
   * Returns the initial state. Without `previous`, that state has the form of version 1, and the `upgrades` are then
   * applied. `settings` holds the keys of the service's section in corosync.conf.
   */
  initial(settings: ServiceSettings, context: SetupContext<NoInfer<Name | TimerName>>): State;
  /**
   * The operations that change the state, by name. Each command runs on all nodes, in the same order. A command that
   * throws has no effect on the state, the timers or the events. Its caller gets a `ServiceError` with the error's
   * `message`, `code` and `data`.
   */
  readonly commands: C &
    Record<Name, unknown> &
    Commands<State | Upgraded, Event, NoInfer<Name | TimerName>, NoInfer<Timed>>;
  /**
   * Commands that only timers can run. The client has no methods for these commands, and the nodes reject attempts to
   * call them. If a timer's command throws, it has no effect, the timer does not fire again, and the service reports a
   * problem.
   */
  readonly timerCommands?: Timed &
    Record<TimerName, unknown> &
    Commands<NoInfer<State | Upgraded>, NoInfer<Event>, NoInfer<Name | TimerName>>;
  /**
   * The operations that read the state, by name. A query runs only on the caller's node, after the same caller's
   * earlier commands. With `requireQuorum`, a query also sees every command that any node acknowledged before the query
   * began, unless the call has the option `local`. A query that writes to the state fails, and changes nothing.
   */
  readonly queries?: Q & Queries<State | Upgraded>;
  /**
   * Validators for the arguments of commands and queries, by operation name. Any Standard Schema library works, such as
   * zod, valibot or arktype. The caller's node runs the validator, which may be asynchronous. The client's method takes
   * the validator's input, and the command or query gets its output.
   */
  readonly schemas?: S;
  /**
   * Combines the states of partitions that have reconnected, and returns the merged state. Required unless
   * `requireQuorum` is set.
   *
   * The partition that was quorate most recently comes first in `parts`. In a tie, the partition with more nodes comes
   * first. A partition is left out if it has run no command, timer, `callerLeft` or `membersChanged` since the split,
   * unless `callerLeft` has removed its callers from another partition's state. `merge` is not called if only one part
   * remains.
   */
  merge?(
    parts: readonly [StatePart<State | Upgraded>, ...StatePart<State | Upgraded>[]],
  ): NoInfer<State> | Upgraded;
  /**
   * Called when a caller that has run commands is gone: it has disconnected, its process or its node has ended, or its
   * node has left the ring. In the last case the caller may come back, and its subscriptions then get a `synchronized`
   * event.
   *
   * If this function throws, it has no effect, the call is not repeated, and the service reports a problem.
   */
  callerLeft?(
    state: State | Upgraded,
    caller: Caller,
    context: CommandContext<Event, NoInfer<Name | TimerName>, NoInfer<Timed>>,
  ): void;
  /**
   * Called when the nodes that run the service have changed since the last call. It runs after `merge`, and before any
   * due timer or command. The context has a placeholder `caller` and the `nodeId` 0.
   *
   * If this function throws, it has no effect, the call is not repeated, and the service reports a problem. If an
   * upgrade adds this function, it first runs when all nodes are present and have been upgraded.
   */
  membersChanged?(
    state: State | Upgraded,
    change: MembersChange,
    context: CommandContext<NoInfer<Event>, NoInfer<Name | TimerName>, NoInfer<Timed>>,
  ): void;
}

/**
 * The facts about a service's definition that the ring's thread needs. The outline is plain data, and contains none of
 * the service's code.
 */
export interface ServiceOutline {
  readonly name: string;
  readonly id: number;
  readonly version: number;
  /** The lowest version at which the code can run, unless that is 1. */
  readonly oldestVersion?: number;
  readonly requireQuorum: boolean;
  readonly waitsAfterLoss: boolean;
  readonly hasCallerLeft: boolean;
  readonly timeZone?: string;
  readonly keyLifetimeMs?: number;
  /**
   * The names of the service's commands, timer commands and queries, and `MEMBERS_CHANGED` if the service defines
   * `membersChanged`.
   */
  readonly operations: readonly string[];
  /** The names of the commands that clients can call. */
  readonly commands: readonly string[];
  readonly queries: readonly string[];
  /** The names of the commands and queries that have a schema. */
  readonly validated: readonly string[];
}
