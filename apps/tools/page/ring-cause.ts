import type { PageRing } from "../src/exporter/page-state.ts";

/** Whether the cause of a ring only repeats why its nodes left. */
export function repeatsDepartures({ cause, changes }: Pick<PageRing, "cause" | "changes">): boolean {
  if (cause === null || cause.by.length === 0) return false;
  return cause.by.every((nodeId, index) => {
    const departure = changes.find(({ what, nodeIds }) => what === "left" && nodeIds.includes(nodeId));
    return departure?.why?.kind === (cause.evidence?.[index] ?? cause.kind);
  });
}
