import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { setReceiveBuffer } from "@corosync/knet/internal";
import type { PacketBatch } from "../ring/environment.ts";
import { type LocalEnd, withoutZone } from "./local-end.ts";
import {
  type DatagramReceiver,
  isSamePeer,
  type MemberSockets,
  type Peer,
  type PortUnreachable,
  type SendOutcome,
  type UdpOptions,
} from "./udp-options.ts";

/** Node's own sockets, which make one system call per datagram. */
export class NodeMemberSockets implements MemberSockets {
  readonly #receiver: Socket;
  readonly #peers: PeerSockets;

  private constructor(receiver: Socket, peers: PeerSockets) {
    this.#receiver = receiver;
    this.#peers = peers;
  }

  /** Binds the sockets. @throws the system's error when the address or port cannot be bound */
  static async open(
    local: LocalEnd,
    options: UdpOptions,
    take: DatagramReceiver,
    portUnreachable: PortUnreachable,
  ): Promise<NodeMemberSockets> {
    const { nodeId, log } = options;
    const receiver = await boundSocket(local, local.address, options.port);
    const peers = new PeerSockets(nodeId, async ({ address, port }) => {
      const sender = await boundSocket(local, local.address, 0);
      return ConnectedSocket.open(sender, local.zoned(address), port, () => portUnreachable(address, port));
    });
    const sockets = new NodeMemberSockets(receiver, peers);
    try {
      setReceiveBuffer(receiver, SOCKET_BUFFER_BYTES);
      await peers.setPeers(options.peers);
    } catch (error) {
      await sockets.close();
      throw error;
    }
    receiver.on("message", (bytes, { address }) => take(bytes, 0, bytes.length, withoutZone(address)));
    receiver.on("error", (error) => log("error", `UDP receive socket: ${error.message}`));
    return sockets;
  }

  get congested(): boolean {
    return this.#peers.congested;
  }

  multicast({ bytes, offsets, lengths, count }: PacketBatch): void {
    const { sockets } = this.#peers;
    for (let i = 0; i < count; i++) {
      for (let p = 0; p < sockets.length; p++) sockets[p]!.send(bytes, offsets[i]!, lengths[i]!);
    }
  }

  multicastReporting(packet: Uint8Array, outcomes: (sends: number) => SendOutcome): void {
    const { sockets } = this.#peers;
    const outcome = outcomes(sockets.length);
    for (const socket of sockets) socket.sendReporting(packet, outcome);
  }

  send(nodeId: number, packet: Uint8Array): void {
    this.#peers.get(nodeId)?.send(packet, 0, packet.length);
  }

  setPeers(peers: readonly Peer[]): Promise<void> {
    return this.#peers.setPeers(peers);
  }

  block(nodeIds: readonly number[]): void {
    this.#peers.block(nodeIds);
  }

  async close(): Promise<void> {
    await Promise.all([closeSockets([this.#receiver]), this.#peers.close()]);
  }
}

interface Reached {
  readonly peer: Peer;
  readonly socket: ConnectedSocket;
}

/** The sockets to the other members, one each, kept in step with the peer list of a live ring. */
export class PeerSockets {
  /** The sockets as an array, for the hot loops over all peers. */
  sockets: readonly ConnectedSocket[] = [];
  #reached: ReadonlyMap<number, Reached> = new Map();
  #peers: readonly Peer[] = [];
  #blocked: readonly number[] = [];
  #changes: Promise<void> = Promise.resolve();
  #closed = false;
  readonly #self: number;
  readonly #open: (peer: Peer) => Promise<ConnectedSocket>;

  /** @param open makes a socket to a peer */
  constructor(self: number, open: (peer: Peer) => Promise<ConnectedSocket>) {
    this.#self = self;
    this.#open = open;
  }

  get(nodeId: number): ConnectedSocket | undefined {
    return this.#reached.get(nodeId)?.socket;
  }

  /** Whether any of the sockets is congested. */
  get congested(): boolean {
    for (let i = 0; i < this.sockets.length; i++) if (this.sockets[i]!.congested) return true;
    return false;
  }

  /**
   * Closes the sockets to removed members at once, and opens sockets to new members.
   * @throws the system's first error when some sockets cannot be opened; the others are still opened
   */
  async setPeers(peers: readonly Peer[]): Promise<void> {
    this.#peers = peers;
    const gone = [...this.#reached.values()].filter(({ peer }) => !this.#wants(peer));
    const kept = [...this.#reached].filter(([, { peer }]) => this.#wants(peer));
    this.#keep(new Map(kept));
    const opened = this.#changes.then(() => this.#openMissing());
    this.#changes = opened.catch(() => {});
    await Promise.all([opened, ...gone.map(({ socket }) => socket.close())]);
  }

  /** Stops sending to these nodes. Each call replaces the previous list. */
  block(nodeIds: readonly number[]): void {
    this.#blocked = nodeIds;
    for (const { peer, socket } of this.#reached.values()) socket.blocked = nodeIds.includes(peer.nodeId);
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all(this.sockets.map((socket) => socket.close()));
  }

  /** Calls must not overlap, or they could open two sockets to one peer. */
  async #openMissing(): Promise<void> {
    const errors: unknown[] = [];
    for (const peer of this.#peers) {
      if (!this.#wants(peer) || this.#reached.has(peer.nodeId)) continue;
      try {
        await this.#add(peer, await this.#open(peer));
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Adds the socket, or closes it if the peer was removed while it was being opened. */
  async #add(peer: Peer, socket: ConnectedSocket): Promise<void> {
    if (!this.#wants(peer)) return socket.close();
    socket.blocked = this.#blocked.includes(peer.nodeId);
    this.#keep(new Map([...this.#reached, [peer.nodeId, { peer, socket }]]));
  }

  #keep(reached: ReadonlyMap<number, Reached>): void {
    this.#reached = reached;
    this.sockets = [...reached.values()].map(({ socket }) => socket);
  }

  #wants(peer: Peer): boolean {
    if (this.#closed || peer.nodeId === this.#self) return false;
    return this.#peers.some((one) => isSamePeer(one, peer));
  }
}

/**
 * A bound socket with one destination. It is connected because only then does Node pass a datagram to the kernel within
 * the call, and tokens must not overtake earlier mcasts. If there is no route to the destination, the socket stays open
 * and connects later.
 */
export class ConnectedSocket {
  /** Whether outgoing packets are dropped. */
  blocked = false;
  #closed = false;
  #state: "idle" | "connecting" | "connected" = "idle";
  readonly #address: string;
  readonly #port: number;
  readonly #portUnreachable: () => void;

  private constructor(
    readonly socket: Socket,
    address: string,
    port: number,
    portUnreachable: () => void,
  ) {
    this.#address = address;
    this.#port = port;
    this.#portUnreachable = portUnreachable;
    socket.setSendBufferSize(SOCKET_BUFFER_BYTES);
    socket.on("error", this.#noteError);
  }

  /** The kernel reports an ICMP error once, to the next read or send. Other errors are left to the ring's timers. */
  readonly #noteError: SendOutcome = (error) => {
    if (error?.code === "ECONNREFUSED") this.#portUnreachable();
  };

  /**
   * @param socket a bound socket; it is connected when this resolves, unless there is no route
   * @param portUnreachable called when the destination's host says that no socket has the port
   */
  static async open(
    socket: Socket,
    address: string,
    port: number,
    portUnreachable = (): void => {},
  ): Promise<ConnectedSocket> {
    const connected = new ConnectedSocket(socket, address, port, portUnreachable);
    await new Promise<unknown>((resolve) => connected.connect(resolve));
    return connected;
  }

  /** Sends a slice of `bytes`. A packet that cannot be sent is dropped. */
  send(bytes: Uint8Array, offset: number, length: number): void {
    if (this.blocked || this.#state !== "connected") return;
    this.socket.send(bytes, offset, length, this.#noteError);
  }

  /** Sends a packet and reports the result to `outcome`. */
  sendReporting(bytes: Uint8Array, outcome: SendOutcome): void {
    const sent: SendOutcome = (error) => {
      this.#noteError(error);
      outcome(error);
    };
    if (this.blocked) outcome(null);
    else if (this.#state === "connected") this.socket.send(bytes, sent);
    else
      this.connect((error) => {
        if (error !== null || this.#state !== "connected") outcome(error);
        else this.socket.send(bytes, sent);
      });
  }

  /** Whether sent packets are still waiting for the kernel to accept them. */
  get congested(): boolean {
    // Deno lacks this method. There the ring's flow control alone bounds what is waiting.
    return !this.#closed && (this.socket.getSendQueueCount?.() ?? 0) > 0;
  }

  /** Closes the socket. Packets that are sent from now on are lost. */
  close(): Promise<void> {
    this.#closed = true;
    this.blocked = true;
    return new Promise((resolve) => this.socket.close(() => resolve()));
  }

  /** Tries to connect, unless already connected or connecting. This fails while there is no route. */
  connect(outcome: SendOutcome = () => {}): void {
    if (this.#state !== "idle") {
      outcome(null);
      return;
    }
    this.#state = "connecting";
    // Node passes an error to the callback, although its types do not declare one.
    this.socket.connect(this.#port, this.#address, (...[error]: (NodeJS.ErrnoException | undefined)[]) => {
      this.#state = error ? "idle" : "connected";
      outcome(error ?? null);
    });
  }
}

/** The buffer size to request. The kernel grants at most net.core.rmem_max (and doubles it for its own use). */
export const SOCKET_BUFFER_BYTES = 4 * 1024 * 1024;

/**
 * Creates and binds a UDP socket. Addresses are always numeric, so lookups are synchronous and skip the resolver.
 * @throws the system's error when the address or port cannot be bound
 */
export async function boundSocket(
  { type }: LocalEnd,
  address: string,
  port: number,
  reuseAddr = false,
): Promise<Socket> {
  const socket = createSocket({
    type,
    reuseAddr,
    ipv6Only: type === "udp6",
    lookup: (name, _options, callback) => callback(null, name, type === "udp6" ? 6 : 4),
  });
  try {
    const listening = once(socket, "listening");
    socket.bind({ address, port, exclusive: true });
    await listening;
  } catch (error) {
    socket.close();
    throw error;
  }
  return socket;
}

export function closeSockets(sockets: readonly Socket[]): Promise<unknown> {
  return Promise.all(sockets.map((socket) => new Promise<void>((resolve) => socket.close(() => resolve()))));
}
