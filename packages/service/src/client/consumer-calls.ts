/** Sends the calls of protocol/consumer-requests.ts. */
import type { ConsumerStatus, ServiceConnector } from "@corosync/engine";
import {
  CONSUMER_OPERATION,
  type ConsumerCommand,
  type ConsumerQuery,
  parseReading,
  type Reading,
} from "../protocol/consumer-requests.ts";
import { REQUEST } from "../protocol/requests.ts";
import { serialize } from "../values/state-slices.ts";
import { CallQueue, type ClientClock } from "./call-queue.ts";

/** Without a signal, a call has the usual time limit. */
export class ConsumerCalls {
  readonly operation: string;
  readonly #queue: CallQueue;

  constructor(serviceName: string, connector: ServiceConnector, clock?: ClientClock) {
    this.operation = `${serviceName} ${CONSUMER_OPERATION}`;
    this.#queue = new CallQueue(connector, clock);
  }

  /** Resolves with the caller id of the connection. */
  join(consumer: string, signal?: AbortSignal): Promise<string> {
    return this.#call(REQUEST.command, { type: "join", consumer }, signal);
  }

  acknowledge(consumer: string, id: string, signal?: AbortSignal): Promise<void> {
    return this.#call(REQUEST.command, { type: "acknowledge", consumer, id }, signal);
  }

  /** Resolves with false if the consumer has a subscriber, and so is kept. */
  remove(consumer: string, signal?: AbortSignal): Promise<boolean> {
    return this.#call(REQUEST.command, { type: "remove", consumer }, signal);
  }

  list(signal?: AbortSignal): Promise<ConsumerStatus[]> {
    return this.#call(REQUEST.query, { type: "list" }, signal);
  }

  read(consumer: string, caller: string, afterId: string | null, signal?: AbortSignal): Promise<Reading> {
    return this.#call(REQUEST.query, { type: "read", consumer, caller, afterId }, signal);
  }

  #call<Result>(id: number, request: ConsumerCommand | ConsumerQuery, signal?: AbortSignal): Promise<Result> {
    // A reading has only committed events, and a signal follows if the reading is outdated.
    const isReading = request.type === "read";
    // Joining twice is harmless. The key is not stored, and only makes the node ask for a repetition.
    const isRepeatable = request.type === "join";
    return new Promise((resolve, reject) =>
      this.#queue.add({
        id,
        operation: this.operation,
        options: isReading ? { local: true } : isRepeatable ? { key: "join" } : {},
        text: `${CONSUMER_OPERATION} ${serialize(request)}`,
        isRepeatable,
        retryWindowMs: Number.POSITIVE_INFINITY,
        needsNewestFormat: true,
        ...(isReading && { decode: parseReading }),
        signal,
        resolve: resolve as (result: unknown) => void,
        reject,
      }),
    );
  }
}
