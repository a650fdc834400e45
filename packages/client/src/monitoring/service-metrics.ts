/** The metrics of the services that were made with `defineService`. */
import type { DetailedServiceStatus, DurationHistogram, OperationStatus } from "@corosync/engine";
import { SERVICE_STATES } from "@corosync/engine/internal";
import { type Labels, type Metric, type MetricSample, MS_PER_SECOND, sample } from "./metric.ts";

type Value = number | DurationHistogram;

export const SERVICE_METRICS: readonly Metric[] = [
  metric("gauge", "state", "Whether a defined service is in each state on this node", (service) =>
    SERVICE_STATES.map((state) => [Number(state === service.state), { state }]),
  ),
  perService(
    "gauge",
    "version",
    "Version of a defined service that the cluster is running",
    ({ version }) => version,
  ),
  perService(
    "gauge",
    "declared_version",
    "Version of a service's code on this node",
    ({ declaredVersion }) => declaredVersion,
  ),
  perService(
    "gauge",
    "size_bytes",
    "Serialized size of a service's state when last measured",
    ({ bytes }) => bytes,
  ),
  perService(
    "gauge",
    "size_limit_bytes",
    "Supported size of a service's state",
    ({ limitBytes }) => limitBytes,
  ),
  perService(
    "gauge",
    "heap_bytes",
    "Used heap of a service's process, including garbage",
    ({ heapBytes }) => heapBytes,
  ),
  perService(
    "gauge",
    "heap_limit_bytes",
    "Size of the heap of a service's process",
    ({ heapLimitBytes }) => heapLimitBytes,
  ),
  perService("gauge", "problem", "Whether a service reports a problem", ({ problem, isInformation }) =>
    Number(problem !== null && !isInformation),
  ),
  perService(
    "gauge",
    "loss_reported",
    "Whether a service has reported in the last day that acknowledged commands may be lost",
    ({ problems }) => Number(problems.some(({ kind }) => kind === "loss")),
  ),
  perService("counter", "errors_total", "Errors in a service's code on this node", ({ errors }) => errors),
  perService(
    "gauge",
    "pending_timers",
    "Timers that are set in a service's state",
    ({ pendingTimers }) => pendingTimers,
  ),
  perService(
    "gauge",
    "journal_size_bytes",
    "Size of a service's journal file on this node",
    ({ journalBytes }) => journalBytes,
  ),
  perService(
    "histogram",
    "journal_sync_duration_seconds",
    "Time to write a batch of entries to a service's journal and sync it to disk",
    ({ journalSyncs }) => journalSyncs,
  ),
  metric("gauge", "consumer_backlog_events", "Events that a consumer has not acknowledged", ({ consumers }) =>
    consumers.map(({ name, events }) => [events, { consumer: name }]),
  ),
  metric(
    "gauge",
    "consumer_backlog_ratio",
    "Size of a consumer's unacknowledged events, as a share of the size at which events are dropped",
    ({ consumers }) =>
      consumers.map(({ name, bytes, limitBytes }) => [bytes / limitBytes, { consumer: name }]),
  ),
  perOperation(
    "counter",
    "calls_total",
    "Calls of this node's clients that have ended, with or without an error",
    ({ calls }) => calls,
  ),
  perOperation(
    "counter",
    "call_errors_total",
    "Calls of this node's clients that have ended with an error",
    ({ errors }) => errors,
  ),
  perOperation(
    "histogram",
    "call_duration_seconds",
    "Time from when this node accepted a call until it had the answer",
    ({ latency }) => latency,
  ),
  perService(
    "counter",
    "unknown_calls_total",
    "Calls of this node's clients that named an unknown operation",
    ({ unknownCalls }) => unknownCalls,
  ),
];

function perService(
  type: Metric["type"],
  name: string,
  help: string,
  read: (service: DetailedServiceStatus) => Value,
): Metric {
  return metric(type, name, help, (service) => [[read(service), {}]]);
}

function perOperation(
  type: Metric["type"],
  name: string,
  help: string,
  read: (operation: OperationStatus) => Value,
): Metric {
  return metric(type, name, help, ({ operations }) =>
    operations.map((operation) => [read(operation), { operation: operation.name }]),
  );
}

/** @param read returns a service's values, each with the labels that distinguish it from the service's other values */
function metric(
  type: Metric["type"],
  suffix: string,
  help: string,
  read: (service: DetailedServiceStatus) => [Value, Labels][],
): Metric {
  const name = `corosync_service_${suffix}`;
  const samplesOf = (service: DetailedServiceStatus) =>
    read(service).flatMap(([value, own]) => {
      // The label is not `service`, which the Prometheus Operator sets itself.
      const labels = { service_name: service.name, ...own };
      return typeof value === "number" ? sample(value, labels) : histogramSamples(name, value, labels);
    });
  return { type, name, help, read: ({ services }) => services.flatMap(samplesOf) };
}

function histogramSamples(
  name: string,
  { buckets, sumMs, count }: DurationHistogram,
  labels: Labels,
): MetricSample[] {
  const bucket = (le: number | string, value: number) => ({
    metricName: `${name}_bucket`,
    labels: { ...labels, le },
    value,
  });
  return [
    ...buckets.map((one) => bucket(one.upToMs / MS_PER_SECOND, one.count)),
    bucket("+Inf", count),
    { metricName: `${name}_sum`, labels, value: sumMs / MS_PER_SECOND },
    { metricName: `${name}_count`, labels, value: count },
  ];
}
