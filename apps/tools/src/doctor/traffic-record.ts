import { ipAddress } from "@corosync/config/internal";
import type { TappedPacket } from "@corosync/native/internal";
import type { PacketKind, Packets, PeerTraffic, Traffic } from "./evidence.ts";
import type { ReadPacket } from "./packet-reader.ts";

const UDP = 17;
const ICMP = 1;
const ICMP6 = 58;
/** Type and code of "port unreachable". */
const CLOSED = 0x0303;
const CLOSED6 = 0x0104;
/** ARP begins with the hardware type, which is 1 for Ethernet. No version of IP is 0. */
const ARP_FIRST_BYTE = 0;
const ARP_SENDER_AT = 14;
const ICMP_HEADER_BYTES = 8;
const UDP_HEADER_BYTES = 8;
/** The maximum number of addresses recorded, which is more than any cluster has. */
const PEERS_MAX = 1000;

interface Counted {
  total: number;
  pings: number;
  pongs: number;
  readonly ports: Set<number>;
  readonly links: Set<number>;
  readonly localAddresses: Set<string>;
  readonly nodeIds: Set<number>;
  readonly kinds: Map<string, PacketKind>;
}

interface Peer {
  readonly received: Counted;
  readonly sent: Counted;
  readonly closedPorts: Set<number>;
  readonly arpInterfaces: Set<number>;
  hasAddressedThisHost: boolean;
  wrongChecksums: number;
}

/** Counts the packets from and to each address, on the cluster's ports or between its nodes. */
export class TrafficRecord {
  readonly #read: (payload: Uint8Array, sender: string) => ReadPacket;
  readonly #ports: ReadonlySet<number>;
  readonly #addresses: ReadonlySet<string>;
  readonly #peers = new Map<string, Peer>();

  /**
   * @param ports the cluster's ports
   * @param addresses the addresses of the other nodes, whose packets are examined on every port
   */
  constructor(
    read: (payload: Uint8Array, sender: string) => ReadPacket,
    ports: readonly number[],
    addresses: readonly string[],
  ) {
    this.#read = read;
    this.#ports = new Set(ports);
    this.#addresses = new Set(addresses);
  }

  add({ outgoing, isForOtherHost, interfaceIndex, bytes }: Omit<TappedPacket, "lengthBytes">): void {
    const announced = outgoing ? null : arpSender(bytes);
    if (announced !== null && this.#addresses.has(announced))
      this.#peer(announced)?.arpInterfaces.add(interfaceIndex);
    const refused = outgoing ? null : refusedDatagram(bytes);
    if (refused !== null && this.#ports.has(refused.port))
      this.#peer(refused.destination)?.closedPorts.add(refused.port);
    const datagram = udpDatagram(bytes);
    // An empty datagram is only a probe.
    if (datagram === null || datagram.payload === null || datagram.payload.length === 0) return;
    const { source, destination, port, payload } = datagram;
    const address = outgoing ? destination : source;
    if (!this.#ports.has(port) && !this.#addresses.has(address)) return;
    const packet = this.#read(payload, source);
    // Skip other traffic between the nodes, such as DNS, NTP or storage.
    if (!this.#ports.has(port) && packet.nodeId === null) return;
    const peer = this.#peer(address);
    if (peer === null) return;
    // A bridge's port sees a packet for the bridge as one for another host, before the bridge sees it as its own.
    if (!outgoing && !isForOtherHost) peer.hasAddressedThisHost = true;
    if (!outgoing && hasWrongChecksum(ipPacket(bytes)!)) peer.wrongChecksums++;
    const packets = outgoing ? peer.sent : peer.received;
    packets.total++;
    if (packet.type === "ping") packets.pings++;
    if (packet.type === "pong") packets.pongs++;
    packets.ports.add(port);
    packets.localAddresses.add(outgoing ? source : destination);
    if (packet.link !== undefined) packets.links.add(packet.link);
    if (packet.nodeId !== null) packets.nodeIds.add(packet.nodeId);
    packets.kinds.set(`${packet.kind.protocol} ${packet.kind.crypto}`, packet.kind);
  }

  #peer(address: string): Peer | null {
    const known = this.#peers.get(address);
    if (known !== undefined) return known;
    if (this.#peers.size >= PEERS_MAX) return null;
    const peer = {
      received: counted(),
      sent: counted(),
      closedPorts: new Set<number>(),
      arpInterfaces: new Set<number>(),
      hasAddressedThisHost: false,
      wrongChecksums: 0,
    };
    this.#peers.set(address, peer);
    return peer;
  }

  summary(listenedMs: number): Omit<Traffic, "hasKey"> {
    const peers: Record<string, PeerTraffic> = {};
    for (const [
      address,
      { received, sent, closedPorts, arpInterfaces, hasAddressedThisHost, wrongChecksums },
    ] of this.#peers)
      peers[address] = {
        received: plain(received),
        sent: plain(sent),
        closedPorts: [...closedPorts],
        arpInterfaces: [...arpInterfaces],
        wrongChecksums,
        isForOtherHost: received.total > 0 && !hasAddressedThisHost,
      };
    return { listenedMs, peers };
  }
}

function counted(): Counted {
  return {
    total: 0,
    pings: 0,
    pongs: 0,
    ports: new Set(),
    links: new Set(),
    localAddresses: new Set(),
    nodeIds: new Set(),
    kinds: new Map(),
  };
}

function plain({ ports, links, localAddresses, nodeIds, kinds, ...counts }: Counted): Packets {
  return {
    ...counts,
    ports: [...ports],
    links: [...links],
    localAddresses: [...localAddresses],
    nodeIds: [...nodeIds],
    kinds: [...kinds.values()],
  };
}

interface Datagram {
  readonly source: string;
  readonly destination: string;
  /** The destination port. */
  readonly port: number;
  /** The payload, or null if it is incomplete. */
  readonly payload: Uint8Array | null;
}

interface IpPacket {
  readonly protocol: number;
  readonly source: string;
  readonly destination: string;
  /** The bytes of the source address, followed by those of the destination. */
  readonly addresses: Uint8Array;
  readonly content: Uint8Array;
}

/** Returns the IPv4 address of the sender of an ARP packet, or null for any other packet. */
function arpSender(bytes: Uint8Array): string | null {
  const address = bytes.slice(ARP_SENDER_AT, ARP_SENDER_AT + 4);
  return bytes[0] === ARP_FIRST_BYTE && address.length === 4 ? ipAddress(address).text : null;
}

/** Parses an IP packet. Returns null for other data, and for any fragment but the first. */
function ipPacket(bytes: Uint8Array): IpPacket | null {
  const isIpv4 = bytes.length >= 20 && bytes[0]! >> 4 === 4;
  if (!isIpv4 && !(bytes.length >= 40 && bytes[0]! >> 4 === 6)) return null;
  if (isIpv4 && (((bytes[6]! & 0x1f) << 8) | bytes[7]!) !== 0) return null;
  const [sourceAt, addressBytes] = isIpv4 ? [12, 4] : [8, 16];
  const address = (at: number) => ipAddress(bytes.slice(at, at + addressBytes)).text;
  return {
    protocol: bytes[isIpv4 ? 9 : 6]!,
    source: address(sourceAt),
    destination: address(sourceAt + addressBytes),
    addresses: bytes.subarray(sourceAt, sourceAt + 2 * addressBytes),
    content: bytes.subarray(isIpv4 ? (bytes[0]! & 15) * 4 : 40),
  };
}

function udpDatagram(bytes: Uint8Array): Datagram | null {
  const packet = ipPacket(bytes);
  if (packet === null || packet.protocol !== UDP || packet.content.length < UDP_HEADER_BYTES) return null;
  const { source, destination, content } = packet;
  const view = new DataView(content.buffer, content.byteOffset, content.length);
  const lengthBytes = view.getUint16(4);
  const payload = lengthBytes > content.length ? null : content.slice(UDP_HEADER_BYTES, lengthBytes);
  return { source, destination, port: view.getUint16(2), payload };
}

/** Checks a complete UDP datagram. The sum is the same for IPv4 (RFC 768) and IPv6 (RFC 8200, section 8.1). */
function hasWrongChecksum({ addresses, content }: IpPacket): boolean {
  const view = new DataView(content.buffer, content.byteOffset, content.length);
  const lengthBytes = view.getUint16(4);
  const sumOfWords = (bytes: Uint8Array) =>
    bytes.reduce((sum, byte, at) => sum + (at % 2 === 0 ? byte << 8 : byte), 0);
  const sum = sumOfWords(addresses) + UDP + lengthBytes + sumOfWords(content.subarray(0, lengthBytes));
  // A sender that computes no checksum writes 0.
  return view.getUint16(6) !== 0 && sum % 0xffff !== 0;
}

/** Returns the datagram quoted in a "port unreachable" message, or null for any other packet. */
function refusedDatagram(bytes: Uint8Array): Datagram | null {
  const packet = ipPacket(bytes);
  if (packet === null || packet.content.length < ICMP_HEADER_BYTES) return null;
  const { protocol, content } = packet;
  const closed = protocol === ICMP ? CLOSED : protocol === ICMP6 ? CLOSED6 : null;
  if (((content[0]! << 8) | content[1]!) !== closed) return null;
  return udpDatagram(content.subarray(ICMP_HEADER_BYTES));
}
