import type { MembershipRecord } from "@corosync/client";
import { withNodelists } from "@corosync/client/internal";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import {
  clusterRemark,
  describeCause,
  describeLeft,
  describeObservation,
  describeQuarantine,
  namesAsRecorded,
} from "@corosync/virtual-synchrony/internal";
import { ringIdText } from "./report.ts";

/** What was noted within this time of a new ring is shown as a part of it. Later events have lines of their own. */
const WITH_RING_MS = 500;

/** Formats the membership changes and their reasons, oldest first, in local time and with the names of their time. */
export function historyText(history: readonly MembershipRecord[], today: RecordedNodelist): string {
  return withNodelists(history)
    .flatMap((record) => recordLines(record, today))
    .join("");
}

function recordLines(record: MembershipRecord, today: RecordedNodelist): string[] {
  const { time, ringId, members, reason, nodelist, quarantines = [], observations = [] } = record;
  const name = namesAsRecorded(nodelist, today);
  const nodes = (nodeIds: readonly number[]) => nodeIds.map(name).join(", ");
  const isLater = (one: { readonly time: Date }) => one.time.getTime() - time.getTime() > WITH_RING_MS;
  const later = [
    ...observations
      .filter(isLater)
      .map((one) => [one.time, `observed: ${describeObservation(one, name)}`] as const),
    ...quarantines.map((one) => [one.time, describeQuarantine(one, name)] as const),
  ].sort(([a], [b]) => a.getTime() - b.getTime());
  return [
    `${localTime(time)}  ${nodes(members)}  (ring ${ringIdText(ringId)}${clusterRemark(nodelist, today)})\n`,
    ...observations
      .filter((one) => !isLater(one))
      .map((one) => `    observed: ${describeObservation(one, name)}\n`),
    ...reason.left.map((one) => `    left: ${nodes(one.nodeIds)} (${describeLeft(one, name)})\n`),
    ...reason.joined.map((one) => `    joined: ${nodes(one.nodeIds)} (${one.text})\n`),
    `    because ${describeCause(reason.cause, name)}\n`,
    ...later.map(([at, text]) => `${localTime(at)}  ${text}\n`),
  ];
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
    history: history.map(({ time, ringId, members, nodelist, reason, quarantines, observations }) => ({
      time: time.toISOString(),
      ringId: ringIdText(ringId),
      members,
      nodelist,
      ...reason,
      quarantines,
      observations,
    })),
  });
}
