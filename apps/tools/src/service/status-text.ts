/** The readable reports of `list`, `status` and `consumers`. */
import type { ConsumerStatus, DetailedServiceStatus, OperationStatus } from "@corosync/client";
import { describeNodes } from "@corosync/engine/internal";
import { escapeControls } from "@corosync/support";
import { duration } from "../doctor/wording.ts";
import { unavailability } from "./local-node.ts";

const UNKNOWN = "-";

/** What the node knows about itself and the others, in addition to a service's status. */
export interface Nodes {
  readonly localId: number;
  readonly names: ReadonlyMap<number, string>;
}

/** Returns a table of the services, followed by what keeps each from serving, and by their problems. */
export function listText(services: readonly DetailedServiceStatus[]): string {
  if (services.length === 0) return "This node runs no service that was made with defineService.\n";
  const rows = services.map(({ name, state, version, members, bytes, pendingTimers }) => [
    name,
    state,
    version === 0 ? UNKNOWN : version,
    members.map(({ nodeId }) => nodeId).join(",") || UNKNOWN,
    bytes === 0 ? UNKNOWN : sizeText(bytes),
    count(pendingTimers),
  ]);
  const remarks = services.flatMap((service) => [
    ...(service.state === "serving" ? [] : [unavailability(service)!]),
    ...service.problems.map(
      ({ kind, text }) => `Service ${service.name}${kind === "restore" ? ":" : " has a problem."} ${text}`,
    ),
  ]);
  return paragraphs([
    table([["NAME", "STATUS", "VERSION", "MEMBERS", "SIZE", "TIMERS"], ...rows]),
    remarks.map((remark) => escapeControls(remark)),
  ]);
}

export function statusText(status: DetailedServiceStatus, { localId, names }: Nodes): string {
  const { version, declaredVersion, waitingFor, members, operations, applied, bytes, limitBytes } = status;
  const running = version === 0 ? "not known yet" : `${version}`;
  const facts = [
    [
      "Service:",
      `${status.name} (id ${status.id}, ${status.requireQuorum ? "requires" : "needs no"} quorum)`,
    ],
    ["Status:", `${status.state} on node ${localId}`],
    ...(status.reason === null ? [] : [["Reason:", status.reason]]),
    ...(waitingFor.length === 0 ? [] : [["Waiting for:", describeNodes(waitingFor)]]),
    ...status.problems.map(({ kind, text }) => [kind === "restore" ? "Information:" : "Problem:", text]),
    [
      "Version:",
      version === declaredVersion ? running : `${running}; this node's code has ${declaredVersion}`,
    ],
    ["State size:", bytes === 0 ? "not measured yet" : `${sizeText(bytes)} of ${sizeText(limitBytes)}`],
    ...(status.heapLimitBytes === 0
      ? []
      : [["Heap:", `${sizeText(status.heapBytes)} of ${sizeText(status.heapLimitBytes)}`]]),
    ["Journal size:", sizeText(status.journalBytes)],
    ["Pending timers:", count(status.pendingTimers)],
    ["Errors in the code:", count(status.errors)],
    ...(applied === null ? [] : [["Entries applied:", count(applied)]]),
  ];
  const memberRows = members.map(({ nodeId, stored }) => [
    nodeId === localId ? `${nodeId} (local)` : nodeId,
    names.get(nodeId) || UNKNOWN,
    stored === null ? UNKNOWN : count(stored),
  ]);
  const operationRows = operations.map((operation) => [
    operation.name,
    operation.kind,
    count(operation.calls),
    count(operation.errors),
    meanLatency(operation),
  ]);
  return paragraphs([
    table(facts),
    members.length === 0 ? [] : table([["MEMBER", "NAME", "ENTRIES ON DISK"], ...memberRows]),
    operations.length === 0
      ? []
      : table([["OPERATION", "KIND", "CALLS", "ERRORS", "MEAN TIME"], ...operationRows]),
    consumerTable(status.consumers),
  ]);
}

export function consumersText(serviceName: string, consumers: readonly ConsumerStatus[]): string {
  return consumers.length === 0
    ? `Service ${serviceName} has no consumers.\n`
    : paragraphs([consumerTable(consumers)]);
}

function consumerTable(consumers: readonly ConsumerStatus[]): string[] {
  const rows = consumers.map(({ name, nodeId, events, bytes, limitBytes, oldestMs, missed }) => [
    name,
    nodeId === null ? "none" : `on node ${nodeId}`,
    count(events),
    `${sizeText(bytes)} of ${sizeText(limitBytes)}`,
    oldestMs === null ? UNKNOWN : new Date(oldestMs).toJSON(),
    count(missed),
  ]);
  return rows.length === 0
    ? []
    : table([["CONSUMER", "SUBSCRIBER", "EVENTS", "BACKLOG", "OLDEST", "MISSED"], ...rows]);
}

function meanLatency({ latency }: OperationStatus): string {
  return latency.count === 0 ? UNKNOWN : duration(latency.sumMs / latency.count);
}

function count(number: number): string {
  return number.toLocaleString("en");
}

/** Returns "512 B", "1.5 KiB" or "100 MiB". */
function sizeText(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(1, bytes)) / 10), units.length - 1);
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${units[power]}`;
}

/** Returns lines with aligned columns. A cell cannot break its line. */
function table(rows: readonly (readonly (string | number)[])[]): string[] {
  const cells = rows.map((row) => row.map((cell) => escapeControls(`${cell}`)));
  const widths = cells[0]!.map((_, column) => Math.max(...cells.map((row) => row[column]!.length)));
  return cells.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column]!))
      .join("  ")
      .trimEnd(),
  );
}

function paragraphs(parts: readonly (readonly string[])[]): string {
  return `${parts.flatMap((lines) => (lines.length === 0 ? [] : [lines.join("\n")])).join("\n\n")}\n`;
}
