import type { ConfigurationChange, RingId } from "@corosync/virtual-synchrony";

/** Totem numbers its rings in steps of four. */
const RING_SEQUENCE_STEP = 4;

/** A ring of nodes in memory. */
export interface OrderedRing<Message> {
  readonly id: RingId;
  readonly members: readonly number[];
  /** The ring's messages so far, in total order. Each member may have delivered a different number of them. */
  readonly log: { readonly sender: number; readonly message: Message }[];
}

/** The interface that `TotalOrder` needs from a node. */
export interface OrderedNode<Message> {
  readonly nodeId: number;
  /** The node's ring, or null before it has joined one. */
  ring: OrderedRing<Message> | null;
  /** The number of messages in the ring's log that the node has processed. */
  delivered: number;
  /** Called with the next message in the ring's total order. */
  deliver(sender: number, message: Message): void;
  /**
   * Called twice for each new ring: first with the transitional configuration, and then with the regular configuration.
   */
  configurationChanged(change: ConfigurationChange): void;
}

/**
 * Simulates the ordering and membership guarantees of a ring (extended virtual synchrony) in memory, without packets.
 * The test decides when rings form, and when each member receives its next message. Subclasses decide when a multicast
 * gets its position in the total order.
 */
export class TotalOrder<Message, Node extends OrderedNode<Message>> {
  readonly nodes = new Map<number, Node>();
  /** The sequence number of each node's latest ring, as its disk would keep it. */
  readonly #sequences = new Map<number, number>();

  /** Adds a newly started node, which is not in a ring yet. */
  add<Added extends Node>(node: Added): Added {
    this.nodes.set(node.nodeId, node);
    return node;
  }

  /** Removes a node as if it had crashed. The remaining nodes notice when they form their next ring. */
  remove(nodeId: number): void {
    this.nodes.delete(nodeId);
  }

  /** Delivers at most `count` pending messages to a node, by default all. Returns true if any message was delivered. */
  catchUp(node: Node, count = Number.POSITIVE_INFINITY): boolean {
    const before = node.delivered;
    while (node.delivered - before < count && undeliveredCount(node) > 0) deliverNext(node);
    return node.delivered > before;
  }

  /**
   * Forms a ring of the nodes with these ids, and reports the configuration changes to those nodes. The first `safe`
   * messages of their old rings, by default all, count as received by every node. A later message reaches only the
   * nodes that move to the new ring together with its sender.
   */
  install(nodeIds: readonly number[], safe = Number.POSITIVE_INFINITY): OrderedRing<Message> {
    const members = [...nodeIds].sort((a, b) => a - b);
    const nodes = members.map((nodeId) => this.node(nodeId));
    const lastSequences = members.map((nodeId) => this.#sequences.get(nodeId) ?? 0);
    const sequence = Math.max(...lastSequences) + RING_SEQUENCE_STEP;
    for (const nodeId of members) this.#sequences.set(nodeId, sequence);
    const ring = { id: { representative: members[0]!, sequence }, members, log: [] };
    const moves = nodes.map((node) => {
      const survivors = node.ring === null ? [node] : nodes.filter((other) => other.ring === node.ring);
      const regularCount = regularMessageCount(node, survivors, safe);
      return { node, survivors: survivors.map(({ nodeId }) => nodeId), regularCount };
    });
    for (const { node, survivors, regularCount } of moves) leaveRing(node, survivors, regularCount, ring.id);
    for (const { node, survivors } of moves) {
      node.ring = ring;
      node.delivered = 0;
      const joined = members.filter((nodeId) => !survivors.includes(nodeId));
      node.configurationChanged({ kind: "regular", members, left: [], joined, ringId: ring.id });
    }
    return ring;
  }

  /**
   * Returns the node with this id.
   *
   * @throws Error if no such node was added
   */
  node(nodeId: number): Node {
    const node = this.nodes.get(nodeId);
    if (node === undefined) throw new Error(`node ${nodeId} was not added`);
    return node;
  }
}

/**
 * The number of messages of its old ring that a node delivers before the transitional configuration. They include all
 * that are safe, and all that any of the survivors has delivered already.
 */
function regularMessageCount(
  node: OrderedNode<unknown>,
  survivors: readonly OrderedNode<unknown>[],
  safe: number,
): number {
  const orderedCount = node.ring?.log.length ?? 0;
  const safeCount = Math.min(safe, orderedCount);
  const deliveredCounts = survivors.map(({ delivered }) => delivered);
  return Math.max(safeCount, ...deliveredCounts);
}

function undeliveredCount({ ring, delivered }: OrderedNode<unknown>): number {
  return ring === null ? 0 : ring.log.length - delivered;
}

function deliverNext<Message>(node: OrderedNode<Message>, from?: readonly number[]): void {
  const next = node.ring?.log[node.delivered];
  if (next === undefined) throw new Error(`node ${node.nodeId} has no message to deliver`);
  node.delivered++;
  const { sender, message } = next;
  if (from === undefined || from.includes(sender)) node.deliver(sender, message);
}

/** Delivers the messages up to `regularCount`, the transitional configuration, and then later ones from `survivors`. */
function leaveRing(
  node: OrderedNode<unknown>,
  survivors: readonly number[],
  regularCount: number,
  ringId: RingId,
): void {
  while (node.delivered < regularCount) deliverNext(node);
  const left = (node.ring?.members ?? []).filter((nodeId) => !survivors.includes(nodeId));
  node.configurationChanged({ kind: "transitional", members: survivors, left, joined: [], ringId });
  while (undeliveredCount(node) > 0) deliverNext(node, survivors);
}
