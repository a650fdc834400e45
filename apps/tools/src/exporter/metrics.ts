import type { DetailedServiceStatus } from "@corosync/client";
import { CLUSTER_METRICS, type NodeStatus } from "@corosync/client/internal";
import { Registry } from "@prometheus-io/client";

/** Writes the metrics in the text format of Prometheus. @param state null when no daemon answers */
export function metricsText(state: NodeStatus<DetailedServiceStatus> | null): Promise<string> {
  const registry = new Registry();
  for (const { type, name, help, samples } of CLUSTER_METRICS) {
    const values = samples(state);
    // The library's own histogram cannot take buckets that are already counted. Its registry needs only these members.
    if (values.length > 0)
      registry.registerMetric({ name, get: () => ({ type, name, help, values }) } as never);
  }
  return registry.metrics();
}
