/**
 * Decides whether this node's ring has the majority that locks need in addition to quorum.
 *
 * Quorum alone is not enough. Without a quorum provider every ring is quorate, and `two_node`, `last_man_standing` or
 * lowered expected votes can make two rings quorate at once. So a ring must also be a majority of the nodelist, by the
 * rule of defined services. Every ring member counts, whether or not it runs the lock service.
 *
 * Majorities of two different nodelists need not share a node. The members therefore announce their nodelists, and a
 * ring must also be a majority of the *former* nodelists: those of the last ring that granted locks.
 *
 * Example: node 3 of three is cut off, and reloads a file that lists only node 3. It is then a majority of its own
 * nodelist, but not of the former nodelist, under which nodes 1 and 2 are still granting locks.
 *
 * A former nodelist does not count if all its absent nodes have shut down cleanly and have been removed. No ring is
 * granting locks under such a list. That is the case when `corosync-cluster remove` takes node 1 out of a pair.
 */
import type { ServiceHost, SyncStart } from "@corosync/engine";
import {
  type ConfigurationChange,
  isMajority,
  namesAllNodes,
  type Voters,
  votersOf,
} from "@corosync/engine/internal";

/** The key that a program sets in the configuration map if nodes that are not in the nodelist can join. */
export const OPEN_KEY = "nodelist.open";

/** One node's view of the majorities that its ring needs. */
export class Majority {
  #members: readonly number[] = [];
  #formerLists: readonly Voters[] = [];
  /** The nodes that have left this node's ring with a clean shutdown, and have not been members since. */
  readonly #stopped = new Set<number>();
  /** The members of the ring that an administrator has forced to continue, with one vote each. */
  #forced: Voters | null = null;

  constructor(readonly host: ServiceHost) {}

  /**
   * The nodes of this node's configuration, with their votes. The list is empty if the nodes are not known, and null if
   * quorum alone decides.
   */
  get voters(): Voters | null {
    const { map, quorum } = this.host;
    const voters = votersOf(map, this.#members);
    if (!quorum.hasProvider) return voters;
    // A quorum device gives its votes to one ring, and embedded peers count a majority of their own voters.
    const hasDevice =
      Boolean(map.string("quorum.device.model")) &&
      map.number("runtime.votequorum.qdevice_can_operate", "u8") !== 0;
    return hasDevice || map.has(OPEN_KEY) || voters.length === 0 ? null : voters;
  }

  /** Whether an administrator has waived the majority. If a forced ring splits, only one part remains forced. */
  get isForced(): boolean {
    return this.#forced !== null && isMajority(this.#forced, this.#members);
  }

  /** Whether the ring is forced, or is a majority of this node's nodelist. */
  get ofOwnList(): boolean {
    const { voters } = this;
    return voters === null || this.isForced || isMajority(voters, this.#members);
  }

  /** Whether the ring is forced, or is a majority of all former nodelists. */
  get ofFormerLists(): boolean {
    if (this.voters === null || this.isForced) return true;
    return this.#bindingLists.every((list) => isMajority(list, this.#members));
  }

  /** The former nodelists under which another ring may still be granting locks. */
  get #bindingLists(): readonly Voters[] {
    const listed = new Set(this.voters?.map(({ nodeId }) => nodeId));
    const isRetired = (nodeId: number) => this.#stopped.has(nodeId) && !listed.has(nodeId);
    return this.#formerLists.filter((list) =>
      list.some(({ nodeId }) => !this.#members.includes(nodeId) && !isRetired(nodeId)),
    );
  }

  /** The ids of the absent nodes that have votes in a nodelist of which the ring is no majority. */
  get awaited(): number[] {
    const lists = [this.voters ?? [], ...this.#bindingLists].filter(
      (list) => !isMajority(list, this.#members),
    );
    const voting = new Set(lists.flat().flatMap(({ nodeId, votes }) => (votes > 0 ? [nodeId] : [])));
    return [...voting.difference(new Set(this.#members))].sort((a, b) => a - b);
  }

  /** Returns true if every earlier ring that granted locks without being forced had one of these ring members. */
  overlapsEarlierRings(nodeIds: readonly number[]): boolean {
    const { voters } = this;
    if (voters === null) return nodeIds.length === this.#members.length;
    return [voters, ...this.#formerLists].every((list) => isMajority(list, nodeIds));
  }

  /** A force ends when any node joins the ring, because the absent nodes may then be reachable. */
  ringFormed({ members, transitional }: SyncStart): void {
    this.#members = members;
    for (const nodeId of members) this.#stopped.delete(nodeId);
    if (members.some((nodeId) => !transitional.includes(nodeId))) this.#forced = null;
  }

  /** Records the nodes that have left the ring because they shut down. */
  nodesLeft({ reason }: ConfigurationChange): void {
    for (const { kind, nodeIds } of reason?.left ?? [])
      if (kind === "shutDown") for (const nodeId of nodeIds) this.#stopped.add(nodeId);
  }

  force(): void {
    this.#forced = this.#members.map((nodeId) => ({ nodeId, votes: 1 }));
  }

  /** Replaces the former nodelists. A list without all node ids cannot be compared with a later ring. */
  remember(lists: readonly Voters[]): void {
    const distinct = new Map(lists.filter(namesAllNodes).map((list) => [JSON.stringify(list), list]));
    this.#formerLists = [...distinct.values()];
  }
}
