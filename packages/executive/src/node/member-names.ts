import { isLoopback } from "@corosync/config/internal";
import type { Member } from "@corosync/totem";
import type { TotemDriver } from "@corosync/totem/internal";
import type { NodePlatform } from "./platform.ts";

/** The interval at which the members are checked, and so the shortest time between two lookups of a name. */
const CHECK_MS = 200;
/** The longest interval between two lookups of the name of a member that is away. */
const INTERVAL_MAX_MS = 5000;
/**
 * The system's resolver blocks a thread and cannot be cancelled, and libuv gives it two threads for the whole process.
 * So at most two lookups run at once, and at most one of them is for a name whose last lookup was slow.
 */
const LOOKUPS_MAX = 2;
const SLOW_LOOKUP_MS = 1000;
/**
 * The number of consecutive lookups that must find a conflict before it is reported. Two members that exchange their
 * addresses appear to conflict until both names have been looked up.
 */
const CONFLICTS_BEFORE_WARNING = 3;
/** A time that has always passed. */
const DUE_AT_ONCE_MS = 0;

/** What `MemberNames` needs of a ring. */
export interface NamedRing extends Pick<TotemDriver, "members" | "setMemberList"> {
  readonly totem: Pick<TotemDriver["totem"], "members">;
  readonly transport: Pick<TotemDriver["transport"], "port" | "links">;
}

/**
 * What can be wrong with a name: it has no address, only addresses of the wrong `family`, `several` addresses, or only
 * one that is in `conflict` with another member's.
 */
type Fault = "unresolved" | "family" | "several" | "conflict";

/** The host name of another member on one link. */
class HostName {
  /** Null while the member is present. */
  awaySinceMs: number | null = null;
  dueMs = DUE_AT_ONCE_MS;
  wasSlow = false;
  /** The result of the last lookup, which is empty if that failed. Null before the first. */
  answers: readonly string[] | null = null;
  /** The number of consecutive lookups that gave only addresses of other members. */
  conflicts = 0;
  /** The faults that have been reported since the last good answer. */
  readonly reported = new Set<Fault>();

  constructor(
    readonly nodeId: number,
    readonly link: number,
    readonly text: string,
  ) {}
}

/**
 * Looks up the host names of members that are away, and gives the ring their addresses. The ring never waits for a
 * lookup. A member that is present keeps its address, and so does one whose lookup fails or hangs.
 */
export class MemberNames {
  #names: readonly HostName[] = [];
  readonly #pending = new Set<HostName>();
  #cancelCheck: (() => void) | null = null;
  /** The last sender that was not in the member list. It is preferred if a name resolves to several addresses. */
  #unlistedAddress: string | null = null;
  /** Whether such a sender was heard since the last check, which then looks up all absent members at once. */
  #heardUnlisted = false;
  /** Whether the transport could not apply the last change, so that it must be repeated. */
  #mustReapply = false;
  #hasReportedLoopback = false;
  #isClosed = false;
  readonly #self: number;
  readonly #ring: NamedRing;
  readonly #platform: Pick<NodePlatform, "loop" | "log" | "lookup" | "warn">;
  readonly #changed: (nodeId: number) => void;

  /** @param changed called when a member with a host name may have another address */
  constructor(
    self: number,
    ring: NamedRing,
    platform: Pick<NodePlatform, "loop" | "log" | "lookup" | "warn">,
    changed: (nodeId: number) => void,
  ) {
    this.#self = self;
    this.#ring = ring;
    this.#platform = platform;
    this.#changed = changed;
  }

  /** Begins the lookups for the ring's present member list. Names that were listed before keep their state. */
  start(): void {
    if (this.#platform.lookup === undefined || this.#isClosed) return;
    const others = this.#ring.members.filter(({ nodeId }) => nodeId !== this.#self);
    this.#names = others.flatMap(({ nodeId, names = [] }) =>
      names.flatMap((text, link) => {
        if (text === null) return [];
        const known = this.#nameOf(nodeId, link);
        return known?.text === text ? known : new HostName(nodeId, link, text);
      }),
    );
    this.#cancelCheck?.();
    if (this.#names.length > 0) this.#check();
  }

  /** Replaces the member list. A name that is already listed keeps the address that it has. */
  async setMemberList(members: readonly Member[]): Promise<void> {
    const applied = this.#ring.setMemberList(members.map((member) => this.#withKnownAddresses(member)));
    for (const { nodeId, names } of this.#ring.members) if (names !== undefined) this.#changed(nodeId);
    this.start();
    await applied;
  }

  /** Notes a packet from an address that no member has. It may come from a member that has moved. */
  heardUnlisted(address: string): void {
    this.#unlistedAddress = address;
    this.#heardUnlisted = true;
  }

  /** Ends the lookups. The results of those that are still running are ignored. */
  close(): void {
    this.#isClosed = true;
    this.#names = [];
    this.#cancelCheck?.();
  }

  /**
   * Chooses the address of each host name. An unchanged name keeps the address in use, which may be newer than the given
   * one. A new name gets the given address, or else keeps that of its predecessor until it has been looked up.
   */
  #withKnownAddresses(member: Member): Member {
    const known = this.#member(member.nodeId);
    const addresses = member.addresses.map((given, link) => {
      const name = member.names?.[link] ?? null;
      const current = known?.addresses[link] ?? null;
      if (name === null) return given;
      const isSameName = name === known?.names?.[link];
      if (isSameName) return current ?? given;
      return given ?? current;
    });
    return { ...member, addresses };
  }

  #check(): void {
    const { loop } = this.#platform;
    for (const name of this.#names) {
      if (this.#isAway(name)) name.awaySinceMs ??= loop.now();
      else name.awaySinceMs = null;
      // A member that is present stays due, so that its name is looked up as soon as it goes away.
      if (name.awaySinceMs === null || this.#heardUnlisted) name.dueMs = Math.min(name.dueMs, loop.now());
    }
    this.#heardUnlisted = false;
    if (this.#mustReapply) this.#apply(this.#ring.members);
    this.#startLookups();
    this.#cancelCheck = loop.setTimer(CHECK_MS, () => this.#check());
  }

  #isAway({ nodeId, link }: HostName): boolean {
    if (this.#addressOf(nodeId, link) === null) return true;
    // With several links, a member may be in the ring although its name on one of them has moved.
    const links = this.#ring.transport.links?.(nodeId);
    if (links !== undefined) return links[link]?.connected !== true;
    return !this.#ring.totem.members.includes(nodeId);
  }

  #startLookups(): void {
    const nowMs = this.#platform.loop.now();
    const due = this.#names.filter((name) => name.awaySinceMs !== null && name.dueMs <= nowMs);
    for (const name of due.sort((a, b) => a.dueMs - b.dueMs)) {
      if (this.#pending.size >= LOOKUPS_MAX) return;
      const isSlowOneRunning = [...this.#pending].some((one) => one.wasSlow);
      if (this.#pending.has(name) || (name.wasSlow && isSlowOneRunning)) continue;
      void this.#lookUp(name);
    }
  }

  async #lookUp(name: HostName): Promise<void> {
    const { loop } = this.#platform;
    if (this.#platform.lookup === undefined) return;
    const startMs = loop.now();
    this.#pending.add(name);
    name.answers = await this.#platform.lookup(name.text).then(
      (answers) => [...new Set(answers)],
      // The failure is reported as a name that does not resolve.
      () => [],
    );
    this.#pending.delete(name);
    const nowMs = loop.now();
    const awayMs = nowMs - (name.awaySinceMs ?? nowMs);
    name.wasSlow = nowMs - startMs >= SLOW_LOOKUP_MS;
    name.dueMs = nowMs + lookupIntervalMs(awayMs);
    if (this.#names.includes(name) && this.#isAway(name)) this.#takeAnswers(name, name.answers);
    this.#startLookups();
  }

  /** Reports what is wrong with the result of a lookup, and gives the member the best of the addresses. */
  #takeAnswers(name: HostName, answers: readonly string[]): void {
    const { nodeId, link, text } = name;
    const current = this.#addressOf(nodeId, link);
    const own = this.#addressOf(this.#self, link);
    // A socket serves one address family, and a name such as "localhost" has addresses of both.
    const usable = answers.filter((address) => own === null || familyOf(address) === familyOf(own));
    const free = usable.filter((address) => this.#holderOf(address, name) === undefined);
    const areAllTaken = usable.length > 0 && free.length === 0;
    name.conflicts = areAllTaken ? name.conflicts + 1 : 0;
    const [first] = usable;
    if (first === undefined) this.#reportUnusable(name, answers);
    else if (usable.length > 1) {
      const advice = "Use a name that has only the address of that node.";
      this.#report(name, "several", `resolves to several addresses (${usable.join(", ")}). ${advice}`);
    } else if (areAllTaken) this.#reportConflict(name, first);
    else name.reported.clear();
    // Of several addresses, one that packets have come from is best, and then the one in use.
    const byPreference = [this.#unlistedAddress, current, ...free];
    const address = byPreference.find((one) => one !== null && free.includes(one));
    if (!address || address === current) return;
    const before = current === null ? "" : ` instead of ${current}`;
    this.#platform.log(
      "TOTEM",
      "notice",
      `The name ${text} of node ${nodeId} resolves to ${address}${before}`,
    );
    this.#setAddress(name, address);
    if (own !== null && isLoopback(own) && !isLoopback(address)) this.#reportLoopback(own, name);
  }

  /** Reports a name that has no address, or none of this node's family. */
  #reportUnusable(name: HostName, answers: readonly string[]): void {
    const current = this.#addressOf(name.nodeId, name.link);
    const own = this.#addressOf(this.#self, name.link);
    if (answers.length > 0 && own !== null) {
      const problem = `resolves only to ${answers.join(", ")}, but this node uses ${own}.`;
      this.#report(name, "family", `${problem} Give the name an ${familyOf(own)} address.`);
      return;
    }
    const effect =
      current === null
        ? "The node is treated as absent until its name resolves"
        : `The node's last known address ${current} remains in use`;
    this.#report(name, "unresolved", `does not resolve. ${effect}.`);
  }

  /** Warns once that this node's name has a loopback address. That is common, as Debian maps it to 127.0.1.1. */
  #reportLoopback(own: string, { link, text }: HostName): void {
    const name = this.#member(this.#self)?.names?.[link] ?? null;
    if (name === null || this.#hasReportedLoopback) return;
    this.#hasReportedLoopback = true;
    const message = `The name ${name} of this node resolves to ${own}, which ${text} cannot reach from another machine. Correct the name's address, usually in /etc/hosts, and restart this node.`;
    this.#platform.log("TOTEM", "warning", message);
    this.#platform.warn?.(message);
  }

  /** The other members that are listed with this address and the port of the name's member. */
  #listedAt(address: string, { nodeId, link }: HostName): readonly Member[] {
    const port = this.#portOf(nodeId);
    return this.#ring.members.filter(
      (other) =>
        other.nodeId !== nodeId && other.addresses[link] === address && this.#portOf(other.nodeId) === port,
    );
  }

  /** Returns the other member that has an address, unless it is away and its own name no longer resolves to that. */
  #holderOf(address: string, name: HostName): Member | undefined {
    return this.#listedAt(address, name).find(({ nodeId }) => {
      const other = this.#nameOf(nodeId, name.link);
      if (other === undefined || !this.#isAway(other)) return true;
      return other.answers === null || other.answers.includes(address);
    });
  }

  #reportConflict(name: HostName, address: string): void {
    const member = this.#holderOf(address, name);
    if (member === undefined) return;
    const { nodeId, names } = member;
    const other = this.#nameOf(nodeId, name.link);
    // The holder may have moved too, so its name is looked up at once.
    if (other !== undefined && name.conflicts === 1) other.dueMs = DUE_AT_ONCE_MS;
    if (name.conflicts < CONFLICTS_BEFORE_WARNING) return;
    const who = nodeId === this.#self ? "this node" : `node ${nodeId}`;
    const holder = `${who} (${names?.[name.link] ?? address})`;
    const advice = "Correct the name, or give each node its own address or port.";
    this.#report(
      name,
      "conflict",
      `resolves to ${address}, but ${holder} already uses that address with the same port. ${advice}`,
    );
    // The warning names both members, so it is not repeated for the other one.
    other?.reported.add("conflict");
  }

  #report({ nodeId, text, reported }: HostName, fault: Fault, problem: string): void {
    if (reported.has(fault)) return;
    reported.add(fault);
    const message = `The name ${text} of node ${nodeId} ${problem}`;
    this.#platform.log("TOTEM", "warning", message);
    // An unresolved name need not be a mistake: in a container, a name usually resolves only while its node runs.
    if (fault !== "unresolved") this.#platform.warn?.(message);
  }

  /** Gives a member an address, and takes it from those that had it before. */
  #setAddress(name: HostName, address: string): void {
    const former = this.#listedAt(address, name);
    const withAddress = (member: Member, next: string | null): Member => ({
      ...member,
      addresses: member.addresses.with(name.link, next),
    });
    this.#apply(
      this.#ring.members.map((member) => {
        if (member.nodeId === name.nodeId) return withAddress(member, address);
        return former.includes(member) ? withAddress(member, null) : member;
      }),
    );
    for (const { nodeId } of [name, ...former]) this.#changed(nodeId);
  }

  #apply(members: readonly Member[]): void {
    const isRepeat = this.#mustReapply;
    this.#mustReapply = false;
    this.#ring.setMemberList(members).catch(({ message }: Error) => {
      if (!isRepeat)
        this.#platform.log(
          "TOTEM",
          "error",
          `The new address of a member could not be applied yet: ${message}`,
        );
      this.#mustReapply = true;
    });
  }

  #member(nodeId: number): Member | undefined {
    return this.#ring.members.find((member) => member.nodeId === nodeId);
  }

  #addressOf(nodeId: number, link: number): string | null {
    return this.#member(nodeId)?.addresses[link] ?? null;
  }

  #portOf(nodeId: number): number | undefined {
    return this.#member(nodeId)?.port ?? this.#ring.transport.port;
  }

  #nameOf(nodeId: number, link: number): HostName | undefined {
    return this.#names.find((name) => name.nodeId === nodeId && name.link === link);
  }
}

/** The longer a member has been away, the less often its name is looked up. */
function lookupIntervalMs(awayMs: number): number {
  const shortestMs = CHECK_MS / 2;
  const uncappedMs = Math.max(shortestMs, awayMs / 4);
  return Math.min(uncappedMs, INTERVAL_MAX_MS);
}

function familyOf(address: string): "IPv4" | "IPv6" {
  return address.includes(":") ? "IPv6" : "IPv4";
}
