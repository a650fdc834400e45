import type { NodeStatus } from "@corosync/cmap/internal";
import type { DetailedServiceStatus } from "@corosync/engine";

export const MS_PER_SECOND = 1000;

/** One value of a Prometheus metric, with the labels that identify its time series. */
export interface MetricSample {
  readonly value: number;
  readonly labels: Readonly<Record<string, string | number>>;
  /** The name of the series, if it differs from that of the metric, as in a histogram. */
  readonly metricName?: string;
}

/** A Prometheus metric, and how it is computed. */
export interface MetricDefinition {
  readonly type: "gauge" | "counter" | "histogram";
  readonly name: string;
  readonly help: string;
  /**
   * Computes the metric's samples from the node's status. The result may be empty. `status` is null if the node does
   * not answer.
   */
  samples(status: NodeStatus<DetailedServiceStatus> | null): MetricSample[];
}

/** A metric that has samples only while the node answers. */
export interface Metric extends Omit<MetricDefinition, "samples"> {
  read(status: NodeStatus<DetailedServiceStatus>): MetricSample[];
}

export type Labels = MetricSample["labels"];

export function sample(value: number, labels: Labels = {}): MetricSample {
  return { value, labels };
}
