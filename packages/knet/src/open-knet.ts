import { isIPv4, SocketAddress } from "node:net";
import type { ByteSpan } from "@corosync/codec";
import type { PacketEnvelope } from "@corosync/crypto";
import { BARE_ENVELOPE, fillSystemRandom } from "@corosync/crypto/internal";
import { findLocalAddress } from "@corosync/host-network";
import type { LogLevel } from "@corosync/support";
import { checkArgument, expecting, FUNCTION_OR_NULL, OBJECT } from "@corosync/support";
import {
  defaultPingIntervalMs,
  defaultPingTimeoutMs,
  LINK_DEFAULTS,
  MAX_LINKS,
  TOTEM_DEFAULTS,
} from "@corosync/support/defaults";
import type { LinkPolicy } from "./host.ts";
import { KnetCore } from "./knet-core.ts";
import type { HostEvents, KnetEnvironment, KnetHost, KnetTopology } from "./knet-environment.ts";
import { type LinkTimes, TICK_MS } from "./link.ts";
import { type CompressionSettings, createCompression, type FindCodec } from "./message-compression.ts";
import { AddressBinding, whyUnbound } from "./sockets/address-binding.ts";
import type { OpenDatagramSocket } from "./sockets/native-peer-socket.ts";
import { openPeerSocket } from "./sockets/open-peer-socket.ts";
import type { Endpoint, PeerSocket } from "./sockets/peer-socket.ts";
import { trafficClassOf } from "./sockets/traffic-class.ts";

/** The interval between attempts to bind an address that this machine does not have yet. */
const ADDRESS_RETRY_MS = 1000;
/** As in libknet (spec knet 4.3). */
const SOCKET_BUFFER_BYTES = 8 * 1024 * 1024;
/** The type of service that libknet gives to IPv4 packets without a code point. */
const IPTOS_LOWDELAY = 0x10;

/** One network that connects the hosts. All hosts use the same settings for it. */
export interface KnetLink extends Partial<LinkTimes> {
  readonly port: number;
}

/** The hosts and the links to each. They can be changed at run time. */
export interface KnetNetwork {
  /** All hosts, this one included. */
  readonly hosts: readonly KnetHost[];
  /** Up to 8 links, indexed by link number. An unused number has null. */
  readonly links: readonly (KnetLink | null)[];
  /** Which links carry messages: "passive", the default, uses the best to each host. */
  readonly policy?: LinkPolicy;
  /** The MTU of all links, including the IP header. By default it is discovered. */
  readonly mtuBytes?: number;
  /** The time between two searches for a larger MTU. The default is 30 s. */
  readonly mtuSearchIntervalMs?: number;
}

/** A host and its network. */
export interface KnetOptions extends KnetNetwork, HostEvents {
  /** The id of the local host. */
  readonly hostId: number;
  /**
   * Encrypts and authenticates every datagram. Create it with `createEnvelope` of `@corosync/crypto` in the format
   * "knet", with the same settings on all hosts. Without it, messages are unprotected. To be able to change it later,
   * use a `ChangingEnvelope`.
   */
  readonly envelope?: PacketEnvelope | null;
  readonly compression?: CompressionSettings;
  /** Finds the compression formats that Node lacks. Pass `compressionCodec` of `@corosync/native`. */
  readonly findCodec?: FindCodec;
  /** Called with each received message. The message is valid only during the call. */
  readonly received?: (message: ByteSpan, from: number) => void;
  /** Called when a host becomes reachable or unreachable. */
  readonly reachable?: (hostId: number, reachable: boolean) => void;
  /** Called when a host that we hear on a link does not hear us (its port may be closed), and when that ends. */
  readonly oneWay?: (hostId: number, link: number, isOneWay: boolean) => void;
  /** Takes log lines; without it there is no log. */
  readonly log?: (level: LogLevel, text: string) => void;
  /** `openDatagramSocket` of `@corosync/native`; without it Node's own sockets are used, which have no priority. */
  readonly openDatagramSocket?: OpenDatagramSocket | null;
  /** The differentiated services code point of the packets, 1 to 63. It needs `openDatagramSocket`. Default: none. */
  readonly dscp?: number;
}

const DEFAULT_TIMES: LinkTimes = {
  priority: LINK_DEFAULTS.knet_link_priority,
  pingIntervalMs: defaultPingIntervalMs(TOTEM_DEFAULTS.token, LINK_DEFAULTS.knet_pong_count),
  pongTimeoutMs: defaultPingTimeoutMs(TOTEM_DEFAULTS.token, LINK_DEFAULTS.knet_pong_count),
  pongCount: LINK_DEFAULTS.knet_pong_count,
  latencySamples: LINK_DEFAULTS.knet_ping_precision,
};
const NO_COMPRESSION: CompressionSettings = { model: "none", level: 0, thresholdBytes: 0 };

const LIST = expecting("a list", Array.isArray);

/**
 * Opens the sockets of a host. If this machine lacks the address of a link, the link opens when the address appears.
 * @throws RangeError for invalid hosts, links, addresses or `dscp`
 * @throws CompressionError when the compression format is not available
 * @throws the system's error when a port is in use
 */
export async function openKnet(options: KnetOptions): Promise<Knet> {
  checkArgument("options", options, OBJECT);
  checkArgument("hosts", options.hosts, LIST);
  checkArgument("links", options.links, LIST);
  for (const name of ["received", "reachable", "oneWay", "log"] as const)
    checkArgument(name, options[name] ?? null, FUNCTION_OR_NULL);
  const knet = new Knet(options);
  try {
    await knet.setNetwork(options);
  } catch (error) {
    await knet.close();
    throw error;
  }
  return knet;
}

/** The link's address on this machine, and its socket. */
interface LocalLink extends Endpoint {
  /** Null while it is being opened. */
  binding: AddressBinding<PeerSocket> | null;
}

/** This host's end of all links: the core, with sockets and a clock. */
export class Knet implements AsyncDisposable {
  /** The protocol core, which holds the counters and the state of hosts and links. */
  readonly core: KnetCore;
  readonly #options: KnetOptions;
  readonly #trafficClass: number;
  readonly #log: KnetEnvironment["log"];
  readonly #links: (LocalLink | undefined)[] = [];
  readonly #ticks: NodeJS.Timeout;
  /** The links for which the log has reported that segmentation offload is suspended. */
  readonly #suspensionsLogged = new Set<number>();
  readonly #reached = new Set<number>();
  #waiting: { readonly hostId: number; readonly resolve: () => void }[] = [];
  #network: KnetNetwork = { hosts: [], links: [] };
  #closed = false;
  #blocked: ReadonlySet<number> = new Set();
  #blockedLinks: ReadonlySet<number> = new Set();

  /** Use `openKnet`. */
  constructor(options: KnetOptions) {
    this.#options = options;
    this.#trafficClass = trafficClassOf(options.dscp ?? 0, Boolean(options.openDatagramSocket));
    this.#log = options.log ?? (() => {});
    const compression = createCompression(options.compression ?? NO_COMPRESSION, options.findCodec);
    const envelope = options.envelope ?? BARE_ENVELOPE;
    this.core = new KnetCore(this.#topology(), envelope, compression, {
      now: () => performance.now(),
      fillRandom: fillSystemRandom,
      send: (link, hostIds, datagrams, refused) =>
        this.#socket(link)?.multicast(this.#unblocked(link, hostIds), datagrams, refused) ?? false,
      sendConnected: options.openDatagramSocket
        ? undefined
        : (link, hostId, datagram) => {
            if (this.#unblocked(link, [hostId]).length > 0) this.#socket(link)?.send(hostId, datagram);
          },
      segmentationSuspended: (link, ms) => this.#logSuspension(link, ms),
      routeMtuBytes: (link, address) => this.#socket(link)?.routeMtuBytes(address) ?? null,
      deliver: options.received ?? (() => {}),
      reachable: (hostId, reachable) => this.#notifyReachable(hostId, reachable),
      oneWay: options.oneWay ?? (() => {}),
      suspect: (hostId, evidence) => options.suspect?.(hostId, evidence),
      restored: () => options.restored?.(),
      heard: (hostId) => options.heard?.(hostId),
      pathChanged: (hostId) => options.pathChanged?.(hostId),
      unlisted: (address) => options.unlisted?.(address),
      unknownHost: (hostId) => options.unknownHost?.(hostId),
      undecryptable: (address) => options.undecryptable?.(address),
      log: this.#log,
    });
    this.#ticks = setInterval(() => this.core.tick(), TICK_MS);
  }

  /** Whether datagrams are queued because the kernel has no room for them. */
  get congested(): boolean {
    return this.#links.some((link) => link?.binding?.sockets?.congested);
  }

  #socket(link: number): PeerSocket | null {
    return this.#links[link]?.binding?.sockets ?? null;
  }

  /** Logs the first suspension on each link. Node's own sockets do not use the offload, so nothing changes for them. */
  #logSuspension(link: number, ms: number): void {
    const address = this.#links[link]?.address;
    if (!this.#options.openDatagramSocket || address === undefined || this.#suspensionsLogged.has(link))
      return;
    this.#suspensionsLogged.add(link);
    const device = findLocalAddress(address)?.interfaceName ?? "INTERFACE";
    this.#log(
      "notice",
      `link: ${link} keeps losing long messages, so UDP segmentation offload is suspended until no such loss has occurred for ${ms / 60_000} minutes. If the loss ends now, the network driver may be dropping segmented datagrams. This command shows the setting: ethtool -k ${device} | grep tx-udp-segmentation`,
    );
  }

  /**
   * Sends 1 to 65536 bytes of a buffer to every reachable host. The buffer may be reused after the call.
   * @throws RangeError for any other length
   */
  multicast(message: Uint8Array, offset = 0, length = message.length - offset): void {
    if (!this.#closed) this.core.multicast(message, offset, length);
  }

  /**
   * Sends 1 to 65536 bytes to one host, and returns whether the host is reachable.
   * @param fragmentCopies how often to send each datagram if the message needs several, all of which must arrive. Use
   *   more than 1 for a message that keeps getting lost; that also suspends segmentation offload for ten minutes.
   */
  send(hostId: number, message: Uint8Array, fragmentCopies = 1): boolean {
    return !this.#closed && this.core.send(hostId, message, 0, message.length, fragmentCopies);
  }

  /** For tests: drops all traffic to and from these hosts. Each call replaces the previous list. */
  block(hostIds: readonly number[]): void {
    this.#blocked = new Set(hostIds);
  }

  /** Like `block`, but for whole links, given by number. */
  blockLinks(numbers: readonly number[]): void {
    this.#blockedLinks = new Set(numbers);
  }

  /** Returns the hosts that are not blocked. If none is blocked, it returns the same array. */
  #unblocked(link: number, hostIds: readonly number[]): readonly number[] {
    if (this.#blockedLinks.has(link)) return [];
    return this.#blocked.size === 0 ? hostIds : hostIds.filter((hostId) => !this.#blocked.has(hostId));
  }

  #isBlocked(link: number, from: string): boolean {
    if (this.#blockedLinks.has(link)) return true;
    const { hosts } = this.#network;
    return (
      this.#blocked.size > 0 &&
      hosts.some((host) => host.addresses[link] === from && this.#blocked.has(host.hostId))
    );
  }

  /**
   * Prepares new compression settings, and returns a function that puts them into effect.
   * @throws CompressionError when the format is not available
   */
  prepareCompression(settings: CompressionSettings): () => void {
    const compression = createCompression(settings, this.#options.findCodec);
    return () => this.core.setCompression(compression);
  }

  /** Resolves when a host can be reached. */
  async reached(hostId: number): Promise<void> {
    if (!this.#reached.has(hostId))
      await new Promise<void>((resolve) => this.#waiting.push({ hostId, resolve }));
  }

  #notifyReachable(hostId: number, reachable: boolean): void {
    if (reachable) this.#reached.add(hostId);
    else this.#reached.delete(hostId);
    for (const { resolve } of this.#waiting.filter((one) => reachable && one.hostId === hostId)) resolve();
    this.#waiting = this.#waiting.filter((one) => !reachable || one.hostId !== hostId);
    this.#options.reachable?.(hostId, reachable);
  }

  /**
   * Replaces the hosts and links. Unchanged links are not interrupted.
   * @throws as `openKnet` does
   */
  async setNetwork(network: KnetNetwork): Promise<void> {
    const { hostId } = this.#options;
    const hosts = checkedHosts(network, hostId);
    this.#network = { ...network, hosts };
    const own = hosts.find((host) => host.hostId === hostId)!;
    const openings: Promise<void>[] = [];
    for (let number = 0; number < Math.max(network.links.length, this.#links.length); number++) {
      const port = network.links[number]?.port;
      const address = own.addresses[number] ?? null;
      const link = this.#links[number];
      if (link && link.address === address && link.port === port) continue;
      delete this.#links[number];
      const closing = closeLink(link);
      if (address === null || port === undefined) openings.push(closing);
      else openings.push(closing.then(() => this.#open(number, { address, port, binding: null })));
    }
    await Promise.all(openings);
    this.#apply();
  }

  async #open(number: number, link: LocalLink): Promise<void> {
    this.#links[number] = link;
    const { address } = link;
    const binding = await AddressBinding.open({
      address,
      mayBeMissing: true,
      intervalMs: ADDRESS_RETRY_MS,
      open: () => this.#openSocket(number, link),
      opened: () => {
        this.#log(
          "notice",
          `link: ${number} is now open, because its address ${address} has become available`,
        );
        this.#apply();
      },
      failed: (error) => this.#log("error", `link: ${number} cannot be opened: ${error.message}`),
    });
    if (this.#links[number] !== link || this.#closed) return binding.close();
    link.binding = binding;
    if (binding.sockets === null)
      this.#log("warning", `link: ${number} is waiting for ${address}, which ${whyUnbound(address)}`);
  }

  #openSocket(number: number, { address, port }: Endpoint): Promise<PeerSocket> {
    return openPeerSocket(
      {
        address,
        port,
        bufferBytes: SOCKET_BUFFER_BYTES,
        trafficClass: this.#trafficClass === 0 && isIPv4(address) ? IPTOS_LOWDELAY : this.#trafficClass,
        fixedSourcePort: true,
        dontFragment: true,
        received: (bytes, offset, length, from) => {
          if (!this.#closed && !this.#isBlocked(number, from)) this.core.receive(bytes, offset, length, from);
        },
        portUnreachable: (to) => {
          if (!this.#closed && !this.#isBlocked(number, to)) this.core.portUnreachable(number, to);
        },
        log: this.#log,
      },
      this.#options.openDatagramSocket ?? null,
    );
  }

  /** Passes the current network to the core and the sockets. */
  #apply(): void {
    if (this.#closed) return;
    this.core.setTopology(this.#topology());
    this.#links.forEach((link, number) => {
      link?.binding?.sockets?.setPeers(this.#peersOn(number, link.port)).catch((error: Error) => {
        // The link still works. Only the ICMP errors of some hosts are missed.
        this.#log("warning", `link: ${number} cannot open a socket to every host: ${error.message}`);
      });
    });
  }

  /** The other hosts that have an address on a link. */
  #peersOn(number: number, port: number): ReadonlyMap<number, Endpoint> {
    const peers = new Map<number, Endpoint>();
    for (const { hostId, addresses } of this.#network.hosts) {
      const address = addresses[number] ?? null;
      if (address !== null && hostId !== this.#options.hostId) peers.set(hostId, { address, port });
    }
    return peers;
  }

  #topology(): KnetTopology {
    const {
      hosts,
      links,
      policy = TOTEM_DEFAULTS.link_mode,
      mtuBytes = 0,
      mtuSearchIntervalMs = TOTEM_DEFAULTS.knet_pmtud_interval * 1000,
    } = this.#network;
    return {
      hostId: this.#options.hostId,
      hosts,
      links: links.map((link, number) =>
        link && this.#links[number] ? { ...DEFAULT_TIMES, ...link } : null,
      ),
      policy,
      mtuBytes,
      mtuSearchIntervalMs,
    };
  }

  /** Closes the sockets. Incoming datagrams are dropped, and queued outgoing ones may be lost. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    clearInterval(this.#ticks);
    await Promise.all(this.#links.splice(0).map(closeLink));
  }

  /** The same as `close()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

async function closeLink(link: LocalLink | undefined): Promise<void> {
  await link?.binding?.close();
}

/** Validates the hosts, and returns them with their addresses in canonical form. */
function checkedHosts({ hosts, links }: KnetNetwork, hostId: number): readonly KnetHost[] {
  if (links.length > MAX_LINKS)
    throw new RangeError(`knet supports at most ${MAX_LINKS} links, but ${links.length} are configured`);
  if (!hosts.some((host) => host.hostId === hostId))
    throw new RangeError(`host ${hostId} is not in the host list`);
  return hosts.map((host) => {
    if (!Number.isInteger(host.hostId) || host.hostId < 1 || host.hostId > 0xffff)
      throw new RangeError(`host id must be an integer between 1 and 65535, but is ${host.hostId}`);
    return {
      ...host,
      addresses: host.addresses.map((address) => address && asSystemWrites(address, host.hostId)),
    };
  });
}

function asSystemWrites(address: string, hostId: number): string {
  try {
    return new SocketAddress({ address, family: address.includes(":") ? "ipv6" : "ipv4" }).address;
  } catch (error) {
    throw new RangeError(`address "${address}" of host ${hostId} is not a numeric IP address`, {
      cause: error,
    });
  }
}
