import type { MembershipRecord } from "@corosync/client";
import {
  describeCause,
  describeLeft,
  describeObservation,
  describeQuarantine,
} from "@corosync/virtual-synchrony/internal";
import type { NodeNaming } from "./node-names.ts";
import { ringIdText } from "./report.ts";

/** Formats the membership changes and their reasons, oldest first, in local time and with nodelist names. */
export async function historyText(
  history: readonly MembershipRecord[],
  naming: Pick<NodeNaming, "nodelist">,
): Promise<string> {
  const names = await naming.nodelist();
  const name = (nodeId: number) => names.get(nodeId) ?? `node ${nodeId}`;
  const nodes = (nodeIds: readonly number[]) => nodeIds.map(name).join(", ");
  const lines = history.flatMap(({ time, ringId, members, reason, quarantines = [], observations = [] }) => [
    `${localTime(time)}  ${nodes(members)}  (ring ${ringIdText(ringId)})\n`,
    ...observations.map((one) => `    observed: ${describeObservation(one, name)}\n`),
    ...reason.left.map((one) => `    left: ${nodes(one.nodeIds)} (${describeLeft(one, name)})\n`),
    ...reason.joined.map((one) => `    joined: ${nodes(one.nodeIds)} (${one.text})\n`),
    `    because ${describeCause(reason.cause, name)}\n`,
    ...quarantines.map((one) => `${localTime(one.time)}  ${describeQuarantine(one, name)}\n`),
  ]);
  return lines.join("");
}

/** Formats a time with the year first, so that it sorts, and with milliseconds, for comparing nodes' logs. */
export function localTime(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000)
    .toISOString()
    .replace("T", " ")
    .slice(0, -1);
}

/** Formats the history as one line of JSON. */
export function historyJson(history: readonly MembershipRecord[]): string {
  return JSON.stringify({
    history: history.map(({ time, ringId, members, reason, quarantines, observations }) => ({
      time: time.toISOString(),
      ringId: ringIdText(ringId),
      members,
      ...reason,
      quarantines,
      observations,
    })),
  });
}
