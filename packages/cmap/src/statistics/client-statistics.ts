import { stringValue } from "@corosync/icmap/internal";
import type { ServerConnection } from "@corosync/ipc";
import { type ConnectionCounters, newConnectionCounters } from "@corosync/ipc/internal";
import type { Statistic, StatisticsMap } from "./statistics-map.ts";
import { count } from "./statistics-map.ts";

interface Client {
  readonly counters: ConnectionCounters;
  readonly keys: readonly string[];
}

/** Shows the clients of all services as `stats.ipcs.*` (spec quorum 5.2). */
export class ClientStatistics {
  readonly #statistics: StatisticsMap;
  readonly #processName: (pid: number) => string;
  readonly #clients = new Map<number, Client>();
  #closed = 0;

  /** @param processName returns the name of a client's process */
  constructor(statistics: StatisticsMap, processName: (pid: number) => string) {
    this.#statistics = statistics;
    this.#processName = processName;
    statistics.add(
      "stats.ipcs.global.active",
      count("u64", () => this.#clients.size),
    );
    statistics.add(
      "stats.ipcs.global.closed",
      count("u64", () => this.#closed),
    );
    statistics.onClear("ipc", () => this.#clear());
  }

  /** Adds the keys of a client that has connected. */
  opened(service: number, connection: ServerConnection): void {
    const pid = connection.credentials?.pid ?? 0;
    const prefix = `stats.ipcs.service${service}.${pid}.0x${connection.id.toString(16)}.`;
    const counters = connection.counters ?? newConnectionCounters();
    const statistics = clientStatistics(counters, this.#processName(pid));
    this.#clients.set(connection.id, { counters, keys: statistics.map(([name]) => prefix + name) });
    for (const [name, statistic] of statistics) this.#statistics.add(prefix + name, statistic);
  }

  /** Removes the keys of a client that has disconnected. */
  closed(connection: ServerConnection): void {
    const client = this.#clients.get(connection.id);
    if (client === undefined) return;
    for (const key of client.keys) this.#statistics.remove(key);
    this.#clients.delete(connection.id);
    this.#closed++;
  }

  #clear(): void {
    this.#closed = 0;
    for (const { counters } of this.#clients.values()) {
      const { eventsWaiting, flowControl } = counters;
      Object.assign(counters, newConnectionCounters(), { eventsWaiting, flowControl });
    }
  }
}

/** Lists a client's keys in C's order of creation, which trackers see. Nothing is retried, so retries are 0. */
function clientStatistics(
  counters: ConnectionCounters,
  processName: string,
): readonly (readonly [name: string, Statistic])[] {
  const name = stringValue(processName);
  return [
    ["queueing", count("i32", () => (counters.eventsWaiting > 0 ? 1 : 0))],
    ["queued", count("u32", () => counters.eventsWaiting)],
    ["invalid_request", count("u64", () => counters.invalidRequests)],
    ["overload", count("u64", () => counters.deferred)],
    ["sent", count("u32", () => counters.eventsDelivered)],
    ["procname", { type: "str", read: () => name }],
    ["requests", count("u64", () => counters.requests)],
    ["responses", count("u64", () => counters.responses)],
    ["dispatched", count("u64", () => counters.events)],
    ["send_retries", count("u64", () => 0)],
    ["recv_retries", count("u64", () => 0)],
    ["flow_control", count("u32", () => (counters.flowControl === 0 ? 0 : 1))],
    ["flow_control_count", count("u64", () => counters.flowControlCount)],
  ];
}
