import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { TypedEvent } from "../client/listeners.ts";
import type { ServiceSettings } from "../service-package.ts";

/** The version of the state that `initial` returns. */
export const FIRST_VERSION = 1;

/**
 * Stands for `membersChanged` among the operations of a release, so that it takes effect only when all nodes have it.
 * Because of the space, no command can have this name, and no client can call it.
 */
export const MEMBERS_CHANGED = "function membersChanged";

/**
 * Identifies one connection of a program to its node, and is never used again. All clients of one cluster object are one
 * caller; after a reconnect they are a new one. Keep it in the state, and compare it with `===`.
 */
export type Caller = string;

/**
 * The timers of a service. They are part of the replicated state, so they outlive the node that set them. `Name` is the
 * union of the names of its commands.
 */
export interface Timers<Name extends string = string> {
  /**
   * Runs a command once, when `delayMs` have passed, as if the present caller had called it. It replaces the timer
   * that has the same key. The command may be one of `timerCommands`.
   * @throws RangeError for an invalid delay, or a command that not all nodes have; TypeError for an invalid argument
   */
  set(key: string, delayMs: number, command: Name, argument?: unknown): void;
  /** Cancels a timer. Returns false if there is none with this key. */
  cancel(key: string): boolean;
}

/** The second argument of `initial` and of `upgrades`. */
export interface SetupContext<Name extends string = string> {
  /** The agreed time, in ms since 1970. */
  readonly now: number;
  /** The commands of these timers get a `caller` that is no program, and the `nodeId` 0. */
  readonly timers: Timers<Name>;
}

/** The third argument of a query. */
export interface QueryContext {
  /** The version at which the ring runs, and which the state has. During an upgrade it is still the old one. */
  readonly version: number;
}

/** The third argument of a command, of `callerLeft` and of `membersChanged`. It is the same on all nodes. */
export interface CommandContext<Event, Name extends string = string> extends QueryContext {
  readonly caller: Caller;
  /** The id of the caller's node. */
  readonly nodeId: number;
  /** The ids of the nodes of the ring that run the service, ascending. */
  readonly members: readonly number[];
  /**
   * The agreed time, in ms since 1970. It starts from the nodes' time of day and follows their monotonic clocks, so
   * it never goes back. At a membership change it catches up with the time of day of the majority.
   */
  readonly now: number;
  readonly timers: Timers<Name>;
  /** Sends an event to the subscribers on all nodes. */
  emit(event: Event): void;
}

/**
 * The second argument of `membersChanged`. A node that has restarted unnoticed is in both lists, so handle `left` first.
 * After a merge the lists cover what any part has missed, so they may repeat what another part was told.
 */
export interface MembersChange {
  /** The ids of the nodes that have become members, ascending. In a state's first call, these are all members. */
  readonly joined: readonly number[];
  /** The ids of the nodes that have stopped, restarted, withdrawn or been cut off, ascending. */
  readonly left: readonly number[];
}

/** The state of nodes that were separated from the others. */
export interface StatePart<State> {
  /** `merge` may change it, and use it in its result. */
  readonly state: State;
  /** The ids of the nodes that shared this state, ascending. */
  readonly members: readonly number[];
}

/** Commands by name. Each changes the state in place, and returns the result for its caller. */
export type Commands<State, Event, Name extends string = string> = Readonly<
  Record<string, (state: State, argument: never, context: CommandContext<Event, Name>) => unknown>
>;

/** Queries by name. Each returns a result, and must not change the state. */
export type Queries<State> = Readonly<
  Record<string, (state: State, argument: never, context: QueryContext) => unknown>
>;

/** The type of the argument of a command or query. It is undefined if the function takes none. */
export type ArgumentOf<Operation> = Operation extends (state: never, ...rest: infer Rest) => unknown
  ? Rest extends []
    ? undefined
    : [Rest[0]] extends [never]
      ? undefined
      : Rest[0]
  : never;

/** Validators by the name of a command or query. The output of each must fit the argument. */
export type Schemas<Operations> = {
  readonly [Name in keyof Operations]?: StandardSchemaV1<unknown, ArgumentOf<Operations[Name]>>;
};

/**
 * The argument of `defineService`. All its functions are synchronous. All but `initial` and the queries run on every
 * node, so they must depend on their arguments alone: not on a clock, random numbers, files or other variables.
 *
 * The state, arguments, results and events may hold what JSON can, and also `Map`, `Set`, `Date`, `RegExp`, `URL`,
 * `Buffer`, typed arrays, `bigint`, `undefined` and cycles, but no functions, getters, symbols or instances of other classes.
 */
export interface ServiceDefinition<
  State extends object = object,
  Event extends TypedEvent = TypedEvent,
  C = Commands<State, Event>,
  Q = Queries<State>,
  S = Schemas<C & Q>,
  Name extends string = string,
  TimerName extends string = string,
> {
  /** 1 to 64 characters from a-z, 0-9, `_` and `-`. */
  readonly name: string;
  /** From 18 to 62, and not that of another service of the cluster. */
  readonly id: number;
  /**
   * A positive integer; by default 1. Raise it whenever a command has another effect than before. The ring runs at the
   * lowest version of the cluster's nodes, which commands and queries get as `version`.
   */
  readonly version?: number;
  /** By version, the function that returns the state of that version for the state of the one before. */
  readonly upgrades?: Readonly<
    Record<
      number,
      (state: NoInfer<State>, context: SetupContext<NoInfer<Name | TimerName>>) => NoInfer<State>
    >
  >;
  /**
   * Whether the service has one history. It then serves only in a quorate ring that has the newest state, and answers
   * only when all members have the command. Otherwise every ring serves, and `merge` is required. Default: false.
   */
  readonly requireQuorum?: boolean;
  /**
   * What a service with `requireQuorum` does when acknowledged commands may have been lost, as after a power cut of all
   * nodes: `"continue"` with the newest state that is left or the initial one, or `"wait"` until an administrator accepts
   * the loss. Default: `"continue"`.
   */
  readonly onLoss?: "continue" | "wait";
  /** Declares the type of the events, as in `events: {} as Added | Removed`. Its value is not used. */
  readonly events?: Event;
  /**
   * Returns the first state, as version 1 has it; `upgrades` are applied to it. `settings` has the keys of the service's
   * section in corosync.conf.
   */
  initial(settings: ServiceSettings, context: SetupContext<NoInfer<Name | TimerName>>): State;
  /** They run on all nodes of the ring, in one order. An exception undoes nothing, so throw before any change. */
  readonly commands: C & Record<Name, unknown> & Commands<State, Event, NoInfer<Name | TimerName>>;
  /** Commands that only timers can run. The client has no methods for them, and the nodes refuse calls of them. */
  readonly timerCommands?: Record<TimerName, unknown> &
    Commands<NoInfer<State>, NoInfer<Event>, NoInfer<Name | TimerName>>;
  /**
   * They run on the caller's node, after the commands that the caller has called before. With `requireQuorum` they also
   * see every command that any node has answered before, as long as the caller's node stays in the ring.
   */
  readonly queries?: Q & Queries<State>;
  /** Standard Schema validators, such as those of zod, valibot or arktype. The client applies them before it sends. */
  readonly schemas?: S;
  /**
   * Returns one state for those of rings that meet. The part that was quorate last comes first; among equals, the one
   * with more nodes. A part that has run no command, timer, `callerLeft` or `membersChanged` since the split is left out,
   * unless `callerLeft` has removed its callers from another part. This function is not called if one part remains.
   */
  merge?(parts: readonly [StatePart<State>, ...StatePart<State>[]]): NoInfer<State>;
  /**
   * Runs when a caller of commands has gone: it has disconnected, its process or node has ended, or its node is no longer
   * in the ring. In the last case the caller may come back, and its subscriptions then get `synchronized`.
   */
  callerLeft?(state: State, caller: Caller, context: CommandContext<Event, NoInfer<Name | TimerName>>): void;
  /**
   * Runs when the service continues with other members than the state was last told of: after `merge`, and before the
   * timers that are due and any command. Its `caller` is no program, and its `nodeId` is 0. An exception is logged, and
   * the call is not repeated. If an upgrade adds this function, it first runs when all nodes are present and have it.
   */
  membersChanged?(
    state: State,
    change: MembersChange,
    context: CommandContext<NoInfer<Event>, NoInfer<Name | TimerName>>,
  ): void;
}

/**
 * The service is serving on this node again, after a membership change or `unavailable`. The state may have changed
 * without events, and `callerLeft` may have run for this program, so query the state and register again.
 */
export interface Synchronized {
  readonly type: "synchronized";
  /** The ids of the nodes of the ring that run the service, ascending. */
  readonly members: readonly number[];
}

/**
 * The service is not serving on this node, and other nodes may continue without this node. Stop any work that the service
 * has assigned to this program or node, until `synchronized`. A membership change causes this event only if this node
 * loses its quorum, has to wait, or has to fetch a state from other nodes.
 */
export interface Unavailable {
  readonly type: "unavailable";
  /** Why the service is not serving, as one or more sentences. A later change of the reason causes no event. */
  readonly reason: string;
}

/**
 * Acknowledged commands may be missing from the state with which the service continues. It comes before `synchronized`
 * or, if the subscriber was disconnected at the time, after `reconnected`.
 */
export interface StateLost {
  readonly type: "stateLost";
  /** What has happened, as in the log. */
  readonly reason: string;
}

/** What the ring's thread knows of a service. It holds none of the author's code. */
export interface ServiceOutline {
  readonly name: string;
  readonly id: number;
  readonly version: number;
  readonly requireQuorum: boolean;
  readonly waitsAfterLoss: boolean;
  readonly hasCallerLeft: boolean;
  /** The names of the commands, the timers' commands and the queries, and `MEMBERS_CHANGED` if it has that function. */
  readonly operations: readonly string[];
}

export function outlineOf(definition: ServiceDefinition): ServiceOutline {
  const { name, id, version = FIRST_VERSION, requireQuorum = false, commands, queries } = definition;
  const waitsAfterLoss = definition.onLoss === "wait";
  const operations = Object.keys({ ...commands, ...definition.timerCommands, ...queries });
  if (definition.membersChanged !== undefined) operations.push(MEMBERS_CHANGED);
  return {
    name,
    id,
    version,
    requireQuorum,
    waitsAfterLoss,
    hasCallerLeft: definition.callerLeft !== undefined,
    operations,
  };
}
