import type { Icmap } from "@corosync/icmap";
import { TestRing } from "@corosync/service/testing";
import type { VotequorumEngineOptions } from "@corosync/votequorum";
import { VoteNode } from "./vote-node.ts";

/** Nodes with votequorum alone, which may make a synchronization wait. */
export class VoteCluster {
  readonly #ring = new TestRing<VoteNode>();
  readonly nodes = this.#ring.nodes;
  #change = this.#ring.change();

  /** A node boots and forms a ring alone. */
  start(nodeId: number, keys: (map: Icmap) => void, options: VotequorumEngineOptions = {}): VoteNode {
    const node = this.#ring.add(new VoteNode(nodeId, keys, options));
    this.form([nodeId]);
    return node;
  }

  /** Removes a node as if it had crashed. The others have not noticed yet. */
  kill(nodeId: number): void {
    this.#ring.remove(nodeId);
  }

  /** A node unloads its services, and its last messages are delivered. */
  shutDown(nodeId: number): void {
    this.nodes.get(nodeId)!.engine.stop?.();
    this.settle();
    this.kill(nodeId);
  }

  /** Forms a ring of these members and synchronizes. @returns the members whose synchronization is waiting */
  form(members: readonly number[]): readonly number[] {
    this.#change = this.#ring.change(...members);
    const { waiting } = this.#change.next().value!;
    if (waiting.length === 0) this.activate();
    return waiting;
  }

  /** Finishes the synchronization on every member, once none has to wait. */
  activate(): void {
    for (const _ of this.#change);
  }

  settle(): void {
    this.#ring.settle();
  }
}
