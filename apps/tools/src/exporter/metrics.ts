import { CLUSTER_METRICS, type NodeStatus } from "@corosync/client/internal";
import { Counter, Gauge, Registry } from "prom-client";

/** Writes the metrics in the text format of Prometheus. @param state null when no daemon answers */
export function metricsText(state: NodeStatus | null): Promise<string> {
  const registry = new Registry();
  for (const definition of CLUSTER_METRICS) {
    const samples = definition.samples(state);
    if (samples.length === 0) continue;
    const { type, name, help } = definition;
    const labelNames = Object.keys(samples[0]!.labels);
    const metric = new (type === "gauge" ? Gauge : Counter)({
      name,
      help,
      labelNames,
      registers: [registry],
    });
    for (const { value, labels } of samples) metric.inc(labels, value);
  }
  return registry.metrics();
}
