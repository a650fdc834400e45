import type { PacketEnvelope } from "@corosync/crypto";
import { MAX_LINKS } from "@corosync/support/defaults";
import { HEADER_BYTES_MAX } from "./frame.ts";
import { Host } from "./host.ts";
import type { KnetEnvironment, KnetTopology } from "./knet-environment.ts";
import { Link, type Route } from "./link.ts";
import { PathMtu } from "./path-mtu.ts";

/** The maximum length of a UDP datagram. */
const DATAGRAM_BYTES_MAX = 65_507;
/** Assumed for a route whose MTU is unknown. */
const ETHERNET_MTU_BYTES = 1500;
/** For each IP version, the size of the IP and UDP headers, and the minimum MTU including those headers. */
const HEADERS = { 4: { bytes: 28, leastMtuBytes: 576 }, 6: { bytes: 48, leastMtuBytes: 1280 } } as const;

/** The other hosts and their links, the links that carry messages, and the longest datagram that passes on these. */
export class HostTable {
  readonly #environment: KnetEnvironment;
  readonly #envelope: PacketEnvelope;
  #topology: KnetTopology;
  #hosts: ReadonlyMap<number, Host> = new Map();
  #addresses: ReadonlySet<string> = new Set();
  #recipients: readonly Host[] = [];
  #routes: readonly Route[] = [];
  #reached: ReadonlySet<number> = new Set();
  /** Longest datagram that passes on all active links, and the data MTU that was logged last. */
  #datagramBytes = 0;
  #loggedMtuBytes = 0;

  constructor(topology: KnetTopology, envelope: PacketEnvelope, environment: KnetEnvironment) {
    this.#environment = environment;
    this.#envelope = envelope;
    this.#topology = topology;
    this.setTopology(topology);
  }

  get topology(): KnetTopology {
    return this.#topology;
  }

  /** The other hosts, by id. */
  get hosts(): ReadonlyMap<number, Host> {
    return this.#hosts;
  }

  /**
   * The hosts that a multicast reaches, in the order of sending: the next lower id first, and then on around the ring
   * against the token. If a queue holds a message for only one host, the others ask for it in the token, which then
   * passes that host before it returns here. In another order, the sender would repeat it into the same queue for ever.
   */
  get recipients(): readonly Host[] {
    return this.#recipients;
  }

  /** The same hosts, grouped by link. */
  get routes(): readonly Route[] {
    return this.#routes;
  }

  /** Whether any host has this numeric address. */
  hasAddress(address: string): boolean {
    return this.#addresses.has(address);
  }

  /** The number of message bytes that currently fit in one datagram. */
  get dataMtuBytes(): number {
    return this.#envelope.plainLimit(this.#datagramBytes) - HEADER_BYTES_MAX;
  }

  /** The number of message bytes that fit in one datagram on this link. */
  linkMtuBytes(link: Link): number {
    return this.#envelope.plainLimit(link.mtu.passingBytes) - HEADER_BYTES_MAX;
  }

  eachLink(action: (link: Link) => void): void {
    for (const { links } of this.#hosts.values()) {
      for (const link of links) if (link !== undefined) action(link);
    }
  }

  /** Replaces the hosts, links and timing settings. Unchanged links are not interrupted. */
  setTopology(topology: KnetTopology): void {
    this.#topology = topology;
    const hosts = new Map<number, Host>();
    for (const { hostId, addresses } of topology.hosts) {
      if (hostId === topology.hostId) continue;
      const host = this.#hosts.get(hostId) ?? new Host(hostId);
      for (let number = 0; number < MAX_LINKS; number++)
        this.#setLink(host, number, addresses[number] ?? null);
      hosts.set(hostId, host);
    }
    this.#hosts = hosts;
    this.#addresses = new Set(
      [...hosts.values()].flatMap(({ links }) => links.flatMap((link) => link?.address ?? [])),
    );
    this.reroute([...hosts.values()], true);
  }

  #setLink(host: Host, number: number, address: string | null): void {
    const settings = this.#topology.links[number] ?? null;
    const link = host.links[number];
    if (settings === null || address === null) {
      delete host.links[number];
      return;
    }
    const { mtuBytes, mtuSearchIntervalMs: searchIntervalMs } = this.#topology;
    const headers = HEADERS[address.includes(":") ? 6 : 4];
    const datagram = (mtu: number) => Math.min(mtu - headers.bytes, DATAGRAM_BYTES_MAX);
    const isFixed = mtuBytes !== 0;
    const limits = {
      leastBytes: datagram(isFixed ? mtuBytes : headers.leastMtuBytes),
      isFixed,
      searchIntervalMs,
    };
    const routeBytes = () =>
      datagram(this.#environment.routeMtuBytes?.(number, address) ?? ETHERNET_MTU_BYTES);
    if (link?.address !== address) {
      host.links[number] = new Link(host.id, number, address, new PathMtu(limits, routeBytes), settings);
      return;
    }
    link.times = settings;
    if (!link.mtu.isWithin(limits)) link.mtu = new PathMtu(limits, routeBytes);
  }

  /** Selects the links to these hosts again. @param isNewTopology whether the routes have changed in any case */
  reroute(hosts: readonly Host[], isNewTopology = false): void {
    const changed = hosts.filter((host) => host.choose(this.#topology.policy));
    for (const host of changed) this.#logActiveLinks(host);
    if (changed.length > 0 || isNewTopology) this.#findRoutes();
    for (const host of changed) if (host.reachable) this.#environment.pathChanged?.(host.id);
  }

  #logActiveLinks(host: Host): void {
    const { policy } = this.#topology;
    const [best] = host.active;
    const { id } = host;
    if (best === undefined) this.#environment.log("warning", `host: host: ${id} has no active links`);
    else if (policy === "passive")
      this.#environment.log(
        "info",
        `host: host: ${id} (passive) best link: ${best.number} (pri: ${best.times.priority})`,
      );
    else this.#environment.log("info", `host: host: ${id} has ${host.active.length} active links`);
  }

  /** Groups the reachable hosts by link, and determines the maximum length of a datagram. */
  #findRoutes(): void {
    const stepsBack = ({ id }: Host): number => (this.#topology.hostId - id) >>> 0;
    this.#recipients = [...this.#hosts.values()]
      .filter(({ reachable }) => reachable)
      .sort((a, b) => stepsBack(a) - stepsBack(b));
    const active = this.#recipients.flatMap((host) => host.active);
    const numbers = [...new Set(active.map(({ number }) => number))];
    this.#routes = numbers.map((number) => {
      const links = active.filter((link) => link.number === number);
      return { link: number, links, hostIds: links.map(({ hostId }) => hostId) };
    });
    if (active.length > 0) this.#datagramBytes = Math.min(...active.map(({ mtu }) => mtu.passingBytes));
    this.logMtu();
    const before = this.#reached;
    this.#reached = new Set(active.map(({ hostId }) => hostId));
    for (const id of before) if (!this.#reached.has(id)) this.#environment.reachable(id, false);
    for (const id of this.#reached) if (!before.has(id)) this.#environment.reachable(id, true);
  }

  /** Logs the data MTU if it has changed. */
  logMtu(): void {
    const { dataMtuBytes } = this;
    if (this.#datagramBytes === 0 || dataMtuBytes === this.#loggedMtuBytes) return;
    this.#loggedMtuBytes = dataMtuBytes;
    this.#environment.log("info", `pmtud: Global data MTU changed to: ${dataMtuBytes}`);
  }

  /** Runs `change`, and applies its effect on the link's MTU. */
  changeMtu(link: Link, change: () => void): void {
    const before = this.linkMtuBytes(link);
    change();
    const after = this.linkMtuBytes(link);
    if (before === after) return;
    const { hostId, number } = link;
    this.#environment.log(
      "info",
      `pmtud: PMTUD link change for host: ${hostId} link: ${number} from ${before} to ${after}`,
    );
    this.#findRoutes();
  }
}
