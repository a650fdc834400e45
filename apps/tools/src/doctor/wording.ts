import { nameOrAddress } from "@corosync/client/internal";
import type { Evidence } from "./evidence.ts";

/** Returns `node 3 (gamma)`, or `this node`. */
export function nodeName({ daemon }: Evidence, nodeId: number): string {
  if (daemon.state !== "answers") return `node ${nodeId}`;
  if (nodeId === daemon.nodeId) return "this node";
  const node = daemon.nodes.find((one) => one.nodeId === nodeId);
  const name = node === undefined ? "" : nameOrAddress(node);
  return name === "" ? `node ${nodeId}` : `node ${nodeId} (${name})`;
}

/** Returns `node 2 (beta) and node 3 (gamma)`. */
export function nodeNames(evidence: Evidence, nodeIds: readonly number[]): string {
  return listed(distinct(nodeIds).map((nodeId) => nodeName(evidence, nodeId)));
}

/** Returns `a, b and c`. */
export function listed(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Returns `350 ms`, `2.5 s`, `40 s`, `12 min` or `5 h`. */
export function duration(ms: number): string {
  if (ms < 1000) return `${ms < 10 ? Number(ms.toFixed(1)) : Math.round(ms)} ms`;
  if (ms < 120_000) return `${Number((ms / 1000).toFixed(ms < 10_000 ? 1 : 0))} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}

/** Returns `once, 5 s ago` or `12 times in the last 60 s, most recently 5 s ago`. */
export function howOften(agesMs: readonly number[]): string {
  const last = `${duration(Math.min(...agesMs))} ago`;
  if (agesMs.length === 1) return `once, ${last}`;
  return `${agesMs.length} times in the last ${duration(Math.max(...agesMs))}, most recently ${last}`;
}

export function distinct<T>(items: readonly T[]): readonly T[] {
  return [...new Set(items)];
}
