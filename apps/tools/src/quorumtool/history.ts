import type { MembershipRecord, NodesReason } from "@corosync/client";
import type { NodeNaming } from "./node-names.ts";
import { ringIdText } from "./report.ts";

const NODE = /\bnode (\d+)/g;

/** Formats the membership changes and their reasons, oldest first, in local time and with nodelist names. */
export async function historyText(
  history: readonly MembershipRecord[],
  naming: Pick<NodeNaming, "nodelist">,
): Promise<string> {
  const text = history.map(changeText).join("");
  const names = await naming.nodelist();
  return text.replace(NODE, (node, nodeId) => names.get(Number(nodeId)) ?? node);
}

function changeText({ time, ringId, members, reason }: MembershipRecord): string {
  const { cause, left, joined } = reason;
  const lines = [
    `${localTime(time)}  ${nodes(members)}  (ring ${ringIdText(ringId)})`,
    ...left.map((one) => nodesText("left", one)),
    ...joined.map((one) => nodesText("joined", one)),
    `    because ${cause.text}`,
  ];
  return `${lines.join("\n")}\n`;
}

function nodesText(what: string, { nodeIds, text }: NodesReason<string>): string {
  return `    ${what}: ${nodes(nodeIds)} (${text})`;
}

function nodes(nodeIds: readonly number[]): string {
  return nodeIds.map((nodeId) => `node ${nodeId}`).join(", ");
}

/** Formats a time with the year first, so that it sorts, and with milliseconds, for comparing nodes' logs. */
function localTime(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000)
    .toISOString()
    .replace("T", " ")
    .slice(0, -1);
}

/** Formats the history as one line of JSON. */
export function historyJson(history: readonly MembershipRecord[]): string {
  return JSON.stringify({
    history: history.map(({ time, ringId, members, reason }) => ({
      time: time.toISOString(),
      ringId: ringIdText(ringId),
      members,
      ...reason,
    })),
  });
}
