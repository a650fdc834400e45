import { isIPv4, SocketAddress } from "node:net";
import type { ByteSpan } from "@corosync/codec";
import type { PacketEnvelope } from "@corosync/crypto";
import { BARE_ENVELOPE, fillSystemRandom } from "@corosync/crypto/internal";
import { findLocalAddress } from "@corosync/host-network";
import type { LogLevel } from "@corosync/support";
import { checkOptions, type OptionSchemas } from "@corosync/support";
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
import { checkCompression, checkNetwork, KNET_OPTIONS } from "./option-checks.ts";
import { AddressBinding, whyUnbound } from "./sockets/address-binding.ts";
import type { OpenDatagramSocket } from "./sockets/native-peer-socket.ts";
import { openPeerSocket } from "./sockets/open-peer-socket.ts";
import type { DatagramBatch, Endpoint, PeerSocket } from "./sockets/peer-socket.ts";
import { checkProtection } from "./sockets/protection.ts";
import { trafficClassOf } from "./sockets/traffic-class.ts";

/** The interval between attempts to bind an address that this machine does not have yet. */
const ADDRESS_RETRY_MS = 1000;
/** As in libknet (spec knet 4.3). */
const SOCKET_BUFFER_BYTES = 8 * 1024 * 1024;
/** The type of service that libknet gives to IPv4 packets without a code point. */
const IPTOS_LOWDELAY = 0x10;

/**
 * The settings of one link, which is one network that connects the hosts. All hosts must use the same settings for a
 * link.
 */
export interface KnetLink extends Partial<LinkTimes> {
  /** The UDP port that all hosts use on this link. */
  readonly port: number;
}

/**
 * The hosts of a knet network, and the links that connect them. Use `Knet.setNetwork` to change these settings at run
 * time.
 */
export interface KnetNetwork {
  /** All hosts of the network, including the local host. */
  readonly hosts: readonly KnetHost[];
  /** The settings of up to 8 links, indexed by link number. The entry for an unused number is null. */
  readonly links: readonly (KnetLink | null)[];
  /**
   * Determines which working links carry messages: the best link to each host ("passive"), all links ("active"), or
   * each link in turn ("rr"). Defaults to "passive".
   */
  readonly policy?: LinkPolicy;
  /**
   * A fixed MTU for all links in bytes, including the IP header. By default, the path MTU of each link is discovered
   * automatically.
   */
  readonly mtuBytes?: number;
  /** The interval between two attempts to discover a larger path MTU, in milliseconds. Defaults to 30,000. */
  readonly mtuSearchIntervalMs?: number;
}

/** The options of `openKnet`: the local host's id, the network, encryption, compression and callbacks. */
export interface KnetOptions extends KnetNetwork, HostEvents {
  /** The id of the local host. */
  readonly hostId: number;
  /**
   * The envelope that encrypts and authenticates every datagram. Create it with `createEnvelope` of `@corosync/crypto`
   * in the format "knet", with the same settings on all hosts. Pass a `ChangingEnvelope` if you need to change the
   * key or the algorithms at run time. An envelope is required unless all addresses are loopback addresses, or
   * `insecure` is set.
   */
  readonly envelope?: PacketEnvelope | null;
  /**
   * If true, hosts on other machines are allowed without an `envelope`. Anyone who can reach a link can then read and
   * forge messages. Defaults to false.
   */
  readonly insecure?: boolean;
  readonly compression?: CompressionSettings;
  /**
   * A function that provides the compression formats that Node does not include. Pass `compressionCodec` of
   * `@corosync/native`.
   */
  readonly findCodec?: FindCodec;
  /**
   * Called with each received message and the host id of its sender. The message's bytes are valid only during the
   * call; use `message.copy()` to keep them.
   */
  readonly received?: (message: ByteSpan, from: number) => void;
  /** Called when a host becomes reachable or unreachable. */
  readonly reachable?: (hostId: number, reachable: boolean) => void;
  /**
   * Called with `isOneWay` set to true when a link becomes one-way: the remote host's packets arrive, but the remote
   * host does not receive this host's packets, for example because its port is blocked. Called with false when the
   * remote host answers again.
   */
  readonly oneWay?: (hostId: number, link: number, isOneWay: boolean) => void;
  /** Called with each log line. If omitted, nothing is logged. */
  readonly log?: (level: LogLevel, text: string) => void;
  /**
   * A function that opens a socket which sends and receives many datagrams per system call. Pass `openDatagramSocket`
   * of `@corosync/native`. By default, Node's own sockets are used, and their packets have no priority over other
   * traffic.
   */
  readonly openDatagramSocket?: OpenDatagramSocket | null;
  /**
   * The differentiated services code point (DSCP) with which packets are marked, from 1 to 63. Requires
   * `openDatagramSocket`. By default, no code point is configured.
   */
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

/**
 * Opens the local host's end of a kronosnet (knet) network, which carries messages of up to 64 KiB between known hosts
 * over redundant UDP links. Delivery is unreliable: lost messages are not retransmitted.
 *
 * If this machine does not have the local address of a link, that link is opened when the address appears.
 *
 * @example
 * ```ts
 * import { openKnet } from "@corosync/knet";
 *
 * // Hosts on different machines also need an `envelope` for encryption.
 * const network = {
 *   hosts: [
 *     { hostId: 1, addresses: ["127.0.0.1", "127.0.1.1"] },
 *     { hostId: 2, addresses: ["127.0.0.2", "127.0.1.2"] },
 *   ],
 *   links: [{ port: 5405 }, { port: 5406 }],
 * };
 * const one = await openKnet({ ...network, hostId: 1 });
 * const two = await openKnet({
 *   ...network,
 *   hostId: 2,
 *   received(message, from) {
 *     console.log(`host ${from}: ${Buffer.from(message.copy())}`); // host 1: hello
 *     setImmediate(() => Promise.all([one.close(), two.close()]));
 *   },
 * });
 * await one.reached(2);
 * one.send(2, Buffer.from("hello"));
 * ```
 * @throws RangeError if the hosts, the links, an address or `dscp` is invalid
 * @throws TypeError if a host has a non-loopback address, and there is neither `envelope` nor `insecure`
 * @throws CompressionError if the compression format is not available
 * @throws the system's error if a port is in use
 */
export async function openKnet(options: KnetOptions): Promise<Knet> {
  checkOptions(options, KNET_OPTIONS satisfies OptionSchemas<KnetOptions>, ["hostId", "hosts", "links"]);
  checkCompression(options.compression);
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

/**
 * The local host's end of a knet network, as returned by `openKnet`. The object connects the protocol state machine
 * (`core`) to real sockets and a real clock.
 */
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

  /** Do not call this constructor directly. Use `openKnet` instead. */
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

  /** True while outgoing datagrams are queued because the kernel's send buffer is full. */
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
   * Sends a message to every reachable host. The message consists of `length` bytes of `message`, starting at `offset`,
   * and must be 1 to 65536 bytes long. The buffer may be reused after the call.
   * @throws RangeError if the message is empty or too long
   */
  multicast(message: Uint8Array, offset = 0, length = message.length - offset): void {
    if (!this.#closed) this.core.multicast(message, offset, length);
  }

  /**
   * Sends several messages to every reachable host, as `multicast` does. Messages that fit one datagram each are passed
   * to the socket together, which saves system calls.
   * @throws RangeError if a message is empty or too long; nothing is sent then
   */
  multicastBatch(messages: DatagramBatch): void {
    if (!this.#closed) this.core.multicastBatch(messages);
  }

  /**
   * Sends a message of 1 to 65536 bytes to one host. Returns true if the host is reachable.
   * @param fragmentCopies the number of copies to send of each datagram if the message needs several datagrams, all of
   *   which must arrive. Use more than 1 for a message that keeps getting lost. Sending such copies also suspends UDP segmentation
   *   offload for ten minutes.
   */
  send(hostId: number, message: Uint8Array, fragmentCopies = 1): boolean {
    return !this.#closed && this.core.send(hostId, message, 0, message.length, fragmentCopies);
  }

  /**
   * Simulates a network partition for tests, by dropping all traffic to and from the given hosts. Each call replaces
   * the previous list.
   */
  block(hostIds: readonly number[]): void {
    this.#blocked = new Set(hostIds);
  }

  /**
   * Simulates link failures for tests, by dropping all traffic on the links with the given numbers. Each call replaces
   * the previous list.
   */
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
   * Validates new compression settings without applying them. Returns a function that applies the settings.
   * @throws CompressionError if the compression format is not available
   */
  prepareCompression(settings: CompressionSettings): () => void {
    checkCompression(settings);
    const compression = createCompression(settings, this.#options.findCodec);
    return () => this.core.setCompression(compression);
  }

  /** Waits until the host is reachable on at least one link. Resolves immediately if the host is already reachable. */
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
   * Replaces the hosts and the links at run time. Traffic on unchanged links is not interrupted.
   * @throws RangeError if the hosts, the links or an address is invalid
   * @throws TypeError if a host has a non-loopback address, and `openKnet` got neither `envelope` nor `insecure`
   * @throws the system's error if a port is in use
   */
  async setNetwork(network: KnetNetwork): Promise<void> {
    checkNetwork(network);
    const { hostId } = this.#options;
    const hosts = checkedHosts(network, hostId);
    checkProtection(this.#options, hosts);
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

  /** Closes the sockets at the end of an `await using` block, as `close()` does. */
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
