import { invariantViolated } from "@corosync/support";
import type { Harm, Opinion } from "../../wire/stability-probe.ts";

/** What one node has observed about another. */
export type Finding = Pick<Opinion, "isSuspect" | "accusation">;

/** What each node has observed about the others, by the id of the observer and then of the observed. */
export type Findings = ReadonlyMap<number, ReadonlyMap<number, Finding>>;

/** Whether the observer suspects or accuses the node. */
export function isComplaint(finding: Finding): boolean {
  return finding.isSuspect || finding.accusation !== null;
}

/**
 * Chooses the nodes that this one opposes, which means that it votes for their quarantine. They are chosen so that none
 * of the remaining nodes accuses another (spec totem 6.8).
 *
 * An accusation shows only that two nodes cannot share a ring, and not which of them is at fault. The nodes are
 * therefore ranked by how few nodes suspect or accuse them. In that order, each is kept unless it accuses, or is
 * accused by, a node that has already been kept. Nodes with the same findings make the same choice, except that none
 * opposes itself.
 *
 * @param isQuarantined such nodes rank last, so that a decision is not reversed by chance
 */
export function chooseOpposed(
  nodeId: number,
  others: readonly number[],
  findings: Findings,
  isQuarantined: (nodeId: number) => boolean,
): ReadonlyMap<number, Harm> {
  const complaints = new Map<number, number>();
  /** For each node, those that it accuses or is accused by. Few nodes have any. */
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
