import type { ByteSpan } from "@corosync/codec";
import type { Totem } from "../totem.ts";
import type { Transport } from "../transport/transport.ts";
import { senderInEarlierRing } from "../wire/earlier-ring.ts";

/** Keeps the packets of earlier rings from ending the present one, with the transport's replay protection (spec replay 2). */
export class OutdatedPackets {
  readonly #totem: Totem;
  readonly #transport: Transport;
  /** What this node last did with a ring. */
  #state: "committed" | "installed" = "installed";
  /** The nodes that have restarted since this node last installed a ring. */
  readonly #restarted = new Set<number>();

  constructor(totem: Totem, transport: Transport) {
    this.#totem = totem;
    this.#transport = transport;
  }

  /**
   * Whether a member has sent the packet before it joined this ring. The ring would take it for a sign of a restart,
   * and end. With replay protection a restart is proven, so this one is merely late.
   */
  includes(packet: ByteSpan): boolean {
    const totem = this.#totem;
    const sender = senderInEarlierRing(packet, totem.ringId);
    if (sender === null || totem.state !== "operational" || !totem.members.includes(sender)) return false;
    return this.#transport.isProven?.(sender) === true && !this.#restarted.has(sender);
  }

  /** Records the transport's proof that a node has a new process, whose packets must reach the ring. */
  restarted(nodeId: number): void {
    this.#restarted.add(nodeId);
  }

  /** Records that this node has agreed to a new ring, which it has yet to install. */
  committed(): void {
    this.#state = "committed";
    // A packet that this node has missed could end the new ring, if someone delivered it later.
    this.#transport.dropOvertaken?.();
  }

  /** Notices the installation of a ring. Any packet may cause one, so the driver calls this after each. */
  packetHandled(): void {
    if (this.#state !== "committed" || this.#totem.state !== "operational") return;
    this.#state = "installed";
    this.#restarted.clear();
    this.#transport.doubtOthers?.(this.#totem.members);
  }
}
