import { TestRing } from "@corosync/engine/testing";
import type { VotequorumEngineOptions } from "@corosync/votequorum";
import { configuration, type QuorumKeys, VoteNode, type WriteKeys } from "./vote-node.ts";

/** Nodes with votequorum alone, which may make a synchronization wait. */
export class VoteCluster {
  readonly #ring = new TestRing<VoteNode>();
  readonly nodes = this.#ring.nodes;
  #change = this.#ring.change();

  /** The arguments configure the nodes of `boot`: nodes 1 to `size` have one vote each. */
  constructor(
    readonly size = 0,
    readonly quorumKeys: QuorumKeys = {},
    readonly optionsOf?: (nodeId: number) => VotequorumEngineOptions,
  ) {}

  /** Starts these nodes with the cluster's configuration. */
  boot(...nodeIds: readonly number[]): void {
    const keys = configuration(new Array(this.size).fill(1), this.quorumKeys);
    for (const nodeId of nodeIds) this.start(nodeId, keys, this.optionsOf?.(nodeId));
  }

  /** Whether each of these nodes is quorate. */
  says(...nodeIds: readonly number[]): boolean[] {
    return nodeIds.map((nodeId) => this.#ring.node(nodeId).quorum.quorate);
  }

  /** A node boots and forms a ring alone. */
  start(nodeId: number, keys: WriteKeys, options: VotequorumEngineOptions = {}): VoteNode {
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
