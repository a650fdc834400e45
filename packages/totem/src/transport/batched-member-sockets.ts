import type { PacketBatch } from "../ring/environment.ts";
import type { LocalEnd } from "./local-end.ts";
import { SOCKET_BUFFER_BYTES } from "./node-sockets.ts";
import type {
  DatagramReceiver,
  MemberSockets,
  Peer,
  PortUnreachable,
  SendOutcome,
  UdpOptions,
} from "./udp-options.ts";

/** A UDP socket that sends and receives many datagrams per system call. */
export interface DatagramSocket {
  /** Whether datagrams are waiting for room in the kernel's send buffer. */
  readonly congested: boolean;
  /** Sets the destinations of `multicast`: numeric addresses, and the port of each. */
  setDestinations(addresses: readonly string[], ports: readonly number[]): void;
  /** Sends all packets to all destinations. */
  multicast(packets: Pick<PacketBatch, "bytes" | "offsets" | "lengths" | "count">): void;
  /** Sends one packet to the destination with this index. Returns the system's error, or null. */
  send(destination: number, packet: Uint8Array): NodeJS.ErrnoException | null;
  /** Frees the port at once; nothing is received or reported any more. */
  close(): void;
}

/**
 * Opens a `DatagramSocket`, as `openDatagramSocket` of `@corosync/native` does.
 * @throws the system's error when the address or port cannot be bound
 */
export type OpenDatagramSocket = (options: {
  readonly address: string;
  readonly port: number;
  readonly bufferBytes: number;
  readonly received: DatagramReceiver;
  readonly portUnreachable: PortUnreachable;
  readonly failed: (reason: string) => void;
  readonly segmentationFailed: (reason: string) => void;
}) => DatagramSocket;

/** One socket for all members. */
export class BatchedMemberSockets implements MemberSockets {
  readonly #socket: DatagramSocket;
  #peers: readonly Peer[] = [];
  #blocked: readonly number[] = [];
  /** Members that are sent to, in the order of the socket's destinations. */
  #reached: readonly Peer[] = [];
  readonly #local: LocalEnd;
  readonly #options: UdpOptions;

  constructor(
    open: OpenDatagramSocket,
    local: LocalEnd,
    options: UdpOptions,
    take: DatagramReceiver,
    portUnreachable: PortUnreachable,
  ) {
    this.#local = local;
    this.#options = options;
    const { port, log, peers } = options;
    this.#socket = open({
      address: local.address,
      port,
      bufferBytes: SOCKET_BUFFER_BYTES,
      received: take,
      portUnreachable,
      failed: (reason) => log("error", `UDP receive socket: ${reason}`),
      segmentationFailed: (reason) =>
        log("info", `No UDP segmentation offload on this interface (${reason})`),
    });
    try {
      this.#list(peers);
    } catch (error) {
      this.#socket.close();
      throw error;
    }
  }

  get congested(): boolean {
    return this.#socket.congested;
  }

  multicast(batch: PacketBatch): void {
    this.#socket.multicast(batch);
  }

  multicastReporting(packet: Uint8Array, outcomes: (sends: number) => SendOutcome): void {
    const outcome = outcomes(this.#reached.length);
    for (let i = 0; i < this.#reached.length; i++) outcome(this.#socket.send(i, packet));
  }

  send(nodeId: number, packet: Uint8Array): void {
    const index = this.#reached.findIndex((peer) => peer.nodeId === nodeId);
    if (index >= 0) this.#socket.send(index, packet);
  }

  async setPeers(peers: readonly Peer[]): Promise<void> {
    this.#list(peers);
  }

  block(nodeIds: readonly number[]): void {
    this.#blocked = nodeIds;
    this.#list(this.#peers);
  }

  async close(): Promise<void> {
    this.#socket.close();
  }

  #list(peers: readonly Peer[]): void {
    const { nodeId: self } = this.#options;
    this.#peers = peers.filter(({ nodeId }) => nodeId !== self);
    this.#reached = this.#peers.filter(({ nodeId }) => !this.#blocked.includes(nodeId));
    this.#socket.setDestinations(
      this.#reached.map(({ address }) => this.#local.zoned(address)),
      this.#reached.map(({ port }) => port),
    );
  }
}
