import type { NodeStatus } from "@corosync/cmap/internal";
import { abortable } from "@corosync/service";
import type { Cluster } from "../connect.ts";
import { CLUSTER_METRICS, type MetricDefinition } from "./metrics.ts";
import { readNodeStatus } from "./read-status.ts";

/** How long a scrape waits for the node. Prometheus gives up after 10 s by default. */
const TIMEOUT_MS = 2000;

/** The methods of prom-client's `Registry` that are used, so that this package need not depend on prom-client. */
export interface MetricsRegistry {
  /** Adds a metric. It throws if the name is taken. With `never`, a registry fits whatever type of metric it takes. */
  registerMetric(metric: never): void;
  /** Removes a metric. */
  removeSingleMetric(name: string): void;
}

/**
 * Adds the metrics of `corosync-exporter` to a prom-client registry. They are read from the node at each scrape. If the
 * node does not answer within 2 s, or the cluster is closed, `corosync_up` is 0 and the others have no samples.
 * @param gauges more metrics, which do not come from the node
 * @returns a function that removes the metrics
 * @throws the registry's error if it has these metrics already
 */
export function registerMetrics(
  cluster: Cluster,
  registry: MetricsRegistry,
  gauges: readonly Omit<MetricDefinition, "type">[] = [],
): () => void {
  const metrics = [...CLUSTER_METRICS, ...gauges.map((gauge) => ({ ...gauge, type: "gauge" }))];
  let reading: Promise<NodeStatus | null> | null = null;
  // A registry asks all its metrics at once, so they share one reading.
  const read = () => {
    reading ??= statusOrNull(cluster).finally(() => {
      reading = null;
    });
    return reading;
  };
  for (const { type, name, help, samples } of metrics) {
    const metric = {
      type,
      // For OpenMetrics the registry removes `_total` from this name.
      name,
      help,
      // Every worker of node:cluster reports the whole cluster, so a sum over the workers would mean nothing.
      aggregator: "first",
      reset: () => undefined,
      async get() {
        return { type, name: this.name, help, aggregator: this.aggregator, values: samples(await read()) };
      },
    };
    // prom-client's types ask for one of its own classes, but its registry uses only these members.
    registry.registerMetric(metric as never);
  }
  return () => {
    for (const { name } of metrics) registry.removeSingleMetric(name);
  };
}

/** Never rejects, because that would fail the scrape of the program's own metrics too. */
function statusOrNull(cluster: Cluster): Promise<NodeStatus | null> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  return abortable(readNodeStatus(cluster, signal), signal).catch(() => null);
}
