import type { Member, PacketBatch, Transport, TransportInput, TransportReceiver } from "@corosync/totem";
import { decodeOutOfBand } from "@corosync/totem/internal";
import type { Network, Receiver } from "../network/network.ts";
import type { Packet } from "../network/packet.ts";

/** The address of a host of the simulated network. */
export const addressOf = (host: number) => `10.0.${host >> 8}.${host & 255}`;

function hostOf({ addresses: [address] }: Member): number | null {
  const [, , high, low] = address?.split(".") ?? [];
  return low === undefined ? null : (Number(high) << 8) + Number(low);
}

/** Sends to addresses and not to nodes, as udpu does with `hearsAll`, so a packet to an old address is lost. */
export class PodTransport implements Transport, Receiver {
  readonly congested = false;
  readonly packetBytes: number;
  /** The hosts of the other members, by node id. */
  #hosts = new Map<number, number | null>();
  #receiver: TransportReceiver | null = null;

  /** @param nodeId this pod's host in the network */
  constructor(
    readonly nodeId: number,
    readonly network: Network,
    readonly input: TransportInput,
  ) {
    this.packetBytes = input.config.netMtuBytes;
    void this.setMemberList(input.members);
  }

  start(receiver: TransportReceiver): void {
    this.#receiver = receiver;
    this.network.attach(this);
  }

  packetArrived(packet: Packet, from: number): void {
    const isListed = [...this.#hosts.values()].includes(from);
    if (!isListed) this.#receiver?.unlisted?.(addressOf(from));
    if (isListed || decodeOutOfBand(packet.span) !== null)
      this.#receiver?.receive(packet.span, addressOf(from));
  }

  /** The address of a pod ends with the pod, so nothing answers for it. */
  portUnreachable(): void {}

  multicast({ bytes, offsets, lengths, count }: PacketBatch): void {
    for (let i = 0; i < count; i++) this.#send(this.#hosts.values(), bytes, offsets[i]!, lengths[i]!);
  }

  multicastControl(packet: Uint8Array): void {
    this.#send(this.#hosts.values(), packet, 0, packet.length);
  }

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    this.#send([this.#hosts.get(nodeId) ?? null], token, 0, length);
    return this.#hosts.has(nodeId);
  }

  async setMemberList(members: readonly Member[]): Promise<void> {
    const others = members.filter(({ nodeId }) => nodeId !== this.input.nodeId);
    this.#hosts = new Map(others.map((member) => [member.nodeId, hostOf(member)]));
  }

  block(): void {
    throw new Error("pods are separated by the network, not by their transports");
  }

  discardPending(): void {}

  async close(): Promise<void> {
    this.#receiver = null;
    this.network.detach(this);
  }

  #send(hosts: Iterable<number | null>, bytes: Uint8Array, offset: number, length: number): void {
    if (this.#receiver === null) return;
    const packet = this.network.pool.copy(bytes, offset, length);
    for (const host of hosts) if (host !== null) this.network.send(this.nodeId, host, packet);
    this.network.pool.release(packet);
  }
}
