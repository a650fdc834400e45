import type { PageNode, PageVotes } from "../src/exporter/page-state.ts";
import { isCurrent, type LiveView } from "./live-view.ts";

interface Verdict {
  readonly text: string;
  /** A class of page.css. */
  readonly style: "unknown" | "good" | "degraded" | "bad";
}

/** Summarizes the cluster's state for the page's header and title. */
export function verdictOf(view: LiveView): Verdict {
  if (!isCurrent(view)) return { text: "unknown", style: "unknown" };
  if (view.cluster?.quorate === null) return { text: "changing", style: "unknown" };
  if (!view.cluster?.quorate) return { text: "not quorate", style: "bad" };
  const faults = [...missingNodes(view.cluster.nodes), ...deadLinks(view.cluster.nodes)];
  return { text: ["quorate", ...faults].join(", "), style: faults.length === 0 ? "good" : "degraded" };
}

/** Explains a verdict that the count of the votes does not suggest. Returns null if there is nothing to explain. */
export function verdictReason(
  quorate: boolean,
  { present, needed, waitForAll, device }: PageVotes,
): string | null {
  if (quorate === present >= needed) return null;
  if (!quorate)
    return waitForAll
      ? "Quorum is withheld until all nodes are present (wait_for_all), or a new ring has formed."
      : "Quorum is withheld until a new ring has formed.";
  return device === null
    ? "The tie breaker gives this partition quorum."
    : "The quorum device gives this partition quorum (master_wins).";
}

function missingNodes(nodes: readonly PageNode[]): string[] {
  const count = nodes.filter(({ isMember }) => !isMember).length;
  return count === 0 ? [] : [`${count} ${count === 1 ? "node" : "nodes"} missing`];
}

/** Only the links to members count, because those to a missing node are expected to be down. */
function deadLinks(nodes: readonly PageNode[]): string[] {
  const links = nodes.filter(({ isMember }) => isMember).flatMap((node) => node.links);
  const dead = links.filter(({ connected }) => connected === false);
  return [...new Set(dead.map(({ link }) => `link ${link} down`))].sort();
}
