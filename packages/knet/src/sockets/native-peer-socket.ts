import { getSystemErrorName } from "node:util";
import type { SendRefused } from "../knet-environment.ts";
import { type LocalEnd, localEnd } from "./local-end.ts";
import type {
  DatagramBatch,
  DatagramReceiver,
  Endpoint,
  PeerSocket,
  PeerSocketOptions,
  PortUnreachable,
  SendOutcome,
} from "./peer-socket.ts";

/** A UDP socket that sends and receives many datagrams in one system call. */
export interface DatagramSocket {
  /** True while outgoing datagrams are waiting for room in the kernel's send buffer. */
  readonly congested: boolean;
  /**
   * Replaces the list of destinations. Destination `i` has the numeric IP address `addresses[i]` and the UDP port
   * `ports[i]`.
   */
  setDestinations(addresses: readonly string[], ports: readonly number[]): void;
  /**
   * Sends all datagrams to `count` consecutive destinations, starting with the destination at index `first`. Datagrams
   * that cannot be sent immediately are copied, so the buffer may be reused after the call.
   */
  multicast(
    datagrams: DatagramBatch,
    first: number,
    count: number,
    refused: (destination: number, datagrams: number, errno: number) => void,
  ): void;
  /**
   * Sends one datagram to the destination with the given index. Returns the system's error if sending fails, or null
   * otherwise.
   */
  send(destination: number, datagram: Uint8Array): NodeJS.ErrnoException | null;
  /** Returns the MTU of the route to a numeric IP address, in bytes, or null if there is no route. */
  routeMtuBytes(address: string): number | null;
  /** Closes the socket and frees its port immediately. No callback is called afterwards. */
  close(): void;
}

/**
 * Opens a `DatagramSocket`, as `openDatagramSocket` of `@corosync/native` does.
 * @throws the system's error when the address or port is unavailable
 */
export type OpenDatagramSocket = (options: {
  readonly address: string;
  readonly port: number;
  readonly bufferBytes: number;
  readonly trafficClass: number;
  readonly dontFragment: boolean;
  readonly received: DatagramReceiver;
  readonly portUnreachable: PortUnreachable;
  readonly failed: (reason: string) => void;
  readonly segmentationFailed: (reason: string) => void;
}) => DatagramSocket;

/** One socket of `@corosync/native` for all peers. */
export class NativePeerSocket implements PeerSocket {
  readonly #socket: DatagramSocket;
  readonly #local: LocalEnd;
  #peers: ReadonlyMap<number, Endpoint> = new Map();
  /** The ids of the peers, in the order of the socket's destinations. */
  #order: readonly number[] = [];
  /** The ids of the last multicast to several peers, and how many of them are known. */
  #group: { readonly peerIds: readonly number[]; readonly count: number } = { peerIds: [], count: 0 };
  /** The callback of the multicast under way. */
  #refused: SendRefused | undefined;
  readonly #reportRefusal = (destination: number, datagrams: number, errno: number): void =>
    this.#refused?.(this.#order[destination]!, datagrams, getSystemErrorName(-errno));

  constructor(options: PeerSocketOptions, open: OpenDatagramSocket) {
    const { address, port, bufferBytes, trafficClass, dontFragment, received, portUnreachable, log } =
      options;
    this.#local = localEnd(address);
    this.#socket = open({
      address: this.#local.address,
      port,
      bufferBytes,
      trafficClass,
      dontFragment,
      received,
      portUnreachable,
      failed: (reason) => log("error", `Error on the UDP socket of ${address}: ${reason}`),
      segmentationFailed: (reason) =>
        log("info", `UDP segmentation offload is not available for ${address} (${reason})`),
    });
  }

  get congested(): boolean {
    return this.#socket.congested;
  }

  async setPeers(peers: ReadonlyMap<number, Endpoint>): Promise<void> {
    this.#peers = peers;
    this.#putFirst([]);
  }

  multicast(peerIds: readonly number[], datagrams: DatagramBatch, refused?: SendRefused): boolean {
    this.#refused = refused;
    if (peerIds.length === 1) {
      const index = this.#order.indexOf(peerIds[0]!);
      if (index >= 0) this.#socket.multicast(datagrams, index, 1, this.#reportRefusal);
    } else if (peerIds.length > 1) {
      if (peerIds !== this.#group.peerIds) this.#putFirst(peerIds);
      this.#socket.multicast(datagrams, 0, this.#group.count, this.#reportRefusal);
    }
    return false;
  }

  /** Reorders the destinations, because one system call reaches only adjacent ones. */
  #putFirst(peerIds: readonly number[]): void {
    const peers = [...this.#peers].map(([id, endpoint]) => ({ id, ...endpoint }));
    const group = peerIds.flatMap((peerId) => peers.filter(({ id }) => id === peerId));
    const ordered = [...group, ...peers.filter(({ id }) => !peerIds.includes(id))];
    this.#socket.setDestinations(
      ordered.map(({ address }) => this.#local.zoned(address)),
      ordered.map(({ port }) => port),
    );
    this.#order = ordered.map(({ id }) => id);
    this.#group = { peerIds, count: group.length };
  }

  send(peerId: number, datagram: Uint8Array, outcome?: SendOutcome): void {
    const index = this.#order.indexOf(peerId);
    const error = index < 0 ? null : this.#socket.send(index, datagram);
    outcome?.(error);
  }

  routeMtuBytes(address: string): number | null {
    return this.#socket.routeMtuBytes(this.#local.zoned(address));
  }

  async close(): Promise<void> {
    this.#socket.close();
  }
}
