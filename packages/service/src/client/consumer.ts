/** A program's subscription to a named consumer. machine/consumers/event-log.ts describes the service's side. */
import {
  responseHeader,
  type ServiceConnector,
  type Session,
  type SessionHandler,
  soleConnection,
} from "@corosync/engine";
import type { TypedEvent } from "@corosync/engine/internal";
import { type ClientConnection, CsError } from "@corosync/ipc";
import { abortable, Fifo } from "@corosync/support";
import { parseEvent, type Signal, WANTS_SIGNALS } from "../protocol/consumer-requests.ts";
import { decodeText, REQUEST } from "../protocol/requests.ts";
import { deserialize } from "../values/state-slices.ts";
import { encodeCall, NEWEST_FORMAT, responseText } from "./call-codec.ts";
import type { ClientClock } from "./call-queue.ts";
import { ConsumerCalls } from "./consumer-calls.ts";

/** An event, as the subscriber of a consumer receives it. */
export interface DeliveredEvent<Event> {
  readonly type: "event";
  /**
   * Identifies the event. An event that is delivered again has the same id, and no other event ever has it, even after a
   * restore. Ids have no order.
   */
  readonly id: string;
  readonly event: Event;
  /**
   * Tells the service that this event and all earlier ones have been handled, so that it need not deliver them again. The
   * acknowledgement is sent within 250 ms, or when the subscription is closed.
   */
  acknowledge(): void;
}

/** Takes the place of events that a consumer can no longer get. */
export interface MissedEvents {
  readonly type: "missed";
  /** What has happened, as a sentence for a log. */
  readonly reason: string;
  /** The number of events, or null if the consumer itself was lost, so that the number is unknown. */
  readonly count: number | null;
  /** When the first and the last of the events were emitted, in ms since 1970. Null if `count` is null. */
  readonly fromMs: number | null;
  readonly toMs: number | null;
  /** Acknowledges an event that cannot be sent, and all earlier ones. Dropped events need no acknowledgement. */
  acknowledge(): void;
}

/** What the subscriber of a consumer receives. */
export type Delivery<Event> = DeliveredEvent<Event> | MissedEvents;

/**
 * Delivers a consumer's events at least once and in order. Read it with one `for await` loop at a time. The loop waits while
 * the service is unavailable, and while another subscriber has the consumer. It throws if the connection is lost, unless
 * the cluster object reconnects. Leaving the loop does not close the subscription. The next loop begins after the last acknowledged event.
 */
export interface ConsumerSubscription<Event> extends AsyncIterable<Delivery<Event>>, AsyncDisposable {
  /** Resolves when the subscription has ended: with null after `close`, otherwise with the error. */
  readonly closed: Promise<Error | null>;
  /** Sends the last acknowledgement, and lets another subscriber take over. The consumer keeps collecting events. */
  close(): Promise<void>;
}

/** The acknowledgements within this time share one entry. */
const ACKNOWLEDGE_DELAY_MS = 250;
/** How long `close` waits for the last acknowledgement. */
const CLOSE_LIMIT_MS = 5000;
/** The errors that end with a reconnect, or when the service serves again. */
const PASSING: readonly string[] = ["CS_ERR_LIBRARY", "CS_ERR_BAD_HANDLE", "CS_ERR_INIT"];
/** A subscription waits as long as the service is unavailable. Its calls end with their connection. */
const UNLIMITED = new AbortController().signal;

const LOST_CONSUMER: MissedEvents = {
  type: "missed",
  reason:
    "The service no longer had the consumer, because it was removed, or because the state was restored or lost.",
  ...{ count: null, fromMs: null, toMs: null },
  acknowledge: () => undefined,
};

/** One connection of the subscription. */
interface Link {
  readonly calls: ConsumerCalls;
  /** The connection's caller id, which the subscription learns when it joins the consumer. */
  caller: string | null;
  hasNews: boolean;
}

interface Position {
  readonly id: string;
  /** Numbers the events of this subscription. An event keeps its number if a further loop delivers it again. */
  readonly count: number;
}

interface ConsumerOptions {
  readonly serviceName: string;
  readonly consumer: string;
  readonly clock: ClientClock;
}

/** Resolves when the consumer exists, so that it gets the events of all later commands. */
export async function subscribeAsConsumer(
  connector: ServiceConnector,
  options: ConsumerOptions,
  signal: AbortSignal | undefined,
): Promise<ConsumerSubscription<TypedEvent>> {
  const subscription = new OpenConsumer(options);
  await subscription.open(connector, signal);
  return subscription;
}

class OpenConsumer implements ConsumerSubscription<TypedEvent>, SessionHandler {
  readonly #whenClosed = Promise.withResolvers<Error | null>();
  readonly closed = this.#whenClosed.promise;
  #session: Session | null = null;
  #link: Link | null = null;
  /** The events that have been read but not delivered. They are dropped when another subscriber may take over. */
  #unread = new Fifo<string | MissedEvents>();
  #hasLostConsumer = false;
  #delivered: Position | null = null;
  /** The last event that the program has acknowledged, and the last one whose acknowledgement the service has stored. */
  #acknowledged: Position | null = null;
  #stored: Position | null = null;
  #isAcknowledgementDue = false;
  #isIterating = false;
  #wake: (() => void) | null = null;
  #ending: { readonly error: Error | null } | null = null;

  constructor(private readonly options: ConsumerOptions) {}

  async open(connector: ServiceConnector, signal: AbortSignal | undefined): Promise<void> {
    this.#session = await connector.session(this, signal);
    const link = this.#link;
    try {
      if (link === null)
        throw new CsError("CS_ERR_LIBRARY", "subscribe", { advice: "The connection has been lost." });
      link.caller = await link.calls.join(this.options.consumer, signal);
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async resume(connection: ClientConnection, signal: AbortSignal): Promise<void> {
    const { serviceName, clock } = this.options;
    const calls = new ConsumerCalls(serviceName, soleConnection(connection), clock);
    const link: Link = { calls, caller: null, hasNews: true };
    connection.onEvent = (bytes) =>
      this.#signalled(link, decodeText(bytes.subarray(responseHeader.size)) as Signal);
    const request = encodeCall(REQUEST.subscribe, WANTS_SIGNALS, calls.operation, NEWEST_FORMAT);
    responseText(await abortable(connection.request(request), signal), calls.operation);
    this.#link = link;
    this.#signalled(link, "news");
  }

  disconnected(): void {
    this.#link = null;
    this.#unread = new Fifo();
  }

  closing(): Promise<void> {
    this.#end(null);
    const limit = new Promise<void>((resolve) => this.options.clock.setTimer(CLOSE_LIMIT_MS, resolve));
    return Promise.race([this.#sendAcknowledgement(), limit]);
  }

  ended(error: Error | null): void {
    this.disconnected();
    this.#end(error);
    this.#whenClosed.resolve(this.#ending!.error);
  }

  async close(): Promise<void> {
    await this.closing();
    this.disconnected();
    await this.#session?.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Delivery<TypedEvent>> {
    if (this.#isIterating) throw new TypeError("Another loop is already reading this subscription.");
    this.#isIterating = true;
    try {
      while (this.#ending === null) {
        const next = this.#unread.shift();
        if (next !== undefined) yield typeof next === "string" ? this.#deliver(next) : next;
        else if (this.#hasLostConsumer) {
          this.#hasLostConsumer = false;
          yield LOST_CONSUMER;
        } else if (this.#link?.hasNews) await this.#read(this.#link);
        else await new Promise<void>((resolve) => (this.#wake = resolve));
      }
      if (this.#ending.error !== null) throw this.#ending.error;
    } finally {
      this.#isIterating = false;
      // The program may have left the loop because it failed to handle an event.
      this.#delivered = this.#acknowledged;
      this.#unread = new Fifo();
      if (this.#link !== null) this.#link.hasNews = true;
    }
  }

  #signalled(link: Link, signal: Signal): void {
    if (signal === "unavailable") this.#unread = new Fifo();
    link.hasNews = true;
    this.#wake?.();
    this.#acknowledgeSoon();
  }

  async #read(link: Link): Promise<void> {
    const { consumer } = this.options;
    const unread = this.#unread;
    link.hasNews = false;
    try {
      const afterId = this.#delivered?.id ?? null;
      const { holder, gap, hasMore, events } = await link.calls.read(
        consumer,
        link.caller ?? "",
        afterId,
        UNLIMITED,
      );
      const mustJoin = link.caller === null || holder === "nobody" || holder === "missing";
      this.#hasLostConsumer ||= holder === "missing";
      if (mustJoin) link.caller = await link.calls.join(consumer, UNLIMITED);
      if (mustJoin || hasMore) link.hasNews = true;
      const reason = `The service has dropped ${gap?.count} events, because the consumer's backlog was full.`;
      if (gap !== undefined) unread.push({ type: "missed", reason, ...gap, acknowledge: () => undefined });
      for (const event of events) unread.push(event);
    } catch (error) {
      this.#failed(error);
    }
  }

  #deliver(kept: string): Delivery<TypedEvent> {
    const { id, timeMs, text } = parseEvent(kept);
    const position = { id, count: (this.#delivered?.count ?? 0) + 1 };
    this.#delivered = position;
    const acknowledge = () => {
      if (position.count > (this.#acknowledged?.count ?? 0)) this.#acknowledged = position;
      this.#acknowledgeSoon();
    };
    if (text === "") {
      const reason = "An event cannot be sent, because it is too large or cannot be serialized.";
      return { type: "missed", reason, count: 1, fromMs: timeMs, toMs: timeMs, acknowledge };
    }
    return { type: "event", id, event: deserialize(text) as TypedEvent, acknowledge };
  }

  /** An acknowledgement that has failed is repeated after the next signal. */
  #acknowledgeSoon(): void {
    if (this.#isAcknowledgementDue || this.#acknowledged === this.#stored) return;
    this.#isAcknowledgementDue = true;
    this.options.clock.setTimer(ACKNOWLEDGE_DELAY_MS, async () => {
      const sent = this.#acknowledged;
      await this.#sendAcknowledgement();
      this.#isAcknowledgementDue = false;
      if (this.#acknowledged !== sent) this.#acknowledgeSoon();
    });
  }

  async #sendAcknowledgement(): Promise<void> {
    const position = this.#acknowledged;
    if (this.#link === null || position === null || position === this.#stored) return;
    try {
      await this.#link.calls.acknowledge(this.options.consumer, position.id, UNLIMITED);
      this.#stored = position;
    } catch (error) {
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    if (this.#ending !== null || (error instanceof CsError && PASSING.includes(error.code))) return;
    this.#end(error as Error);
    void this.close();
  }

  #end(error: Error | null): void {
    this.#ending ??= { error };
    this.#wake?.();
  }
}
