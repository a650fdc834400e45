import { type ByteSpan, CodecError } from "@corosync/codec";
import type { ClientConnection, CsError } from "@corosync/ipc";
import { EventStream, type EventStreamOptions, type Events } from "./event-stream.ts";
import type { TypedEvent } from "./listeners.ts";
import type {
  Disconnected,
  Reconnected,
  ServiceConnector,
  Session,
  SessionHandler,
} from "./service-connector.ts";

/** Describes how to request a service's events and how to decode them. */
export interface SubscriptionOptions<E extends TypedEvent> extends EventStreamOptions<SubscriptionEvent<E>> {
  /**
   * Sends the request that makes the service start sending events. Called on the first connection and after each
   * reconnect.
   */
  start(connection: ClientConnection, signal: AbortSignal): Promise<void>;
  /**
   * Decodes an event, or returns null to ignore the event. If this method throws a CodecError, the event is dropped and
   * counted in `malformedEvents`.
   */
  decode(event: ByteSpan): E | null;
  readonly signal?: AbortSignal;
}

/** An event of a subscription: either one of the service's own events, or `disconnected` or `reconnected`. */
export type SubscriptionEvent<E extends TypedEvent> = E | Disconnected | Reconnected;

/**
 * A stream of a service's events, received on a dedicated connection.
 *
 * If reconnecting is enabled, the stream survives a lost connection: it yields `disconnected`, and then `reconnected`
 * before the first event of the new connection. Otherwise a lost connection ends the stream with an error.
 */
export interface Subscription<E extends TypedEvent> extends Events<E>, AsyncDisposable {
  /** Resolves when the subscription has ended: with null after `close`, otherwise with the error. */
  readonly closed: Promise<Error | null>;
  /** The number of events that could not be decoded and were dropped. */
  readonly malformedEvents: number;
  /** Ends the subscription, and closes its connection. */
  close(): Promise<void>;
}

/**
 * Subscribes to a service's events. Resolves once the service has accepted the subscription.
 *
 * @throws any error from `connector.session` or `options.start`
 */
export async function subscribe<E extends TypedEvent>(
  connector: ServiceConnector,
  options: SubscriptionOptions<E>,
): Promise<Subscription<SubscriptionEvent<E>>> {
  const subscription = new OpenSubscription<E>(options);
  await subscription.open(connector);
  return subscription;
}

class OpenSubscription<E extends TypedEvent>
  extends EventStream<SubscriptionEvent<E>>
  implements SessionHandler
{
  readonly closed: Promise<Error | null>;
  malformedEvents = 0;
  readonly #options: SubscriptionOptions<E>;
  #connection: ClientConnection | null = null;
  #session: Session | null = null;
  readonly #whenClosed = Promise.withResolvers<Error | null>();

  constructor(options: SubscriptionOptions<E>) {
    super(options);
    this.#options = options;
    this.closed = this.#whenClosed.promise;
  }

  async open(connector: ServiceConnector): Promise<void> {
    this.#session = await connector.session(this, this.#options.signal);
    this.#follow();
  }

  async resume(connection: ClientConnection, signal: AbortSignal): Promise<void> {
    this.#connection = connection;
    connection.onEvent = (event) => this.#take(event);
    // Hold back events that arrive before the response, so that they follow `reconnected`.
    connection.pause();
    await this.#options.start(connection, signal);
  }

  disconnected(error: CsError): void {
    this.flow = null;
    this.push({ type: "disconnected", error });
  }

  reconnected(): void {
    this.push({ type: "reconnected" });
    this.#follow();
  }

  ended(error: Error | null): void {
    this.end(error);
    this.#whenClosed.resolve(error);
  }

  async close(): Promise<void> {
    this.end(null);
    await this.#session?.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #follow(): void {
    this.#connection?.resume();
    this.flow = this.#connection;
  }

  #take(event: ByteSpan): void {
    try {
      const decoded = this.#options.decode(event);
      if (decoded !== null) this.push(decoded);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.malformedEvents++;
    }
  }
}
