import type { Greeting } from "./messages.ts";

/** Tracks the cluster's nodes, to decide whether an absent member can return with a newer state. */
export class ClusterNodes {
  /** Nodes in the ring. */
  ring: readonly number[] = [];
  /** All nodes that can have a member, or null until they are known. An empty list means the nodes in the ring. */
  listed: readonly number[] | null = null;
  /** Nodes that are known to be dead. */
  dead: readonly number[] = [];

  /** @param keepsDisks whether members store their state on disk, so that it survives a restart */
  constructor(readonly keepsDisks: boolean) {}

  /** Whether all nodes that may have a member are in the ring. */
  get isWhole(): boolean {
    return this.listed?.every((nodeId) => this.#isHere(nodeId)) ?? false;
  }

  /**
   * Whether no absent disk can hold a newer state. This is true when every node has a member present, and so is every
   * voter that any greeting names. Dead nodes are ignored.
   * @param greetings the greetings of the members that are present
   */
  areDisksHere(greetings: readonly Greeting[]): boolean {
    const here = greetings.map(({ id }) => id);
    const nodes = this.listed?.length ? this.listed : this.ring;
    return (
      nodes.every((nodeId) => this.dead.includes(nodeId) || here.some((id) => nodeOf(id) === nodeId)) &&
      greetings.every(({ voters }) => voters.every((id) => here.includes(id) || !this.#isAlive(nodeOf(id))))
    );
  }

  /** Whether an absent member can return with its state intact. */
  mayReturn(id: string, present: readonly string[]): boolean {
    if (!this.#isAlive(nodeOf(id))) return false;
    if (!this.keepsDisks) return !this.ring.includes(nodeOf(id));
    // If a member has the same disk under another id, it found the disk empty, so the old state is gone.
    return !present.some((other) => diskOf(other) === diskOf(id));
  }

  /** Whether a node is presumed alive: it belongs to the cluster and has not been declared dead. */
  #isAlive(nodeId: number): boolean {
    const isListed = !this.listed?.length || this.listed.includes(nodeId);
    return isListed && !this.dead.includes(nodeId);
  }

  #isHere(nodeId: number): boolean {
    return this.ring.includes(nodeId) || this.dead.includes(nodeId);
  }

  /** Describes which members or nodes are missing when there is no majority. */
  whoIsMissed(voters: readonly string[], present: readonly string[]): string {
    if (this.keepsDisks) {
      const away = voters.filter((id) => !present.includes(id));
      if (away.length > 0)
        return `there is no majority of those that keep the state: ${away.join(", ")} are away`;
      const nodes = this.listed?.filter((nodeId) => !present.some((id) => nodeOf(id) === nodeId)) ?? [];
      return `the first start needs a member on every node, and there is none on ${nodes.join(", ")}`;
    }
    const nodes = this.listed?.filter((nodeId) => !this.#isHere(nodeId)) ?? [];
    if (nodes.length === 0) return "members that lost their engines have some seconds to come back";
    return `there is no majority here, and the state may go on elsewhere: nodes ${nodes.join(", ")} are away`;
  }
}

function nodeOf(id: string): number {
  return Number(id.slice(0, id.indexOf(".")));
}

/** Returns the node and disk parts of a member id, without the random suffix. */
function diskOf(id: string): string {
  return id.slice(0, id.lastIndexOf("."));
}
