import { invariantViolated } from "@corosync/support";
import type { Harm, Opinion } from "../../wire/stability-probe.ts";

/**
 * One node's judgement of a peer: whether the peer misses unusually many probes (`isSuspect`), and which harm to the
 * ring the node accuses the peer of, if any (`accusation`).
 */
export type Finding = Pick<Opinion, "isSuspect" | "accusation">;

/**
 * Every node's suspicions and accusations. The outer key is the id of the observing node, and the inner key is the id
 * of the observed node.
 */
export type Findings = ReadonlyMap<number, ReadonlyMap<number, Finding>>;

/**
 * Returns true if the finding is negative: the observer suspects the observed node of losing packets, or accuses it of
 * harming the ring.
 */
export function isComplaint(finding: Finding): boolean {
  return finding.isSuspect || finding.accusation !== null;
}

/**
 * Chooses the nodes that this node *opposes*, which means that it votes for their quarantine (spec totem 6.8). The
 * nodes are chosen so that no remaining node accuses another remaining node of harming the ring.
 *
 * An accusation shows only that two nodes cannot share a ring, and not which of the two is at fault. The nodes are
 * therefore ranked, beginning with the node that the fewest nodes suspect or accuse. In that order, each node is kept
 * unless it accuses, or is accused by, a node that has already been kept. Nodes with the same findings make the same
 * choice, except that a node never opposes itself.
 *
 * For example, node 1 of five learns that nodes 2 and 3 accuse node 5, and that node 5 accuses node 2. The ranking is
 * 3, 4, 2, 5. Node 1 keeps nodes 3, 4 and 2, and opposes node 5.
 *
 * @param isQuarantined tells whether a node is already quarantined. Such nodes rank last, so that chance does not
 *   reverse an earlier decision.
 * @returns the harm that is the reason for each vote, by the id of the opposed node
 */
export function chooseOpposed(
  nodeId: number,
  others: readonly number[],
  findings: Findings,
  isQuarantined: (nodeId: number) => boolean,
): ReadonlyMap<number, Harm> {
  const complaints = new Map<number, number>();
  /** For each node, the nodes that it accuses or is accused by. Most of these lists are empty. */
  const rivals = new Map([nodeId, ...others].map((id) => [id, [] as number[]]));
  for (const [observer, observed] of findings)
    for (const [id, finding] of observed) {
      if (isComplaint(finding)) complaints.set(id, (complaints.get(id) ?? 0) + 1);
      if (finding.accusation === null) continue;
      rivals.get(id)?.push(observer);
      rivals.get(observer)?.push(id);
    }
  const ranked = others.toSorted(
    (a, b) =>
      Number(isQuarantined(a)) - Number(isQuarantined(b)) ||
      (complaints.get(a) ?? 0) - (complaints.get(b) ?? 0) ||
      a - b,
  );
  const accusation = (by: number, of: number) => findings.get(by)?.get(of)?.accusation;
  const kept = new Set([nodeId]);
  const opposed = new Map<number, Harm>();
  for (const id of ranked) {
    if (!rivals.get(id)!.some((other) => kept.has(other))) {
      kept.add(id);
      continue;
    }
    const [harm] = [...kept].flatMap((other) => accusation(other, id) ?? accusation(id, other) ?? []);
    opposed.set(
      id,
      harm ?? invariantViolated(`node ${id} conflicts with another node, but neither accuses the other`),
    );
  }
  return opposed;
}
