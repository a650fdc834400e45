import { ByteSpan } from "@corosync/codec";
import type { PacketBatch } from "../ring/environment.ts";
import type { Member, OpenTransport, Transport, TransportInput, TransportReceiver } from "./transport.ts";

/** The most packets queued for one node. Any more are lost, as with a full socket buffer. */
const WAITING_MAX = 4096;

/**
 * An in-memory network for tests and examples. All nodes that use its `transport` can reach each other without sockets.
 */
export interface MemoryNetwork {
  /**
   * The value for the `transport` option of `createRing`. This transport ignores the members' addresses and the secret.
   */
  readonly transport: OpenTransport;
}

/**
 * Creates an in-memory network, on which several ring members can run in one process without opening ports. Pass the
 * network's `transport` to `createRing` for each node.
 *
 * @example
 * ```ts
 * import { createMemoryNetwork, createRing } from "@corosync/totem";
 *
 * const { transport } = createMemoryNetwork();
 * const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }));
 * const one = await createRing({ nodeId: 1, members, transport });
 * const two = await createRing({ nodeId: 2, members, transport });
 * await one.waitForMembers(2);
 * console.log(one.members); // [ 1, 2 ]
 * await Promise.all([one.leave(), two.leave()]);
 * ```
 */
export function createMemoryNetwork(): MemoryNetwork {
  const ends = new Map<number, MemoryEnd>();
  return {
    transport: async (input) => {
      const { nodeId } = input;
      if (ends.has(nodeId)) throw new RangeError(`memory network: node ${nodeId} is already open`);
      // Packets stay within the process, so the envelope is accepted and not used.
      input.envelope?.("corosync2");
      input.declareProtected?.();
      return new MemoryEnd(input, ends);
    },
  };
}

/** One node's end of a memory network. Packets arrive in a later turn of the event loop, in order. */
class MemoryEnd implements Transport {
  readonly nodeId: number;
  readonly packetBytes: number;
  readonly congested = false;
  #receiver: TransportReceiver | null = null;
  #waiting: { readonly packet: Uint8Array; readonly from: number }[] = [];
  #scheduled = false;
  #blocked: readonly number[] = [];
  #members: readonly Member[];
  readonly #unlistedSender: TransportInput["unlistedSender"];

  constructor(
    { nodeId, members, config, unlistedSender }: TransportInput,
    readonly ends: Map<number, MemoryEnd>,
  ) {
    this.nodeId = nodeId;
    this.packetBytes = config.netMtuBytes;
    this.#members = members;
    this.#unlistedSender = unlistedSender;
    ends.set(nodeId, this);
  }

  start(receiver: TransportReceiver): void {
    this.#receiver = receiver;
  }

  multicast(batch: PacketBatch): void {
    for (const packet of batch.packets()) this.multicastControl(packet);
  }

  multicastControl(packet: Uint8Array): void {
    for (const end of this.ends.values()) if (end !== this) this.#send(end, packet.slice());
  }

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    if (!this.#lists(nodeId)) return false;
    const end = this.ends.get(nodeId);
    if (end) this.#send(end, token.slice(0, length));
    return true;
  }

  async setMemberList(members: readonly Member[]): Promise<void> {
    this.#members = members;
  }

  block(nodeIds: readonly number[]): void {
    this.#blocked = [...nodeIds];
  }

  discardPending(): void {
    this.#waiting = [];
  }

  async close(): Promise<void> {
    this.ends.delete(this.nodeId);
    this.#waiting = [];
  }

  #send(end: MemoryEnd, packet: Uint8Array): void {
    if (this.ends.get(this.nodeId) !== this || !this.#reaches(end.nodeId)) return;
    end.#arrive(packet, this.nodeId);
  }

  #arrive(packet: Uint8Array, from: number): void {
    if (!this.#lists(from)) this.#unlistedSender?.(`node ${from}`);
    if (!this.#reaches(from) || this.#waiting.length >= WAITING_MAX) return;
    this.#waiting.push({ packet, from });
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => this.#deliver());
  }

  #reaches(nodeId: number): boolean {
    return !this.#blocked.includes(nodeId) && this.#lists(nodeId);
  }

  #lists(nodeId: number): boolean {
    return this.#members.some((member) => member.nodeId === nodeId);
  }

  #deliver(): void {
    this.#scheduled = false;
    const arrived = this.#waiting;
    this.#waiting = [];
    for (const { packet, from } of arrived) this.#receiver?.receive(new ByteSpan(packet), `node ${from}`);
  }
}
