import type { Socket } from "node:dgram";
import { routeMtuBytes } from "@corosync/host-network";
import type { SendRefused } from "../knet-environment.ts";
import { ConnectedSocket, ConnectedSockets } from "./connected-sockets.ts";
import { type LocalEnd, localEnd, withoutZone } from "./local-end.ts";
import { boundSocket, closeSocket, isCongested } from "./node-socket.ts";
import type { DatagramBatch, Endpoint, PeerSocket, PeerSocketOptions, SendOutcome } from "./peer-socket.ts";

/** The limit of the send queue. Further datagrams are dropped, as they would be in the kernel's own queue. */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;

/**
 * Node's own sockets, which make one system call for each datagram. Node reports ICMP errors only on connected sockets,
 * so beside the listening socket there is one of those for each peer. They do not share its port, because SO_REUSEADDR
 * would let any local user bind it too.
 */
export class NodePeerSocket implements PeerSocket {
  readonly #listening: Socket;
  readonly #connected: ConnectedSockets;
  readonly #local: LocalEnd;
  readonly #fixedSourcePort: boolean;
  #peers: ReadonlyMap<number, Endpoint> = new Map();
  #closed = false;

  private constructor(listening: Socket, local: LocalEnd, options: PeerSocketOptions) {
    const { bufferBytes, received, portUnreachable, log } = options;
    this.#listening = listening;
    this.#local = local;
    this.#fixedSourcePort = options.fixedSourcePort;
    this.#connected = new ConnectedSockets(async ({ address, port }) => {
      const socket = await boundSocket({ address: local.address, port: 0, bufferBytes });
      return ConnectedSocket.open(socket, local.zoned(address), port, () => portUnreachable(address, port));
    });
    listening.on("message", (bytes, from) => received(bytes, 0, bytes.length, withoutZone(from.address)));
    listening.on("error", (error) =>
      log("error", `Error on the UDP socket of ${options.address}: ${error.message}`),
    );
  }

  /** @throws the system's error when the address or port is unavailable */
  static async open(options: PeerSocketOptions): Promise<NodePeerSocket> {
    const { port, bufferBytes } = options;
    const local = localEnd(options.address);
    const listening = await boundSocket({ address: local.address, port, bufferBytes });
    return new NodePeerSocket(listening, local, options);
  }

  get congested(): boolean {
    if (this.#closed) return false;
    return this.#fixedSourcePort ? isCongested(this.#listening) : this.#connected.congested;
  }

  setPeers(peers: ReadonlyMap<number, Endpoint>): Promise<void> {
    this.#peers = peers;
    return this.#connected.setPeers(peers);
  }

  multicast(peerIds: readonly number[], datagrams: DatagramBatch, refused?: SendRefused): boolean {
    if (this.#fixedSourcePort) this.#multicastFromListening(peerIds, datagrams, refused);
    else this.#multicastFromConnected(peerIds, datagrams);
    return this.congested;
  }

  #multicastFromListening(
    peerIds: readonly number[],
    { bytes, offsets, lengths, count }: DatagramBatch,
    refused: SendRefused | undefined,
  ): void {
    // Deno lacks this method.
    if (this.#closed || (this.#listening.getSendQueueSize?.() ?? 0) > WAITING_BYTES_MAX) return;
    for (const peerId of peerIds) {
      const peer = this.#peers.get(peerId);
      if (peer === undefined) continue;
      const address = this.#local.zoned(peer.address);
      const outcome: SendOutcome = (error) => {
        if (error) refused?.(peerId, 1, error.code ?? error.message);
      };
      for (let i = 0; i < count; i++)
        this.#listening.send(bytes, offsets[i]!, lengths[i]!, peer.port, address, outcome);
    }
  }

  #multicastFromConnected(
    peerIds: readonly number[],
    { bytes, offsets, lengths, count }: DatagramBatch,
  ): void {
    for (const peerId of peerIds) {
      const socket = this.#connected.get(peerId);
      for (let i = 0; i < count; i++) socket?.send(bytes, offsets[i]!, lengths[i]!);
    }
  }

  send(peerId: number, datagram: Uint8Array, outcome: SendOutcome = ignoreOutcome): void {
    const socket = this.#connected.get(peerId);
    if (socket === undefined) outcome(null);
    else socket.sendReporting(datagram, outcome);
  }

  routeMtuBytes(address: string): number | null {
    return routeMtuBytes(withoutZone(this.#local.address), address);
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all([closeSocket(this.#listening), this.#connected.close()]);
  }
}

function ignoreOutcome(): void {}
