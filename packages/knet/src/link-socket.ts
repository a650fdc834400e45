import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { Datagrams } from "./knet-core.ts";
import { setReceiveBuffer } from "./receive-buffer.ts";

/** The requested size of the socket buffers. The kernel grants at most net.core.rmem_max and wmem_max. */
const BUFFER_BYTES = 8 * 1024 * 1024;
/** The limit of the send queue. Further datagrams are dropped, as they would be in the kernel's own queue. */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;
const USUAL_MTU_BYTES = 1500;

/** Receives a datagram and its sender's numeric address. The bytes are valid only during the call. */
export type DatagramReceiver = (bytes: Uint8Array, offset: number, length: number, from: string) => void;

/** The socket of one link, which reaches all hosts there. */
export interface LinkSocket {
  /** Whether datagrams are queued because the kernel has no room for them. */
  readonly congested: boolean;
  /** Replaces the hosts and their addresses. */
  setAddresses(addresses: ReadonlyMap<number, string>): void;
  /** Sends as `KnetEnvironment.send` does. */
  send(hostIds: readonly number[], datagrams: Datagrams): boolean;
  /** Sends as `KnetEnvironment.sendConnected` does. A socket that gets all ICMP errors itself omits this method. */
  sendConnected?(hostId: number, datagram: Uint8Array): void;
  close(): Promise<void>;
}

/** A UDP socket that sends and receives many datagrams in one system call. */
export interface BatchSocket {
  readonly congested: boolean;
  /** Replaces the addresses that `multicast` sends to; all have one port. */
  setDestinations(addresses: readonly string[], port: number): void;
  /** Sends all datagrams to `count` of the destinations, from `first` on. */
  multicast(datagrams: Datagrams, first: number, count: number): void;
  /** Frees the port at once. */
  close(): void;
}

/**
 * Opens a `BatchSocket`. `openDatagramSocket` of `@corosync/native` implements this type.
 * @throws the system's error when the address or port is unavailable
 */
export type OpenBatchSocket = (options: {
  readonly address: string;
  readonly port: number;
  readonly bufferBytes: number;
  readonly received: DatagramReceiver;
  readonly portUnreachable: (address: string) => void;
  readonly failed: (reason: string) => void;
  readonly segmentationFailed: (reason: string) => void;
}) => BatchSocket;

/** The local end of a link. */
export interface LinkEnd {
  readonly address: string;
  readonly port: number;
  readonly received: DatagramReceiver;
  /** Called when the host at this numeric address says that no socket has the port. */
  readonly portUnreachable: (address: string) => void;
  readonly log: (level: "error" | "info", text: string) => void;
  readonly openBatchSocket: OpenBatchSocket | null;
}

/** @throws the system's error when the address or port is unavailable */
export async function openLinkSocket(end: LinkEnd): Promise<LinkSocket> {
  const zone = hasLinkScope(end.address) ? `%${interfaceOf(end.address)}` : "";
  if (end.openBatchSocket === null) return NodeLinkSocket.open(end, zone);
  return new BatchLinkSocket(end, zone, end.openBatchSocket);
}

/** Returns the MTU of the interface that has this address, including the IP header. */
export function interfaceMtuBytes(address: string): number {
  try {
    const [name] = interfaceOf(address).split(":");
    return Number(readFileSync(`/sys/class/net/${name}/mtu`, "latin1")) || USUAL_MTU_BYTES;
  } catch {
    return USUAL_MTU_BYTES;
  }
}

function interfaceOf(address: string): string {
  const owner = Object.entries(networkInterfaces()).find(([, own]) =>
    own?.some((candidate) => candidate.address === address),
  );
  // All of 127.0.0.0/8 belongs to the loopback interface, although it lists only one address.
  return owner?.[0] ?? (address.startsWith("127.") ? "lo" : "");
}

/** Link-local addresses (fe80::/10) exist on every interface, so they need the interface name as a zone. */
function hasLinkScope(address: string): boolean {
  return /^fe[89ab][0-9a-f]:/i.test(address);
}

/**
 * Uses Node's own socket, which makes one system call for each datagram. Node reports ICMP errors only on connected
 * sockets, so there is one of those for each host as well. They do not share the link's port, because SO_REUSEADDR
 * would let any local user bind it too.
 */
class NodeLinkSocket implements LinkSocket {
  #addresses: ReadonlyMap<number, string> = new Map();
  /** The connected sockets by host id. */
  readonly #connected = new Map<number, { address: string; socket: Socket; isConnected: boolean }>();
  readonly #socket: Socket;
  readonly #end: LinkEnd;
  readonly #zone: string;

  private constructor(socket: Socket, end: LinkEnd, zone: string) {
    this.#socket = socket;
    this.#end = end;
    this.#zone = zone;
  }

  static async open(end: LinkEnd, zone: string): Promise<NodeLinkSocket> {
    const socket = newSocket(end.address);
    try {
      const listening = once(socket, "listening");
      socket.bind({ address: end.address + zone, port: end.port, exclusive: true });
      await listening;
      setReceiveBuffer(socket, BUFFER_BYTES);
      socket.setSendBufferSize(BUFFER_BYTES);
    } catch (error) {
      socket.close();
      throw error;
    }
    socket.on("message", (bytes, from) => end.received(bytes, 0, bytes.length, withoutZone(from.address)));
    socket.on("error", (error) => end.log("error", `UDP socket of ${end.address}: ${error.message}`));
    return new NodeLinkSocket(socket, end, zone);
  }

  get congested(): boolean {
    // Deno lacks this method, and `getSendQueueSize` too.
    return (this.#socket.getSendQueueCount?.() ?? 0) > 0;
  }

  setAddresses(addresses: ReadonlyMap<number, string>): void {
    this.#addresses = new Map([...addresses].map(([hostId, address]) => [hostId, address + this.#zone]));
    for (const [hostId, { address, socket }] of this.#connected) {
      if (address === addresses.get(hostId)) continue;
      this.#connected.delete(hostId);
      socket.close();
    }
    for (const [hostId, address] of addresses)
      if (!this.#connected.has(hostId)) this.#connect(hostId, address);
  }

  /** If this fails, as it does without a route, only the host's ICMP errors are missed. */
  #connect(hostId: number, address: string): void {
    const end = this.#end;
    const zone = this.#zone;
    const socket = newSocket(end.address);
    const entry = { address, socket, isConnected: false };
    this.#connected.set(hostId, entry);
    socket.on("error", (error) => this.#noteError(address, error));
    socket.once("connect", () => {
      entry.isConnected = true;
    });
    socket.bind({ address: end.address + zone, port: 0, exclusive: true }, () =>
      socket.connect(end.port, address + zone),
    );
  }

  sendConnected(hostId: number, datagram: Uint8Array): void {
    const entry = this.#connected.get(hostId);
    if (entry?.isConnected) entry.socket.send(datagram, (error) => this.#noteError(entry.address, error));
  }

  /** The kernel reports an ICMP error once, to the next read or send. */
  #noteError(address: string, error: NodeJS.ErrnoException | null): void {
    if (error?.code === "ECONNREFUSED") this.#end.portUnreachable(address);
  }

  send(hostIds: readonly number[], { bytes, offsets, lengths, count }: Datagrams): boolean {
    if ((this.#socket.getSendQueueSize?.() ?? 0) > WAITING_BYTES_MAX) return false;
    for (const hostId of hostIds) {
      const address = this.#addresses.get(hostId);
      if (address === undefined) continue;
      for (let i = 0; i < count; i++)
        this.#socket.send(bytes, offsets[i]!, lengths[i]!, this.#end.port, address);
    }
    return this.congested;
  }

  async close(): Promise<void> {
    const connected = [...this.#connected.values()].map(({ socket }) => socket);
    await Promise.all([this.#socket, ...connected].map(closeSocket));
  }
}

function newSocket(address: string): Socket {
  const type = isIPv6(address) ? "udp6" : "udp4";
  // With numeric addresses and a synchronous lookup, a datagram is sent before `send` returns.
  return createSocket({
    type,
    ipv6Only: type === "udp6",
    lookup: (name, _options, callback) => callback(null, name, type === "udp6" ? 6 : 4),
  });
}

function closeSocket(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.close(() => resolve()));
}

function withoutZone(address: string): string {
  const end = address.indexOf("%");
  return end < 0 ? address : address.slice(0, end);
}

/** Uses a batch socket, which sends many datagrams in one system call. */
class BatchLinkSocket implements LinkSocket {
  readonly #socket: BatchSocket;
  #addresses: ReadonlyMap<number, string> = new Map();
  /** The hosts that a multicast reaches. They come first among the destinations. */
  #group: readonly number[] = [];
  #order: readonly number[] = [];
  readonly #zone: string;

  constructor(
    { address, port, received, portUnreachable, log }: LinkEnd,
    zone: string,
    open: OpenBatchSocket,
  ) {
    this.#zone = zone;
    this.#socket = open({
      address: address + zone,
      port,
      bufferBytes: BUFFER_BYTES,
      received,
      portUnreachable,
      failed: (reason) => log("error", `UDP socket of ${address}: ${reason}`),
      segmentationFailed: (reason) => log("info", `No UDP segmentation offload for ${address} (${reason})`),
    });
    this.#port = port;
  }

  readonly #port: number;

  get congested(): boolean {
    return this.#socket.congested;
  }

  setAddresses(addresses: ReadonlyMap<number, string>): void {
    this.#addresses = addresses;
    this.#arrange([]);
  }

  #arrange(group: readonly number[]): void {
    this.#group = group;
    const others = [...this.#addresses.keys()].filter((hostId) => !group.includes(hostId));
    this.#order = [...group.filter((hostId) => this.#addresses.has(hostId)), ...others];
    this.#socket.setDestinations(
      this.#order.map((hostId) => this.#addresses.get(hostId)! + this.#zone),
      this.#port,
    );
  }

  send(hostIds: readonly number[], datagrams: Datagrams): boolean {
    if (hostIds.length === 1) {
      const index = this.#order.indexOf(hostIds[0]!);
      if (index >= 0) this.#socket.multicast(datagrams, index, 1);
      return false;
    }
    if (hostIds !== this.#group) this.#arrange(hostIds);
    this.#socket.multicast(datagrams, 0, hostIds.length);
    return false;
  }

  async close(): Promise<void> {
    this.#socket.close();
  }
}
