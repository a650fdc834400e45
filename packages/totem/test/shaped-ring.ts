import { withScaledWindow } from "../src/create-ring/scaled-window.ts";
import type { TotemSettings } from "../src/ring/totem-config.ts";
import { VirtualNetwork, type VirtualNode } from "../src/testing/virtual-network.ts";

const PACKET_BYTES = 1360;
/** What the headers and the encryption add to a packet. */
const OVERHEAD_BYTES = 90;
const MESSAGE = "x".repeat(10_000);
/** The bytes that one visit with the fixed window sends to each receiver. */
export const FIXED_VISIT_BYTES = 100 * (PACKET_BYTES + OVERHEAD_BYTES);
export const FIXED_WINDOW: TotemSettings = { windowScale: 3 };

/** A queue from which packets leave at a rate. When it is full, it drops packets. */
class Bottleneck {
  readonly #waiting: { readonly bytes: number; leave(): void }[] = [];
  #bytes = 0;

  constructor(
    readonly network: VirtualNetwork,
    public bytesPerMs: number,
    readonly limitBytes: number,
  ) {}

  add(packet: Uint8Array, leave: () => void): void {
    const bytes = packet.length + OVERHEAD_BYTES;
    if (this.bytesPerMs === Infinity && this.#waiting.length === 0) leave();
    else if (this.#bytes + bytes <= this.limitBytes) {
      this.#bytes += bytes;
      if (this.#waiting.push({ bytes, leave }) === 1) this.#drain();
    }
  }

  #drain(): void {
    const { bytes, leave } = this.#waiting[0]!;
    this.network.schedule(this.network.nowMs + bytes / this.bytesPerMs, () => {
      this.#waiting.shift();
      this.#bytes -= bytes;
      leave();
      if (this.#waiting.length > 0) this.#drain();
    });
  }
}

export interface ShapedRingOptions {
  readonly count?: number;
  readonly senders?: readonly number[];
  readonly delayMs?: number;
  readonly queueBytes?: number;
  /** Whether a batch goes to one receiver after the other, as with native sockets, instead of packet by packet. */
  readonly sendsRuns?: boolean;
  /** The settings of each node, to which the default window of `createRing` is added. */
  settings(nodeId: number): TotemSettings;
}

/** A ring in virtual time whose senders send all that they can. Each node has an uplink of 1 Gbit/s, and a downlink. */
export class ShapedRing {
  readonly network = new VirtualNetwork();
  readonly ids: readonly number[];
  readonly nodes: readonly VirtualNode[];
  /** The size of each ring that any node has installed since the first ring of all nodes. */
  readonly ringSizes: number[] = [];
  /** The messages that node 1 has delivered. */
  delivered = 0;
  /** Whether a node has installed a ring that lacks another one. The node of `prepare` does not count. */
  hasExcluded = false;
  #staying: readonly number[];
  readonly #uplinks: readonly Bottleneck[];
  readonly #downlinks: readonly Bottleneck[];
  readonly #senders: readonly number[];

  constructor(options: ShapedRingOptions) {
    const { count = 3, senders = [2], delayMs = 5, queueBytes = 1e7 } = options;
    const { network } = this;
    const ids = Array.from({ length: count }, (_, index) => index + 1);
    this.ids = ids;
    this.#staying = ids;
    this.#senders = senders;
    this.#uplinks = ids.map(() => new Bottleneck(network, 125_000, queueBytes));
    this.#downlinks = ids.map(() => new Bottleneck(network, Infinity, queueBytes));
    network.delayMs = delayMs;
    const send = network.send.bind(network);
    network.send = (from, to, packet) => {
      if (from === to) send(from, to, packet);
      else this.uplink(from).add(packet, () => this.downlink(to).add(packet, () => send(from, to, packet)));
    };
    this.nodes = ids.map((id) =>
      network.add(
        id,
        ids,
        withScaledWindow({ netMtuBytes: PACKET_BYTES, ...options.settings(id) }, PACKET_BYTES),
      ),
    );
    for (const node of this.nodes) {
      if (options.sendsRuns)
        node.multicast = (batch) => {
          const packets = [...batch.packets()].map((packet) => packet.slice());
          for (const to of node.peers()) for (const packet of packets) network.send(node.nodeId, to, packet);
        };
      node.start();
    }
    network.runUntil(() => network.isRing(ids));
    network.run(100);
    for (const node of this.nodes) node.seen.length = 0;
  }

  uplink(nodeId: number): Bottleneck {
    return this.#uplinks[nodeId - 1]!;
  }

  downlink(nodeId: number): Bottleneck {
    return this.#downlinks[nodeId - 1]!;
  }

  /** Runs under load for `ms`, or until `isDone`. Returns the time that has passed. */
  load(ms: number, isDone = () => false): number {
    const startMs = this.network.nowMs;
    while (this.network.nowMs - startMs < ms && !isDone()) {
      for (const id of this.#senders) {
        const sender = this.nodes[id - 1]!;
        // No link limits a ring of one node, so its load would only cost time.
        let hasRoom = sender.totem.members.length > 1;
        while (hasRoom) hasRoom = sender.send(MESSAGE);
      }
      this.network.run(Math.max(2, (this.network.nowMs - startMs) / 200));
      for (const { nodeId, seen } of this.nodes)
        for (const event of seen.splice(0)) {
          if (event.kind === "message") this.delivered += nodeId === 1 ? 1 : 0;
          else if (event.change.kind === "regular") this.#noteRing(nodeId, event.change.members);
        }
    }
    return this.network.nowMs - startMs;
  }

  #noteRing(nodeId: number, members: readonly number[]): void {
    this.ringSizes.push(members.length);
    this.hasExcluded ||= this.#staying.includes(nodeId) && this.#staying.some((id) => !members.includes(id));
  }

  /** Prepares that the last node joins or leaves, and returns the function that makes it do so. */
  prepare(change: "join" | "leave"): () => void {
    const { network } = this;
    const node = this.nodes.at(-1)!;
    this.#staying = this.ids.slice(0, -1);
    if (change === "leave")
      return () => {
        node.totem.leave();
        node.alive = false;
      };
    network.split(this.#staying, [node.nodeId]);
    network.runUntil(() => network.isRing(this.#staying) && network.isRing([node.nodeId]));
    return () => network.heal();
  }
}
