import { type ConfigurationChange, MemoryGroups } from "@corosync/virtual-synchrony";
import { type OrderedNode, type OrderedRing, TotalOrder } from "./total-order.ts";

/** A message and the group that it is sent to. */
export interface GroupMessage {
  readonly group: string;
  readonly bytes: Uint8Array;
}

interface SendQueue {
  readonly messages: GroupMessage[];
  bytes: number;
}

/** The size of each of the two queues. */
const QUEUE_BYTES = 4 * 1024 * 1024;
/** Messages that one token visit may send. */
const WINDOW = 50;
/** A queued message takes up room in whole packets of this size. */
const PACKET_BYTES = 1500;
/** A bus that is still busy after this many rotations counts as stuck. */
const MAX_ROTATIONS = 10_000;

/**
 * A simulated node on a `TotalOrderBus`, with its process groups. Like a real node, it has a normal and a transitional
 * send queue, and runs callbacks after each token.
 */
export class BusNode extends MemoryGroups implements OrderedNode<GroupMessage> {
  ring: OrderedRing<GroupMessage> | null = null;
  delivered = 0;
  readonly #normal: SendQueue = { messages: [], bytes: 0 };
  readonly #transitional: SendQueue = { messages: [], bytes: 0 };
  #waitingForAcknowledge = false;

  constructor(
    nodeId: number,
    readonly queueBytes = QUEUE_BYTES,
  ) {
    super(nodeId);
  }

  override acknowledgeTransition(): void {
    this.#waitingForAcknowledge = false;
    this.#reportLevel();
  }

  /**
   * True if the node is in a ring and has queued messages, undelivered messages, or callbacks that are waiting for a
   * token.
   */
  get busy(): boolean {
    const queued = this.#normal.messages.length + this.#transitional.messages.length + this.waitingWorks;
    return this.ring !== null && (queued > 0 || this.ring.log.length > this.delivered);
  }

  /** Delivers a ring message to the local receivers of its group. */
  deliver(sender: number, { group, bytes }: GroupMessage): void {
    this.hand(group, sender, bytes);
  }

  /**
   * Reports a configuration change to all local groups. After a transitional configuration, only the transitional queue
   * is sent until `acknowledgeTransition` is called.
   */
  configurationChanged(change: ConfigurationChange): void {
    if (change.kind === "transitional") {
      this.#waitingForAcknowledge = true;
      this.#reportLevel();
    }
    this.notify(change);
  }

  /** Moves at most `window` queued messages into the ring's total order. `window` defaults to 50. */
  send(window = WINDOW): void {
    const usable = this.#waitingForAcknowledge ? [this.#transitional] : [this.#transitional, this.#normal];
    let left = window;
    for (const queue of usable) {
      for (const message of queue.messages.splice(0, left)) {
        left--;
        if (this.ring === null) throw new Error(`node ${this.nodeId} sends without a ring`);
        this.ring.log.push({ sender: this.nodeId, message });
        this.#account(-cost(message.bytes.length), queue);
      }
    }
  }

  /** Simulates that this node passes on the token, which runs the callbacks that are waiting for a token. */
  token(): void {
    this.tokenPassed();
  }

  protected override queue(group: string, bytes: Uint8Array, name: "current" | "normal"): boolean {
    const queue = name === "normal" ? this.#normal : this.#queueInUse;
    if (queue.bytes + cost(bytes.length) > this.queueBytes) return false;
    queue.messages.push({ group, bytes });
    this.#account(cost(bytes.length), queue);
    return true;
  }

  get #queueInUse(): SendQueue {
    return this.#waitingForAcknowledge ? this.#transitional : this.#normal;
  }

  #account(bytes: number, queue: SendQueue): void {
    queue.bytes += bytes;
    this.#reportLevel();
  }

  #reportLevel(): void {
    this.filled((100 * this.#queueInUse.bytes) / this.queueBytes);
  }
}

function cost(bytes: number): number {
  return (Math.floor(bytes / PACKET_BYTES) + 1) * PACKET_BYTES;
}

/** The members in the order of the ring, beginning with `first` if it is one of them. */
function visitingOrder(members: readonly number[], first: number | undefined): readonly number[] {
  if (first === undefined || !members.includes(first)) return members;
  const start = members.indexOf(first);
  return [...members.slice(start), ...members.slice(0, start)];
}

/**
 * Simulates rings of process groups in memory, with tokens that the test moves. Use it to test executives and other
 * users of process groups.
 */
export class TotalOrderBus<Node extends BusNode = BusNode> extends TotalOrder<GroupMessage, Node> {
  /**
   * Performs one token rotation in every ring. In the ring that contains the node `first`, the rotation starts at that
   * node.
   */
  rotate(first?: number): void {
    const rings = new Set([...this.nodes.values()].map(({ ring }) => ring));
    for (const ring of rings) {
      if (ring === null) continue;
      for (const nodeId of visitingOrder(ring.members, first)) {
        const node = this.nodes.get(nodeId);
        if (node?.ring === ring) this.visit(node);
      }
    }
  }

  /**
   * Rotates the tokens until no node has queued messages, undelivered messages, or callbacks that are waiting for a
   * token.
   */
  settle(first?: number): void {
    const isBusy = () => [...this.nodes.values()].some(({ busy }) => busy);
    for (let rotations = 0; isBusy(); rotations++) {
      if (rotations === MAX_ROTATIONS)
        throw new Error(`the bus is still busy after ${MAX_ROTATIONS} rotations`);
      this.rotate(first);
    }
  }

  /** Performs one token visit: the node delivers, sends, and runs the work that waits for the token. */
  visit(node: Node): void {
    this.catchUp(node);
    node.send();
    this.catchUp(node);
    node.token();
  }
}
