import type { NodeStatus } from "@corosync/cmap/internal";
import { abortable, type DetailedServiceStatus } from "@corosync/engine";
import type { Cluster } from "../connect.ts";
import type { MetricDefinition } from "./metric.ts";
import { CLUSTER_METRICS } from "./metrics.ts";
import { readNodeStatus } from "./read-status.ts";

/** How long a scrape waits for the node. Prometheus gives up after 10 s by default. */
const TIMEOUT_MS = 2000;

/**
 * A `Registry` of `@prometheus-io/client` or `prom-client`. Only the methods that are used are declared, so that this
 * package depends on neither.
 */
export interface MetricsRegistry {
  /**
   * Adds a metric to the registry, and throws if the name is already taken. The parameter has the type `never` so that
   * any registry satisfies this interface, whatever type of metric it accepts.
   */
  registerMetric(metric: never): void;
  /** Removes the metric with this name from the registry. */
  removeSingleMetric(name: string): void;
}

/**
 * Adds the metrics that `corosync-exporter` serves to a Prometheus registry. The values are read from the node at each
 * scrape. If the node does not answer within 2 s, or `cluster` is closed, `corosync_up` is 0 and the node's other
 * metrics have no samples.
 *
 * @param gauges additional gauges, whose values do not come from the node
 * @returns a function that removes the metrics from the registry
 * @throws the registry's error if the registry already has these metrics
 */
export function registerMetrics(
  cluster: Cluster,
  registry: MetricsRegistry,
  gauges: readonly Omit<MetricDefinition, "type">[] = [],
): () => void {
  const metrics = [...CLUSTER_METRICS, ...gauges.map((gauge) => ({ ...gauge, type: "gauge" }))];
  let reading: Promise<NodeStatus<DetailedServiceStatus> | null> | null = null;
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
    // The types of both libraries ask for one of their own classes, but their registries use only these members.
    registry.registerMetric(metric as never);
  }
  return () => {
    for (const { name } of metrics) registry.removeSingleMetric(name);
  };
}

/** Never rejects, because that would fail the scrape of the program's own metrics too. */
function statusOrNull(cluster: Cluster): Promise<NodeStatus<DetailedServiceStatus> | null> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  return abortable(readNodeStatus(cluster, signal), signal).catch(() => null);
}
