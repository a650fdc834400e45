import type { DetailedServiceStatus, OperationStatus } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import { CONSUMER_OPERATION } from "../protocol/consumer-requests.ts";
import { operationOf, type Reply } from "../protocol/requests.ts";
import { Histogram } from "./histogram.ts";

/** Counts the calls of one operation. */
export class OperationCounter {
  readonly latency = new Histogram();
  errors = 0;

  constructor(
    readonly kind: OperationStatus["kind"],
    readonly nowMs: () => number,
  ) {}

  /** Counts a call that has got its reply, unless the reply makes the client send the call again. */
  count({ kind }: Reply, startedMs: number): void {
    if (kind === "deferred" || kind === "repeatable") return;
    this.latency.add(this.nowMs() - startedMs);
    if (kind !== "result") this.errors++;
  }
}

/** Counts the calls of this node's clients by operation. A name that a client has made up gets no counter of its own. */
export class CallStatistics {
  readonly #counters = new Map<string, OperationCounter>();
  readonly #unknown: OperationCounter;

  constructor({ commands, queries }: ServiceOutline, nowMs: () => number) {
    for (const name of commands) this.#counters.set(name, new OperationCounter("command", nowMs));
    for (const name of queries) this.#counters.set(name, new OperationCounter("query", nowMs));
    this.#unknown = new OperationCounter("command", nowMs);
  }

  /**
   * Returns null for the calls of consumers, which are not the service's own.
   *
   * @param text the text of a call, which begins with the operation's name
   */
  counterOf(text: string): OperationCounter | null {
    const name = operationOf(text);
    return this.#counters.get(name) ?? (name === CONSUMER_OPERATION ? null : this.#unknown);
  }

  read(): Pick<DetailedServiceStatus, "operations" | "unknownCalls"> {
    const operations = [...this.#counters].map(([name, counter]) => {
      const latency = counter.latency.read();
      return { name, kind: counter.kind, calls: latency.count, errors: counter.errors, latency };
    });
    return { operations, unknownCalls: this.#unknown.latency.read().count };
  }
}
