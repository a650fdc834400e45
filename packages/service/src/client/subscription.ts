import { type ByteSpan, CodecError } from "@corosync/codec";
import type { ClientConnection, CsError } from "@corosync/ipc";
import { deferred } from "@corosync/support";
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
  /** Asks the executive to send the events, on the first connection and on each later one. */
  start(connection: ClientConnection, signal: AbortSignal): Promise<void>;
  /** Decodes an event, or returns null to ignore it. On a CodecError, it is counted as malformed and dropped. */
  decode(event: ByteSpan): E | null;
  readonly signal?: AbortSignal;
}

/** The events of a subscription: those of the service, and those about its connection. */
export type SubscriptionEvent<E extends TypedEvent> = E | Disconnected | Reconnected;

/**
 * The events of a service, on a dedicated connection. If the connector reconnects, the stream continues: it yields
 * `disconnected`, and then `reconnected` before the first event of the new connection. Otherwise a lost connection ends
 * the stream with the error.
 */
export interface Subscription<E extends TypedEvent> extends Events<E>, AsyncDisposable {
  /** Resolves when the subscription has ended: with null after `close`, otherwise with the error. */
  readonly closed: Promise<Error | null>;
  /** The number of events that could not be decoded and were dropped. */
  readonly malformedEvents: number;
  /** Ends the tracking and closes its connection. */
  close(): Promise<void>;
}

/**
 * Subscribes to a service's events. Resolves once the executive has accepted the subscription.
 * @throws any error of `connector.session` or `start`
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
  readonly #whenClosed = deferred<Error | null>();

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
