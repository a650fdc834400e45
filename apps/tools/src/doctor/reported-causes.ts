import { shellPath } from "@corosync/support";
import { type Cause, onNode, problem } from "./cause.ts";
import type { DaemonAnswers, Evidence, NodeReport } from "./evidence.ts";
import { isAlarming, isDuring, longPauses, unplannedRings } from "./history.ts";
import { reportsOf } from "./peer-link.ts";
import type { Symptom } from "./symptoms.ts";
import { capitalized, duration, howOften, listed, nodeName, nodeNames } from "./wording.ts";

/** A pause of this age may have disturbed the measurement. */
const PRESENT_MS = 5000;
/** The share of its time that a node must wait for a CPU to count as starved. */
const STARVED_SHARE = 0.6;

const INTERFACE_FAULTS = new Map<string | undefined, readonly [Cause["name"], string]>([
  [
    "no-carrier",
    ["no-carrier", "has no carrier: check its cable, the switch port, or the host at the other end"],
  ],
  ["disabled", ["interface-down", "is disabled"]],
  ["address-missing", ["address-missing", "has lost its address"]],
]);

/** Passes on the faults that the nodes state themselves. */
export function reportedCauses(evidence: Evidence, symptoms: readonly Symptom[]): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  const isSlow = symptoms.some(({ name }) => ["slow-messages", "stalled", "queue-full"].includes(name));
  return reportsOf(daemon).flatMap((report) => causesOf(report, evidence, daemon, isSlow));
}

/** Whether a node was paused for so long during the measurement that its answers may have come too late. */
export function wasPaused({ pauses }: NodeReport): boolean {
  return pauses.filter(({ agoMs }) => agoMs <= PRESENT_MS).reduce((sum, { ms }) => sum + ms, 0) >= 800;
}

/** Whether a node ran too little during the measurement for latency to say anything about the network. */
export function isStarved(report: NodeReport): boolean {
  return report.cpuWaitShare >= STARVED_SHARE || wasPaused(report);
}

function causesOf(report: NodeReport, evidence: Evidence, daemon: DaemonAnswers, isSlow: boolean): Cause[] {
  const { nodeId, stall, clients: stuck } = report;
  const who = nodeName(evidence, nodeId);
  const causes = report.problems.map((text) =>
    problem("wrong-option", `${capitalized(who)} reports: ${text}`, []),
  );
  const add = (
    name: Cause["name"],
    text: string,
    seen: readonly string[],
    line: string,
    isHarmful = true,
  ) => {
    const cause = problem(name, capitalized(text), seen, onNode(evidence, nodeId, line));
    causes.push(isHarmful ? cause : { ...cause, severity: "advice" });
  };
  if (stall !== null)
    add(
      "state-directory",
      `The disk of the state directory on ${who} is not responding: a write to ${stall.path} has been waiting for ${duration(stall.ms)}.`,
      ["The node cannot join a new ring until the write has finished."],
      `findmnt -T ${shellPath(stall.path)}; dmesg | tail`,
    );
  const unresolved = report.nodes.flatMap((node) =>
    node.addresses.some(({ used }) => used === null) ? node.nodeId : [],
  );
  if (unresolved.length > 0 && !report.isC)
    add(
      "name-unresolved",
      `On ${who}, a host name of ${nodeNames(evidence, unresolved)} does not resolve. Check DNS and /etc/hosts on ${who}.`,
      ["The node has no address to send packets to, and keeps trying to resolve the host name."],
      "getent ahosts NAME   # for each ringN_addr",
    );
  // This machine's interfaces are examined directly.
  for (const { link, name, fault } of nodeId === daemon.nodeId ? [] : report.interfaces) {
    if (name !== null) continue;
    const [cause, text] = INTERFACE_FAULTS.get(fault) ?? [
      "interface-down",
      "is down or has lost its address",
    ];
    add(cause, `On ${who}, the interface of link ${link} ${text}.`, [], "ip address");
  }
  if (stuck.length > 0)
    add(
      "slow-client",
      `On ${who}, ${listed(stuck.map(({ name, pid }) => `${name || "a program"} (process ${pid})`))} ${stuck.length > 1 ? "are" : "is"} not reading messages from Corosync, or reading them too slowly.`,
      stuck.map(({ pid, queuedEvents }) => `${queuedEvents} events are queued for process ${pid}.`),
      `ps -o pid,stat,wchan,args -p ${stuck[0]!.pid}`,
    );

  const load = "vmstat 1 5   # CPU, steal time, swapping";
  if (isSlow && isStarved(report))
    add(
      "scheduling",
      `The process of ${who} is getting too little CPU time.`,
      [
        `The node's process waited for a CPU for ${Math.round(100 * report.cpuWaitShare)} % of the time${wasPaused(report) ? ", and was paused" : ""}.`,
      ],
      load,
    );
  const pauses = longPauses(report);
  const pausesAgoMs = pauses.map(({ agoMs }) => agoMs);
  const ringsAgoMs = unplannedRings(daemon).rings.map(({ agoMs }) => agoMs);
  if (pauses.length > 0)
    add(
      "daemon-paused",
      `The process of ${who} was paused for up to ${duration(Math.max(...pauses.map(({ ms }) => ms)))}.`,
      [
        `The node's process was paused (not scheduled by the system) ${howOften(pausesAgoMs)}. The token timeout is ${report.tokenMs} ms.`,
      ],
      load,
      pauses.length >= 3 ||
        isAlarming(ringsAgoMs.filter((agoMs) => pauses.some((one) => isDuring(agoMs, one)))),
    );
  const exits = report.exits.filter(({ code }) => code !== 0);
  const exitsAgoMs = exits.map(({ agoMs }) => agoMs);
  if (exits.length > 0)
    add(
      "daemon-restarted",
      `The daemon on ${who} ended and was started again ${howOften(exitsAgoMs)}.`,
      exits.slice(-3).map(({ agoMs, reason }) => `${duration(agoMs)} ago: ${reason}`),
      "journalctl -u corosync -n 50; journalctl -k | grep -i 'killed process'   # after a reset, add -b and the id of that boot to each journalctl",
      isAlarming(exitsAgoMs),
    );
  return causes;
}
