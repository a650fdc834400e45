import type { Network, Receiver } from "../network/network.ts";
import { type Packet, WaitingPackets } from "../network/packet.ts";

/** The parts of a node that its transport uses. */
export interface TransportOwner {
  readonly nodeId: number;
  /** Whether the node is paused, so that incoming packets have to wait. */
  readonly paused: boolean;
}

/**
 * Receives the packets for one incarnation of a node. Like a socket, it buffers them while the node is busy or paused.
 */
export class NodeReceiver implements Receiver {
  readonly nodeId: number;
  /** Milliseconds that each packet keeps the node busy. */
  packetMs = 0;
  readonly #waiting: WaitingPackets;
  /** Whether a slow node is still processing a packet. */
  #busy = false;

  /**
   * @param take receives the packets, which are valid only during the call
   * @param refused receives the ICMP errors
   */
  constructor(
    readonly owner: TransportOwner,
    readonly network: Network,
    readonly take: (packet: Packet, from: number) => void,
    readonly refused: (from: number, link: number) => void,
  ) {
    this.nodeId = owner.nodeId;
    this.#waiting = new WaitingPackets(network.pool, network.counts);
  }

  /** The number of waiting packets. */
  get length(): number {
    return this.#waiting.length;
  }

  packetArrived(packet: Packet, from: number): void {
    if (this.packetMs > 0 || this.#waiting.length > 0 || this.#busy || this.owner.paused) {
      this.network.counts.waited++;
      this.#waiting.add(packet, from);
      if (!this.owner.paused) this.#work();
    } else this.take(packet, from);
  }

  /** A paused node misses the error, as if the rate limit had suppressed it. */
  portUnreachable(from: number, link: number): void {
    if (!this.owner.paused) this.refused(from, link);
  }

  /** Processes the waiting packets after a pause. */
  resume(): void {
    if (this.packetMs > 0) this.#work();
    else while (this.#waiting.take(this.take));
  }

  /** Passes on the next waiting packet after its processing time. */
  #work(): void {
    if (this.#busy || this.#waiting.length === 0) return;
    this.#busy = true;
    this.network.queue.after(this.packetMs, () => {
      this.#busy = false;
      if (this.owner.paused) return;
      this.#waiting.take(this.take);
      this.#work();
    });
  }

  clear(): void {
    this.#waiting.clear();
  }
}
