import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { TypedEvent } from "../client/listeners.ts";
import type { ServiceSettings } from "../service-package.ts";

/** What the functions that change the state get beside it. It is the same on all nodes. */
export interface ChangeContext<Event> {
  /** The ids of the nodes of the ring that run the service, ascending. */
  readonly members: readonly number[];
  /** Sends an event to the subscribers on all these nodes. */
  emit(event: Event): void;
}

/** The third argument of a command. */
export interface CommandContext<Event> extends ChangeContext<Event> {
  /** The id of the node on which the command was called. */
  readonly nodeId: number;
}

/** The state of nodes that were separated from the others. */
export interface StatePart<State> {
  /** `merge` may change it, and use it in its result. */
  readonly state: State;
  /** The ids of the nodes that shared this state, ascending. */
  readonly members: readonly number[];
  /** The `version` of the service that wrote the state, or 0 if it had none. */
  readonly version: number;
}

/** Commands by name. Each changes the state in place, and returns the result for its caller. */
export type Commands<State, Event> = Readonly<
  Record<string, (state: State, argument: never, context: CommandContext<Event>) => unknown>
>;

/** Queries by name. Each returns a result, and must not change the state. */
export type Queries<State> = Readonly<Record<string, (state: State, argument: never) => unknown>>;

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
 * The argument of `defineService`. All its functions are synchronous. `commands`, `merge` and `nodesLeft` run on every
 * node, so they must depend on their arguments alone: not on a clock, random numbers, files or other variables.
 *
 * The state, arguments, results and events may hold what JSON can, and also `Map`, `Set`, `Date`, `RegExp`, `URL`,
 * `Buffer`, typed arrays, `bigint`, `undefined` and cycles, but no functions and no instances of other classes.
 */
export interface ServiceDefinition<
  State extends object = object,
  Event extends TypedEvent = TypedEvent,
  C = Commands<State, Event>,
  Q = Queries<State>,
  S = Schemas<C & Q>,
> {
  /** 1 to 64 characters from a-z, 0-9, `_` and `-`. */
  readonly name: string;
  /** From 18 to 62, and not that of another service of the cluster. */
  readonly id: number;
  /**
   * A positive integer. While the nodes of a ring have different versions, all of them refuse commands. Without it,
   * any difference in the text of the module, or of `commands`, `merge` and `nodesLeft`, counts as a different version.
   */
  readonly version?: number;
  /** Whether a node that is not quorate refuses commands, with CS_ERR_TRY_AGAIN. Default: false. */
  readonly requireQuorum?: boolean;
  /** Declares the type of the events, as in `events: {} as Added | Removed`. Its value is not used. */
  readonly events?: Event;
  /** Returns the first state. `settings` has the keys of the service's section in corosync.conf. */
  initial(settings: ServiceSettings): State;
  /** They run on all nodes of the ring, in one order. If one throws, what it has changed by then stays changed. */
  readonly commands: C & Commands<State, Event>;
  /** They run on the caller's node, after the commands that the caller has called before. */
  readonly queries?: Q & Queries<State>;
  /** Standard Schema validators, such as those of zod, valibot or arktype. The client applies them before it sends. */
  readonly schemas?: S;
  /**
   * Returns one state for those of rings that meet. The part that was quorate last comes first; among equals, the one
   * with more nodes. A node that has just started and run no command has no part. It is also called with a single
   * part when that has another `version`.
   */
  merge(parts: readonly [StatePart<State>, ...StatePart<State>[]]): NoInfer<State>;
  /** Changes the state after nodes have stopped, restarted or become unreachable. */
  nodesLeft?(state: State, nodeIds: readonly number[], context: ChangeContext<Event>): void;
}

/** The members have changed. `merge` may have replaced the state without events, so query it again. */
export interface Synchronized {
  readonly type: "synchronized";
  /** The ids of the nodes of the ring that run the service, ascending. */
  readonly members: readonly number[];
}
