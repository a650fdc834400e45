import type { Counts } from "../runtime/counts.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";
import type { Network } from "./network.ts";
import { type Packet, WaitingPackets } from "./packet.ts";

/** The outgoing packets of a node. As a real system does, it may refuse them or keep them for a while. */
export class SendQueue {
  #fullUntilMs = 0;
  #refuses = false;
  #refusals: number;
  readonly #held: WaitingPackets;

  /** @param refusals probability that a send is refused */
  constructor(
    readonly nodeId: number,
    readonly network: Network,
    readonly random: SeededRandom,
    refusals: number,
    readonly counts: Counts,
  ) {
    this.#refusals = refusals;
    this.#held = new WaitingPackets(network.pool, counts);
  }

  /** Makes the queue full for a while. Packets are either refused, or held and sent together at the end. */
  fill(forMs: number, refuses: boolean): void {
    const { queue } = this.network;
    this.#refuses = refuses;
    this.#fullUntilMs = Math.max(this.#fullUntilMs, queue.nowMs + forMs);
    queue.after(this.#fullUntilMs - queue.nowMs, () => this.#flush());
  }

  /** Ends all send faults and sends the held packets. */
  becomeReliable(): void {
    this.#refusals = 0;
    this.#fullUntilMs = 0;
    this.#flush();
  }

  /** Whether a send succeeds now. It is called once for a packet, however many receivers it has. */
  accepts(): boolean {
    if (this.#isFull() ? this.#refuses : this.random.chance(this.#refusals)) {
      this.counts.sendsRefused++;
      return false;
    }
    return true;
  }

  /** Whether any packets are being held. */
  get congested(): boolean {
    return this.#held.length > 0;
  }

  send(to: number, packet: Packet): void {
    if (this.#fullUntilMs > 0 && this.#isFull()) {
      this.counts.sendsHeld++;
      this.#held.add(packet, to);
    } else this.network.send(this.nodeId, to, packet);
  }

  /** Drops the held packets when the node dies. */
  discard(): void {
    this.#held.clear();
  }

  #isFull(): boolean {
    return this.network.queue.nowMs < this.#fullUntilMs;
  }

  #flush(): void {
    if (this.#isFull()) return;
    const send = (packet: Packet, to: number): void => this.network.send(this.nodeId, to, packet);
    while (this.#held.take(send));
  }
}
