import type { ServiceStatus } from "@corosync/client";
import { type Cause, problem } from "./cause.ts";
import type { DaemonAnswers, Evidence } from "./evidence.ts";
import { reportsOf } from "./peer-link.ts";
import { distinct, nodeNames } from "./wording.ts";

type ServiceOnNode = ServiceStatus & { readonly nodeId: number };

/** Returns the faults that the nodes report of their services. Nodes that report the same share one cause. */
export function causesInServices(evidence: Evidence): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  const services = servicesOf(daemon);
  // Lost quorum and missing members are symptoms already, and explain why a service waits.
  const isInQuorateRing = (id: number) =>
    daemon.quorate !== false && daemon.nodes.some(({ nodeId, isMember }) => nodeId === id && isMember);
  const unavailable = services.filter(
    ({ state, nodeId }) =>
      state === "stopped" || (["waiting", "inactive"].includes(state) && isInQuorateRing(nodeId)),
  );
  const causes: Cause[] = [];
  for (const { service, nodeIds } of grouped(unavailable, ["name", "state", "reason"])) {
    const { name, state, reason } = service;
    const text = `The service "${name}" is ${state} on ${nodeNames(evidence, nodeIds)}.`;
    causes.push(
      problem(
        state === "stopped" ? "service-stopped" : "service-waiting",
        text,
        reason === null ? [] : [reason],
      ),
    );
  }
  for (const { service, nodeIds } of grouped(services, ["name", "problem"])) {
    if (service.problem === null || service.isInformation) continue;
    const text = `The service "${service.name}" has a problem on ${nodeNames(evidence, nodeIds)}.`;
    causes.push(problem("service-problem", text, [service.problem]));
  }
  return causes;
}

/** Describes each service in one line, or in several if its state or its versions differ between the nodes. */
export function serviceLines(evidence: Evidence): readonly string[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  // The nodes measure the size at different times, so the first node's stands for all.
  const groups = grouped(servicesOf(daemon), [
    "name",
    "state",
    "version",
    "declaredVersion",
    "isInformation",
  ]);
  return groups.map(({ service, nodeIds }) => {
    const { name, state, version, declaredVersion, bytes } = service;
    const declared = declaredVersion === version ? "" : ` (the code has version ${declaredVersion})`;
    const where = nodeIds.length === daemon.nodes.length ? "all nodes" : nodeNames(evidence, nodeIds);
    const information = service.isInformation ? `. ${service.problem}` : "";
    return `${name}: ${state}, version ${version}${declared}, ${bytes.toLocaleString("en")} bytes, on ${where}${information}`;
  });
}

function servicesOf(daemon: DaemonAnswers): readonly ServiceOnNode[] {
  return reportsOf(daemon)
    .flatMap(({ nodeId, services }) => services.map((service) => ({ ...service, nodeId })))
    .sort((a, b) => a.name.localeCompare(b.name));
}

/** Groups the services that are equal in `fields`, and returns the first of each group with the nodes of all. */
function grouped(services: readonly ServiceOnNode[], fields: readonly (keyof ServiceStatus)[]) {
  const keyOf = (service: ServiceStatus) => JSON.stringify(fields.map((field) => service[field]));
  return distinct(services.map(keyOf)).map((key) => {
    const group = services.filter((service) => keyOf(service) === key);
    return { service: group[0]!, nodeIds: group.map(({ nodeId }) => nodeId) };
  });
}
