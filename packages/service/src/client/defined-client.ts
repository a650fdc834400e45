import type { ServiceConnector } from "@corosync/engine";
import { responseHeader, type Subscription, type SubscriptionEvent, subscribe } from "@corosync/engine";
import type { TypedEvent } from "@corosync/engine/internal";
import { EVENT_BYTES } from "@corosync/engine/internal";
import { CsError } from "@corosync/ipc";
import { abortable, BOOLEAN, CHECKED_LATER, checkOptions, SIGNAL } from "@corosync/support";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { ArgumentOf, ServiceDefinition } from "../definition/definition.ts";
import type { StateLost, Synchronized, Unavailable } from "../definition/library-events.ts";
import { CONSUMER_NAME } from "../protocol/consumer-requests.ts";
import {
  decodeText,
  KEY_CHARACTERS_MAX,
  LOSS_REPORT_PREFIX,
  REQUEST,
  type RequestOptions,
  retryWindowOf,
} from "../protocol/requests.ts";
import { deserialize, serialize } from "../values/state-slices.ts";
import { encodeCall, responseText } from "./call-codec.ts";
import { CallQueue, type ClientClock, SYSTEM_CLOCK } from "./call-queue.ts";
import { type ConsumerSubscription, subscribeAsConsumer } from "./consumer.ts";
import { LossTracker } from "./loss-tracker.ts";

/** Options for calling a command or query of a service. */
export interface CallOptions {
  /**
   * Stops waiting for the call when the signal aborts. Without a signal, a call times out when the service has answered
   * no call for 30 s.
   */
  readonly signal?: AbortSignal;
  /**
   * For a command: a text of 1 to 256 characters that identifies this call, such as an order's id. If the same command
   * has run with this key within the service's `keyLifetimeMs`, on any node, the call returns the first result instead of running
   * again. With `requireQuorum`, the client also repeats the call by itself when the outcome is unknown.
   */
  readonly idempotencyKey?: string;
  /**
   * With `idempotencyKey`: a positive integer that lets one caller use the same key for a series of commands, so that the
   * service stores only the latest result. Raise the number for each new command, and wait until the previous call has
   * ended. A call with a lower number than the key's latest one does not run, and rejects with `OutcomeUnknownError`.
   */
  readonly keySequence?: number;
  /**
   * For a query of a service with `requireQuorum`: if true, the node answers without asking the other nodes. The answer
   * may then be outdated if the node has just been cut off or paused. Defaults to false.
   */
  readonly local?: boolean;
}

/** Options for subscribing to a named consumer. */
export interface ConsumerOptions {
  /** The consumer's name: 1 to 64 characters from A-Z, a-z, 0-9, `_`, `.`, `:` and `-`. */
  readonly consumer: string;
  /** Aborts only the wait for the subscription to be set up. */
  readonly signal?: AbortSignal;
}

/**
 * The type of the client method for a command or query. If the operation has a schema, the method's argument has the
 * schema's input type.
 */
export type ClientMethod<Operation, Schema> = (
  ...parameters: CallParameters<
    Schema extends StandardSchemaV1<infer Input, unknown> ? Input : ArgumentOf<Operation>
  >
) => Promise<Operation extends (...parameters: never) => infer Result ? Result : never>;

/**
 * The parameter list of a client method: the argument, followed by `CallOptions`. The argument is optional if its type
 * includes `undefined`.
 */
export type CallParameters<Argument> = undefined extends Argument
  ? [argument?: Argument, options?: CallOptions]
  : [argument: Argument, options?: CallOptions];

/**
 * The client of a service created with `defineService`. The client has a method for each command and query. Calls on
 * the same cluster object run in the order in which they were made. A call waits while the node lacks a required quorum
 * or does not have the state yet.
 *
 * A call that has run, or may have run, rejects with:
 *
 * - `ServiceError` if the command or query threw.
 * - `OutcomeUnknownError` if a command was sent and may have been applied.
 * - CsError CS_ERR_MESSAGE_ERROR if the call has run, but its result exceeds 1 MiB or cannot be serialized.
 *
 * A call that was not applied rejects with:
 *
 * - `NotAppliedError` if it timed out or the service cannot store its idempotency key, or the signal's reason if its signal aborted.
 * - `TooLargeError` if the argument is too large.
 * - CsError CS_ERR_INVALID_PARAM if the argument is invalid. `cause` holds the schema's issues.
 * - CsError CS_ERR_NOT_SUPPORTED while some node lacks the operation.
 * - CsError CS_ERR_INIT if the service has stopped on this node.
 *
 * Treat any other error as an unknown outcome.
 */
export type DefinedClient<Operations, Schemas, Event extends TypedEvent> = {
  readonly [Name in keyof Operations]: ClientMethod<
    Operations[Name],
    Name extends keyof Schemas ? Schemas[Name] : undefined
  >;
} & {
  /**
   * Subscribes to a named consumer, which gets every event at least once and in order, also across restarts. The first
   * subscription creates the consumer. From then on, the service keeps each event until the consumer has acknowledged it,
   * up to 64 MiB. The service must have `requireQuorum`.
   */
  subscribe(options: ConsumerOptions): Promise<ConsumerSubscription<Event>>;
  /**
   * Subscribes to the events that the service emits from now on. `options.signal` aborts only the wait for the
   * subscription to be set up.
   */
  subscribe(
    options?: Pick<CallOptions, "signal">,
  ): Promise<Subscription<SubscriptionEvent<Event | Synchronized | Unavailable | StateLost>>>;
};

/** What a client knows about its service. */
export interface ClientOutline {
  readonly name: string;
  readonly commands: readonly string[];
  readonly queries: readonly string[];
  readonly requireQuorum: boolean;
  /** For how long after its first attempt a command with an idempotency key may be repeated. */
  readonly retryWindowMs: number;
}

/** The symbol is registered, because a bundled service has its own copy of this module. */
const OUTLINE = Symbol.for("corosync.service.outline");

/**
 * A call option for a gateway, if an attempt through another gateway may have run: the time since that attempt, in ms. The
 * node then does not run the command if its key may have expired.
 */
export const REPEATED_AFTER_MS: unique symbol = Symbol.for("corosync.service.repeatedAfterMs");
export type InternalCallOptions = CallOptions & { readonly [REPEATED_AFTER_MS]?: number | undefined };

/** Returns undefined if the value is not the client of a defined service. */
export function outlineOfClient(client: unknown): ClientOutline | undefined {
  return (client as { readonly [OUTLINE]?: ClientOutline } | null | undefined)?.[OUTLINE];
}

const queues = new WeakMap<ServiceConnector, CallQueue>();

export function createDefinedClient(
  definition: Pick<ServiceDefinition, "name" | "commands" | "queries" | "requireQuorum" | "keyLifetimeMs">,
  connector: ServiceConnector,
  clock: ClientClock = SYSTEM_CLOCK,
): object {
  const outline: ClientOutline = {
    name: definition.name,
    commands: Object.keys(definition.commands),
    queries: Object.keys(definition.queries ?? {}),
    requireQuorum: definition.requireQuorum ?? false,
    retryWindowMs: retryWindowOf(definition.keyLifetimeMs),
  };
  const { commands, queries, requireQuorum, retryWindowMs } = outline;
  const queue = queues.get(connector) ?? new CallQueue(connector, clock);
  queues.set(connector, queue);
  const method = (id: number, name: string) => {
    const operation = `${definition.name} ${name}`;
    return (argument: unknown, callOptions?: InternalCallOptions) =>
      new Promise((resolve, reject) => {
        checkOptions(callOptions, {
          signal: SIGNAL,
          idempotencyKey: CHECKED_LATER,
          keySequence: CHECKED_LATER,
          local: BOOLEAN,
        });
        const text = callText(name, argument, operation);
        const options = optionsOf(id, callOptions ?? {}, operation);
        const ageMs = callOptions?.[REPEATED_AFTER_MS];
        if (ageMs !== undefined) options.firstSentMs = Math.floor(clock.timeOfDayMs() - ageMs);
        const isRepeatable = requireQuorum && options.key !== undefined;
        queue.add({
          id,
          operation,
          options,
          text,
          isRepeatable,
          retryWindowMs,
          needsNewestFormat: options.sequence !== undefined,
          signal: callOptions?.signal,
          resolve,
          reject,
        });
      });
  };
  const methodsOf = (id: number, names: readonly string[]) =>
    Object.fromEntries(names.map((name) => [name, method(id, name)]));
  const client = {
    ...methodsOf(REQUEST.command, commands),
    ...methodsOf(REQUEST.query, queries),
    async subscribe(options?: Partial<ConsumerOptions>) {
      checkOptions(options, { signal: SIGNAL, consumer: CHECKED_LATER });
      const operation = `${definition.name} subscribe`;
      // An unset variable must not turn a consumer into a subscription that loses events.
      if (options === undefined || !("consumer" in options))
        return await subscribeToEvents(connector, operation, options?.signal);
      const consumer = checkedConsumer(options.consumer, outline, operation);
      return await subscribeAsConsumer(
        connector,
        { serviceName: outline.name, consumer, clock },
        options.signal,
      );
    },
  };
  return Object.defineProperty(client, OUTLINE, { value: outline });
}

function callText(name: string, argument: unknown, operation: string): string {
  try {
    return `${name} ${serialize(argument)}`;
  } catch (cause) {
    throw new CsError("CS_ERR_INVALID_PARAM", operation, { advice: (cause as Error).message, cause });
  }
}

function optionsOf(
  id: number,
  { idempotencyKey: key, keySequence: sequence, local }: CallOptions,
  operation: string,
): RequestOptions {
  if (id === REQUEST.query) return local === true ? { local } : {};
  if (key === undefined && sequence === undefined) return {};
  const invalid = (advice: string) => new CsError("CS_ERR_INVALID_PARAM", operation, { advice });
  if (typeof key !== "string" || key.length === 0 || key.length > KEY_CHARACTERS_MAX)
    throw invalid(`idempotencyKey must be a string of 1 to ${KEY_CHARACTERS_MAX} characters.`);
  if (sequence === undefined) return { key };
  if (Number.isSafeInteger(sequence) && sequence > 0) return { key, sequence };
  throw invalid("keySequence must be a positive integer.");
}

function checkedConsumer(name: unknown, { requireQuorum }: ClientOutline, operation: string): string {
  if (!requireQuorum) {
    const advice =
      "A consumer needs a service with requireQuorum, because the events of partitions have no common order.";
    throw new CsError("CS_ERR_NOT_SUPPORTED", operation, { advice });
  }
  if (typeof name === "string" && CONSUMER_NAME.pattern.test(name)) return name;
  const advice = `consumer must be ${CONSUMER_NAME.rule}, but is ${JSON.stringify(name)}.`;
  throw new CsError("CS_ERR_INVALID_PARAM", operation, { advice });
}

async function subscribeToEvents(connector: ServiceConnector, operation: string, signal?: AbortSignal) {
  const sizes = new WeakMap<object, number>();
  const losses = new LossTracker();
  return await subscribe<TypedEvent>(connector, {
    ...(signal && { signal }),
    start: async (connection, signal) => {
      losses.connected();
      const response = connection.request(encodeCall(REQUEST.subscribe, "", operation));
      responseText(await abortable(response, signal), operation);
    },
    decode: (bytes) => {
      const text = decodeText(bytes.subarray(responseHeader.size));
      if (text.startsWith(LOSS_REPORT_PREFIX))
        return losses.receive(JSON.parse(text.slice(LOSS_REPORT_PREFIX.length)));
      const event = deserialize(text) as TypedEvent;
      sizes.set(event, bytes.length);
      return event;
    },
    sizeOf: (event) => EVENT_BYTES + (sizes.get(event) ?? 0),
  });
}
