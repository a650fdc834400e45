import { type Cause, problem } from "./cause.ts";
import type { Evidence } from "./evidence.ts";
import { reportsOf } from "./peer-link.ts";
import { distinct, nodeNames } from "./wording.ts";

/** Reports that this ring grants no locks. Lost quorum and missing members are symptoms already, and explain that. */
export function causesInLocks(evidence: Evidence): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers" || daemon.quorate === false) return [];
  const isMember = (id: number) => daemon.nodes.some((node) => node.nodeId === id && node.isMember);
  const waiting = reportsOf(daemon).filter(({ nodeId, lockRefusal }) => lockRefusal && isMember(nodeId));
  return distinct(waiting.map(({ lockRefusal }) => lockRefusal)).map((reason) => {
    const nodeIds = waiting.filter(({ lockRefusal }) => lockRefusal === reason).map(({ nodeId }) => nodeId);
    return problem(
      "locks-waiting",
      `The lock service on ${nodeNames(evidence, nodeIds)} reports: ${reason}`,
      [],
    );
  });
}
