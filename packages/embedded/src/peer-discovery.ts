import { isIP } from "node:net";
import { OpenFailure } from "@corosync/crypto";
import { openFailureReason } from "@corosync/crypto/internal";
import type { NodePlatform } from "@corosync/executive/internal";
import type { Member } from "@corosync/totem";
import type { TotemDriver } from "@corosync/totem/internal";
import { isNumeric, PEERS_MAX, type Peer, parsePeer } from "./peer-list.ts";
import { ANNOUNCEMENT, type AnnouncedPeer, type Names, readJson, writeJson } from "./peer-messages.ts";
import type { Problems } from "./problems.ts";

const ANNOUNCE_MS = 250;
/** For how long an announced or recorded address is preferred to a lookup, whose answer may be out of date. */
const ADDRESS_MS = 1000;
/** What an announcement says is forgotten after this time, and so is a wrong secret. */
const FORGET_MS = 5000;
/** How long the answer of another instance may take once it can resolve this one's name. */
const ANSWER_MS = 2000;
/** The longest time between two lookups of an absent member's name. */
const LOOKUP_MS = 5000;
/** The reason for refusing a packet under another secret. It does not depend on the packet, so an empty one will do. */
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
  heard?: { readonly atMs: number; readonly isInCluster: boolean };
  address?: { readonly atMs: number; readonly text: string };
}

/**
 * Keeps the ring's member list. A ring can only hold nodes that all list each other, so instances with different lists
 * would form several. Therefore each one announces the names and addresses that it knows for as long as one of them is
 * outside its ring, and lists whatever an instance with the secret announces. A node that is listed in this way may
 * join the ring, but does not count towards a majority.
 */
export class PeerDiscovery {
  readonly #announced = new Map<string, Announced>();
  /** When packets under another secret began and last came, by the id of that problem. */
  readonly #refusals = new Map<string, { readonly firstMs: number; readonly lastMs: number }>();
  /** The names that this instance knows without announcements. */
  #own: Names = [];
  #isInCluster = false;
  /** When the instances that list this one will have had time to answer. */
  #answersDueMs = Number.POSITIVE_INFINITY;
  #peers: readonly Peer[] = [];
  /** The member list that the ring was last given, as JSON; null if it has to be given one again. */
  #applied: string | null = null;
  #node: DiscoveryNode | null = null;
  #cancelTimer: () => void = () => undefined;

  /** @param address the numeric address of `self` */
  constructor(
    readonly self: Peer,
    readonly address: string,
    readonly problems: Problems,
    readonly platform: Required<Pick<NodePlatform, "loop" | "lookup">>,
  ) {}

  /** Returns the member list to start with. @param known names, with the addresses that they last had */
  initialMembers(known: ReadonlyMap<string, string | null>): readonly Member[] {
    const atMs = this.platform.loop.now();
    this.#own = [...known.keys()];
    for (const [name, text] of known)
      if (text !== null) this.#announced.set(name, { namedMs: atMs, address: { atMs, text } });
    this.#peers = this.#wantedPeers();
    return this.#peers.map((peer) => this.#member(peer));
  }

  /** Whether an instance that belongs to a cluster has been heard lately. */
  get hearsCluster(): boolean {
    return [...this.#announced.values()].some(
      ({ heard }) => heard?.isInCluster && this.#isRecent(heard, FORGET_MS),
    );
  }

  /** Whether the instances that list this one have had time to find it, and to answer. */
  get hasWaited(): boolean {
    return this.platform.loop.now() >= this.#answersDueMs;
  }

  start(node: DiscoveryNode): void {
    this.#node = node;
    node.ring.channel.on("announcement", (_nodeId, payload, address) => this.#hear(payload, address));
    this.#tick();
    void this.#awaitOwnName(ANSWER_MS);
  }

  stop(): void {
    this.#node = null;
    this.#cancelTimer();
  }

  /** Sets the names that this instance knows by itself, which include the members of its ring. */
  setOwn(names: Names, isInCluster: boolean): void {
    this.#own = names;
    this.#isInCluster = isInCluster;
  }

  async #awaitOwnName(waitMs: number): Promise<void> {
    const { loop, lookup } = this.platform;
    if (this.#node === null || this.#isInCluster) return;
    const isHostName = !isNumeric(this.self.host);
    const answers = isHostName ? await lookup(this.self.host).catch(() => []) : [this.address];
    if (answers.some((answer) => answer === this.address)) this.#answersDueMs = loop.now() + waitMs;
    else loop.setTimer(ANNOUNCE_MS, () => void this.#awaitOwnName(ANSWER_MS + LOOKUP_MS));
  }

  #isRecent(event: { readonly atMs: number } | undefined, withinMs: number): boolean {
    return event !== undefined && this.platform.loop.now() - event.atMs < withinMs;
  }

  #hear(payload: Uint8Array, source: string): void {
    const announcement = readJson(ANNOUNCEMENT, payload);
    if (announcement === null || announcement.from === this.self.name) return;
    const { from, address, isInCluster, peers } = announcement;
    const atMs = this.platform.loop.now();
    // The address is ignored if the packet comes from another one, because it is then replayed or has passed through NAT.
    const sender = { name: from, text: address === source ? address : null };
    const others = peers.map(([name, text]) => ({ name, text }));
    for (const { name, text } of [sender, ...others]) {
      const known = this.#announced.get(name) ?? { namedMs: atMs };
      if (this.#announced.size < 2 * PEERS_MAX) this.#announced.set(name, known);
      known.namedMs = atMs;
      if (name === from) known.heard = { atMs, isInCluster };
      // The address that an instance announces for itself takes precedence over one that others report for it.
      const isBest = name === from || !this.#isRecent(known.heard, ADDRESS_MS);
      if (text === null || !isBest) continue;
      const { nodeId } = parsePeer(name, "peers");
      if (!this.#isInRing(nodeId)) known.address = { atMs, text };
    }
    this.#updateMembers();
  }

  #wantedPeers(): readonly Peer[] {
    const names = new Set([this.self.name, ...this.#own, ...this.#announced.keys()]);
    // Members of the ring stay listed, because `#own` includes a new member only once its status has arrived.
    for (const { name, nodeId } of this.#peers) if (this.#isInRing(nodeId)) names.add(name);
    const peers = new Map<number, Peer>();
    for (const name of names) {
      const peer = parsePeer(name, "peers");
      const other = peers.get(peer.nodeId);
      if (other === undefined) peers.set(peer.nodeId, peer);
      else {
        const text = `peers: ${other.name} and ${name} both get the node id ${peer.nodeId}. Change the name or the port of one of these instances.`;
        this.problems.reportFor(FORGET_MS, "collision", text);
      }
    }
    return [...peers.values()];
  }

  #isInRing(nodeId: number): boolean {
    return this.#node?.ring.totem.members.includes(nodeId) ?? false;
  }

  /**
   * Returns a peer's entry in the ring's member list. The ring looks up only entries with `names`, and keeps the address
   * that it has if the entry's is null.
   */
  #member({ name, nodeId, host, port }: Peer): Member {
    const usable = (address: string) => [isIP(address) === isIP(this.address) ? address : null];
    const address = this.#announced.get(name)?.address;
    if (isNumeric(host)) return { nodeId, port, addresses: usable(host) };
    if (name === this.self.name) return { nodeId, port, addresses: [this.address], names: [host] };
    if (address !== undefined && this.#isRecent(address, ADDRESS_MS))
      return { nodeId, port, addresses: usable(address.text) };
    return { nodeId, port, addresses: [null], names: [host] };
  }

  #tick(): void {
    if (this.#node === null) return;
    this.#cancelTimer = this.platform.loop.setTimer(ANNOUNCE_MS, () => this.#tick());
    const hasChanged = this.#updateMembers();
    if (!hasChanged) this.#announce();
  }

  /** Returns whether the member list has changed. If so, it is announced as soon as the ring has applied it. */
  #updateMembers(): boolean {
    const node = this.#node;
    if (node === null) return false;
    for (const [name, { namedMs }] of this.#announced)
      if (!this.#isRecent({ atMs: namedMs }, FORGET_MS)) this.#announced.delete(name);
    this.#peers = this.#wantedPeers().toSorted((a, b) => a.nodeId - b.nodeId);
    const members = this.#peers.map((peer) => this.#member(peer));
    if (JSON.stringify(members) === this.#applied) return false;
    this.#applied = JSON.stringify(members);
    node.setMemberList(members).then(
      () => this.#announce(),
      ({ message }: Error) => {
        this.problems.reportFor(
          FORGET_MS,
          "members",
          `peers: the ring's member list could not be updated: ${message}`,
        );
        this.#applied = null;
      },
    );
    return true;
  }

  /** Names that are known only from third parties are left out. Otherwise instances would keep them from expiring. */
  #announce(): void {
    if (this.#node === null || this.#peers.every(({ nodeId }) => this.#isInRing(nodeId))) return;
    const { channel, members } = this.#node.ring;
    const own = { from: this.self.name, address: this.address, isInCluster: this.#isInCluster };
    const send = (peers: AnnouncedPeer[]) => channel.send(null, "announcement", writeJson({ ...own, peers }));
    const peers: AnnouncedPeer[] = [];
    for (const { name, nodeId } of this.#peers) {
      const heard = this.#announced.get(name)?.heard;
      const isKnownFirstHand = this.#own.includes(name) || this.#isRecent(heard, FORGET_MS);
      if (name === own.from || !isKnownFirstHand) continue;
      const isInContact = this.#isInRing(nodeId) || this.#isRecent(heard, ADDRESS_MS);
      const address = members.find((member) => member.nodeId === nodeId)?.addresses[0] ?? null;
      const entry: AnnouncedPeer = [name, isInContact ? address : null];
      const bytesWithEntry = writeJson({ ...own, peers: [...peers, entry] }).length;
      if (bytesWithEntry > channel.payloadBytes) send(peers.splice(0));
      peers.push(entry);
    }
    send(peers);
  }

  /** Called for each packet that cannot be opened. */
  refused(address: string, reason: string): void {
    if (reason !== WRONG_KEY) return;
    // Instances on one host cannot be told apart, because they do not send from the port that they listen on.
    const members = this.#node?.ring.members.filter(({ addresses }) => addresses[0] === address) ?? [];
    const listed = this.#peers.filter((peer) => members.some(({ nodeId }) => nodeId === peer.nodeId));
    const id = `secret.${listed[0]?.nodeId ?? "unlisted"}`;
    const nowMs = this.platform.loop.now();
    const known = this.#refusals.get(id);
    const isContinued = known !== undefined && nowMs - known.lastMs < FORGET_MS;
    const firstMs = isContinued ? known.firstMs : nowMs;
    this.#refusals.set(id, { firstMs, lastMs: nowMs });
    // Brief refusals are not reported: during a change of the secret, a peer uses the old one until it hears this instance.
    if (nowMs - firstMs < ANNOUNCE_MS) return;
    const absent = listed.filter(({ nodeId }) => nodeId !== this.self.nodeId && !this.#isInRing(nodeId));
    const names = absent.map(({ name }) => name);
    const sender = names.length === 0 ? `an instance at ${address}` : names.join(" or ");
    const text = `secret: ${sender} has a different secret from this instance, so its packets are ignored. Give all instances the same secret.`;
    this.problems.reportFor(FORGET_MS, id, text);
  }
}
