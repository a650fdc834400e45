import { isIP } from "node:net";
import { OpenFailure } from "@corosync/crypto";
import { openFailureReason } from "@corosync/crypto/internal";
import type { Member, TotemDriver } from "@corosync/totem";
import * as v from "valibot";
import { PEERS_MAX, type Peer, parsePeer, peerNames } from "./peer-list.ts";
import { NAME, type Names, readJson } from "./peer-status.ts";
import type { Problems } from "./problems.ts";

const ANNOUNCE_MS = 250;
/** What an announcement says is forgotten after this time, and so is a wrong secret. */
const FORGET_MS = 5000;
/** The most names that are remembered from announcements. */
const ANNOUNCED_MAX = 2 * PEERS_MAX;
const ANNOUNCEMENT = v.object({ from: NAME, isInCluster: v.boolean(), names: v.array(NAME) });
const WRONG_KEY = openFailureReason(OpenFailure.InvalidDigest, new Uint8Array(0), 0, 0);

/** What the discovery needs of its node. */
export interface DiscoveryNode {
  readonly ring: {
    readonly members: readonly Member[];
    readonly totem: { readonly members: readonly number[] };
    readonly channel: Pick<TotemDriver["channel"], "on" | "send" | "payloadBytes">;
  };
  setMemberList(members: readonly Member[]): Promise<unknown>;
}

/** An instance that an announcement has named. */
interface Announced {
  namedMs: number;
  /** Its own last announcement. */
  heard: { readonly atMs: number; readonly address: string; readonly isInCluster: boolean } | null;
}

/**
 * Keeps the ring's member list. A ring can only hold nodes that all list each other, so instances with different lists
 * would form several. Therefore each one announces the names that it knows for as long as one of them is outside its
 * ring, and lists whatever an instance with the secret announces. A node that is listed in this way may join
 * the ring, but does not count towards a majority.
 */
export class PeerDiscovery {
  readonly #announced = new Map<string, Announced>();
  /** When packets under another secret began and last came, by the id of that problem. */
  readonly #refusals = new Map<string, { readonly firstMs: number; readonly lastMs: number }>();
  #own: Names = [];
  #isInCluster = false;
  #peers: readonly Peer[] = [];
  #node: DiscoveryNode | null = null;
  #timer: NodeJS.Timeout | undefined;

  /** @param address the numeric address of `self` */
  constructor(
    readonly self: Peer,
    readonly address: string,
    readonly problems: Problems,
  ) {}

  /** The member list to start with. */
  initialMembers(names: Names): readonly Member[] {
    this.#own = names;
    this.#peers = this.#wantedPeers();
    return this.#peers.map((peer) => this.#member(peer));
  }

  /** Whether an instance that belongs to a cluster has been heard lately. */
  get hearsCluster(): boolean {
    return [...this.#announced.values()].some(({ heard }) => heard?.isInCluster);
  }

  start(node: DiscoveryNode): void {
    this.#node = node;
    node.ring.channel.on("announcement", (_nodeId, payload, address) => this.#hear(payload, address));
    this.#timer = setInterval(() => this.#update(), ANNOUNCE_MS).unref();
    this.#update();
  }

  stop(): void {
    this.#node = null;
    clearInterval(this.#timer);
  }

  /** Sets the names that this instance knows by itself, which include the members of its ring. */
  setOwn(names: Names, isInCluster: boolean): void {
    this.#own = names;
    this.#isInCluster = isInCluster;
  }

  /** Called for each packet that cannot be opened. */
  refused(address: string, reason: string): void {
    if (reason === WRONG_KEY) this.#reportSecret(address);
  }

  #hear(payload: Uint8Array, address: string): void {
    const announcement = readJson(ANNOUNCEMENT, payload);
    if (announcement === null || announcement.from === this.self.name) return;
    const { from, isInCluster, names } = announcement;
    const nowMs = performance.now();
    for (const name of [from, ...names]) {
      const known = this.#announced.get(name);
      if (known !== undefined) known.namedMs = nowMs;
      else if (this.#announced.size < ANNOUNCED_MAX)
        this.#announced.set(name, { namedMs: nowMs, heard: null });
    }
    const sender = this.#announced.get(from);
    // Another instance may have announced the sender's name before, but not its address.
    const hasNewAddress = sender?.heard === null && !this.#own.includes(from);
    if (sender !== undefined) sender.heard = { atMs: nowMs, address, isInCluster };
    if (hasNewAddress || this.#wantedPeers().length > this.#peers.length) this.#update(hasNewAddress);
  }

  #wantedPeers(): readonly Peer[] {
    const names = new Set([this.self.name, ...this.#own, ...this.#announced.keys()]);
    const listed = new Map(this.#peers.map((peer) => [peer.name, peer]));
    // A member is kept even before its status has said who it is.
    for (const { name, nodeId } of this.#peers) if (this.#isInRing(nodeId)) names.add(name);
    const peers = new Map<number, Peer>();
    for (const name of names) {
      const peer = listed.get(name) ?? parsePeer(name, "peers");
      const other = peers.get(peer.nodeId);
      if (other === undefined) peers.set(peer.nodeId, peer);
      else {
        const text = `peers: ${other.name} and ${name} both get the node id ${peer.nodeId}. Change the name or the port of one.`;
        this.problems.reportFor(FORGET_MS, "collision", text);
      }
    }
    return [...peers.values()];
  }

  #isInRing(nodeId: number): boolean {
    return this.#node?.ring.totem.members.includes(nodeId) ?? false;
  }

  #member({ name, nodeId, host, port }: Peer): Member {
    if (isIP(host) !== 0)
      return { nodeId, port, addresses: [isIP(host) === isIP(this.address) ? host : null] };
    // A new instance must learn of the cluster before it begins its own, even if its name resolves late.
    const sender = this.#own.includes(name) ? null : this.#announced.get(name)?.heard?.address;
    return {
      nodeId,
      port,
      addresses: [name === this.self.name ? this.address : (sender ?? null)],
      names: [host],
    };
  }

  #update(hasNewAddress = false): void {
    const node = this.#node;
    if (node === null) return;
    const oldestMs = performance.now() - FORGET_MS;
    for (const [name, announced] of this.#announced) {
      if (announced.namedMs < oldestMs) this.#announced.delete(name);
      else if (announced.heard !== null && announced.heard.atMs < oldestMs) announced.heard = null;
    }
    const before = peerNames(this.#peers);
    this.#peers = this.#wantedPeers().toSorted((a, b) => a.nodeId - b.nodeId);
    if (peerNames(this.#peers) === before && !hasNewAddress) this.#announce();
    else {
      node.setMemberList(this.#peers.map((peer) => this.#member(peer))).then(
        () => this.#announce(),
        ({ message }: Error) => {
          this.problems.reportFor(FORGET_MS, "members", `peers: the list could not be applied: ${message}`);
          this.#peers = this.#peers.filter(({ nodeId }) => this.#isInRing(nodeId));
        },
      );
    }
  }

  /** Names that only another instance has announced are not passed on, so that they can be forgotten. */
  #announce(): void {
    if (this.#node === null || this.#peers.every(({ nodeId }) => this.#isInRing(nodeId))) return;
    const { channel } = this.#node.ring;
    const heard = [...this.#announced].flatMap(([name, announced]) => (announced.heard === null ? [] : name));
    const encode = (names: Names) =>
      new TextEncoder().encode(
        JSON.stringify({ from: this.self.name, isInCluster: this.#isInCluster, names }),
      );
    let names: string[] = [];
    for (const name of new Set([...this.#own, ...heard])) {
      if (encode([...names, name]).length > channel.payloadBytes) {
        channel.send(null, "announcement", encode(names));
        names = [];
      }
      names.push(name);
    }
    channel.send(null, "announcement", encode(names));
  }

  #peersAt(address: string): readonly Peer[] {
    const members = this.#node?.ring.members.filter(({ addresses }) => addresses[0] === address) ?? [];
    return this.#peers.filter((peer) => members.some(({ nodeId }) => nodeId === peer.nodeId));
  }

  #reportSecret(address: string): void {
    // Instances on one host cannot be told apart, because they do not send from the port that they listen on.
    const listed = this.#peersAt(address);
    const id = `secret.${listed[0]?.nodeId ?? "unlisted"}`;
    const nowMs = performance.now();
    const known = this.#refusals.get(id);
    const firstMs = known !== undefined && nowMs - known.lastMs < FORGET_MS ? known.firstMs : nowMs;
    this.#refusals.set(id, { firstMs, lastMs: nowMs });
    // While the secret is changed, an instance uses the old one until the first packet of this one has reached it.
    if (nowMs - firstMs < ANNOUNCE_MS) return;
    const absent = listed.filter(({ nodeId }) => nodeId !== this.self.nodeId && !this.#isInRing(nodeId));
    const sender =
      absent.length === 0 ? `an instance at ${address}` : absent.map(({ name }) => name).join(" or ");
    const text = `secret: ${sender} has a different secret from this instance, so its packets are ignored. Give all instances the same.`;
    this.problems.reportFor(FORGET_MS, id, text);
  }
}
