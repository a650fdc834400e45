import { count, MembershipHistory, type StatisticsMap } from "@corosync/cmap/internal";
import type { Configuration } from "@corosync/config";
import { nodelistOf } from "@corosync/config/internal";
import { invariantViolated, onceItLasts } from "@corosync/support";
import type { TotemConfig } from "@corosync/totem";
import type { TotemDriver } from "@corosync/totem/internal";
import type {
  ConfigurationChange,
  MembershipObservation,
  QuarantineEvent,
  RecordedNodelist,
} from "@corosync/virtual-synchrony";
import { describeObservation, hostOf, isPlanned } from "@corosync/virtual-synchrony/internal";
import {
  delayObservations,
  interfaceObservations,
  isNotable,
  packetLossObservations,
} from "./loss-observations.ts";
import type { FormedRing } from "./own-status.ts";
import type { HistoryStore, HostListener, HostObserver, NodePlatform } from "./platform.ts";

/** How old the evidence for a loss may be, in multiples of token + consensus. */
const EVIDENCE_FAILOVERS = 2;
const DELAY_CHECK_MS = 1000;
/** The number of rings in the node's status. */
const LATEST_RINGS_MAX = 24;
/**
 * Packets that cannot be decrypted are recorded only if they keep coming for `lastsMs`, so that a stray one is not. A node
 * with another key pings at least once in `gapMs`, unless the token timeout is very long.
 */
const WRONG_KEY = {
  lastsMs: 2000,
  gapMs: 10_000,
  rememberedMs: 10_000,
  sendersMax: Number.POSITIVE_INFINITY,
};
/** This key of the stats map exists if the previous daemon was not shut down, and has the ms since this one started. */
const UNCLEAN_RESTART_KEY = "stats.unclean_restart_age";

/** The parts of a node that its history describes. They are first used when a ring has formed. */
export interface RecordedNode {
  readonly ring: TotemDriver;
  readonly ringConfig: TotemConfig;
  readonly host: HostObserver | null;
  readonly file: Configuration | null;
  readonly votequorum: { readonly lacksDeviceVote: boolean };
}

type Platform = Pick<NodePlatform, "loop" | "time" | "log" | "history">;

/**
 * Quorum is `lost` if the node has had it, and no node has joined since. Only then is its return recorded, because after
 * a join the new ring explains it. Otherwise a node without quorum is in the state `absent`.
 */
type QuorumState = "absent" | "held" | "lost";

/**
 * Keeps a node's membership history, and has the records stored. It adds to each unplanned loss what the node knows
 * then. Events after which the node may not live to form another ring are added to the current one at once.
 */
export class HistoryRecorder implements HostListener {
  readonly #nodeId: number;
  readonly #node: RecordedNode;
  readonly #platform: Platform;
  readonly #statistics: StatisticsMap;
  readonly #history: MembershipHistory;
  readonly #startedMs: number;
  /** The latest series of "port unreachable" from each node's host, since the current ring was formed. */
  readonly #closedPorts = new Map<number, { readonly firstMs: number; readonly lastMs: number }>();
  /** The latest loss of carrier for each address of this node. */
  readonly #carrierLosses = new Map<string, { readonly device: string; readonly atMs: number }>();
  readonly #undecryptableFrom: (nodeId: number) => void;
  #latestRings: readonly FormedRing[] = [];
  /** The members of the current ring. */
  #members: readonly number[] = [];
  /** Null until the earlier records are restored, because saving would overwrite them. */
  #store: HistoryStore | null = null;
  /** The nodelist that was last recorded in this run. */
  #nodelist: RecordedNodelist | undefined;
  #quorum: QuorumState = "absent";
  #cancelDelayCheck: () => void = () => undefined;

  constructor(nodeId: number, node: RecordedNode, statistics: StatisticsMap, platform: Platform) {
    this.#nodeId = nodeId;
    this.#node = node;
    this.#platform = platform;
    this.#statistics = statistics;
    this.#history = new MembershipHistory(statistics, () => platform.time());
    this.#startedMs = platform.loop.now();
    this.#undecryptableFrom = onceItLasts(
      WRONG_KEY,
      () => platform.loop.now(),
      (sender) => this.#amend([{ kind: "undecryptable", nodeIds: [sender] }]),
    );
  }

  /** The latest rings of this run, the oldest first. The health of a node does not depend on its earlier runs. */
  get latestRings(): readonly FormedRing[] {
    return this.#latestRings;
  }

  /** All records in JSON, the oldest first, including those of earlier runs. */
  get lines(): readonly string[] {
    return this.#history.lines;
  }

  /** Records a newly formed ring. */
  add(change: ConfigurationChange): void {
    const reason = change.reason ?? invariantViolated("a ring was formed without a reason");
    this.#cancelDelayCheck();
    const previous = this.#latestRings.at(-1);
    const lost = reason.left.flatMap(({ kind, nodeIds }) => (isPlanned(kind) ? [] : nodeIds));
    if (previous === undefined || lost.length === 0) this.#addRecord(change, []);
    else this.#addLoss(change, lost, previous.formedMs);
    if (previous === undefined && this.#platform.history) void this.#restore(this.#platform.history);
    const formed = { formedMs: this.#platform.loop.now(), reason };
    this.#latestRings = [...this.#latestRings, formed].slice(-LATEST_RINGS_MAX);
    this.#members = change.members;
    this.#closedPorts.clear();
    if (this.#quorum === "lost" && reason.joined.length > 0) this.#quorum = "absent";
    this.#node.host?.watchCarriers(this.#ownAddresses());
    this.#save();
  }

  addQuarantine(event: QuarantineEvent): void {
    this.#history.addQuarantine(event);
    this.#save();
  }

  /** Notes a "port unreachable" from the host of a node, which shows that the host runs but the node does not. */
  portClosed(nodeId: number): void {
    const nowMs = this.#platform.loop.now();
    const earlier = this.#closedPorts.get(nodeId);
    const continues = earlier !== undefined && nowMs - earlier.lastMs <= this.#evidenceMs;
    this.#closedPorts.set(nodeId, { firstMs: continues ? earlier.firstMs : nowMs, lastMs: nowMs });
  }

  carrierLost(address: string, device: string): void {
    this.#carrierLosses.set(address, { device, atMs: this.#platform.loop.now() });
  }

  paused(ms: number): void {
    if (isNotable(ms, this.#node.ring)) this.#amend([{ kind: "paused", ms }]);
  }

  /** A member has the right key, so what cannot be decrypted from its address comes from something else. */
  undecryptable(address: string): void {
    if (this.#members.length === 0) return;
    const sender = this.#node.ring.members.find(({ addresses }) => addresses.includes(address));
    if (sender !== undefined && !this.#members.includes(sender.nodeId))
      this.#undecryptableFrom(sender.nodeId);
  }

  diskStalled(): void {
    this.#amend([{ kind: "diskStalled" }]);
  }

  quorumExpired(reason: MembershipObservation): void {
    this.#amend([reason]);
  }

  quorumChanged(isQuorate: boolean): void {
    if (isQuorate) {
      if (this.#quorum === "lost") this.#amend([{ kind: "quorumRegained" }]);
      this.#quorum = "held";
    } else if (this.#quorum === "held") {
      const { lacksDeviceVote } = this.#node.votequorum;
      this.#amend([{ kind: "quorumLost", ...(lacksDeviceVote && { withoutDeviceVote: true }) }]);
      this.#quorum = "lost";
    }
  }

  close(): void {
    this.#cancelDelayCheck();
  }

  /** Only a stored history can move to another host or cluster, so only that needs the nodelist. */
  #addRecord(change: ConfigurationChange, seen: readonly MembershipObservation[]): void {
    const { file } = this.#node;
    const before = this.#nodelist;
    if (this.#platform.history && file !== null)
      this.#nodelist = withRemovedHosts(nodelistOf(file.cmap), before, change);
    const isNew = JSON.stringify(this.#nodelist) !== JSON.stringify(before);
    this.#history.add(change, seen, isNew ? this.#nodelist : undefined);
  }

  #addLoss(change: ConfigurationChange, lost: readonly number[], previousRingMs: number): void {
    const { host } = this.#node;
    const nowMs = this.#platform.loop.now();
    const sinceMs = Math.max(previousRingMs, nowMs - this.#evidenceMs);
    const carrierLosses = [...this.#carrierLosses].flatMap(([address, { device, atMs }]) =>
      atMs >= sinceMs ? { address, device, agoMs: Math.round(nowMs - atMs) } : [],
    );
    const seen = [
      ...(host === null ? [] : interfaceObservations(host, this.#ownAddresses(), carrierLosses)),
      ...this.#onPaths(packetLossObservations, lost, change.members, sinceMs),
    ];
    const closed = [...this.#closedPorts].filter(
      ([id, { lastMs }]) => lost.includes(id) && lastMs >= sinceMs,
    );
    if (closed.length > 0) {
      const nodeIds = closed.map(([id]) => id).sort((a, b) => a - b);
      const ms = Math.round(nowMs - Math.max(...closed.map(([, { firstMs }]) => firstMs)));
      seen.push({ kind: "portClosed", nodeIds, ms });
    }
    this.#addRecord(change, seen);
    this.#logLinkFaults(seen);
    this.#checkDelay(lost, change.members, sinceMs, nowMs + this.#evidenceMs);
  }

  get #evidenceMs(): number {
    const { tokenTimeoutMs, consensusMs } = this.#node.ringConfig;
    return EVIDENCE_FAILOVERS * (tokenTimeoutMs + consensusMs);
  }

  #ownAddresses(): readonly (string | null)[] {
    return this.#node.ring.members.find(({ nodeId }) => nodeId === this.#nodeId)?.addresses ?? [];
  }

  /** The answers that show a long delay may still be on their way when the ring forms, so this repeats until `endMs`. */
  #checkDelay(lost: readonly number[], members: readonly number[], sinceMs: number, endMs: number): void {
    const { loop } = this.#platform;
    const seen = this.#onPaths(delayObservations, lost, members, sinceMs);
    if (seen.length > 0) this.#amend(seen);
    else if (loop.now() < endMs)
      this.#cancelDelayCheck = loop.setTimer(DELAY_CHECK_MS, () =>
        this.#checkDelay(lost, members, sinceMs, endMs),
      );
  }

  /**
   * Returns a fault of the paths to the lost nodes. If there is one, the paths to the remaining members are examined
   * too: the same fault there shows that the cause lies in the network, and not at the lost nodes.
   */
  #onPaths(
    observe: typeof delayObservations,
    lost: readonly number[],
    members: readonly number[],
    sinceMs: number,
  ): MembershipObservation[] {
    const { ring } = this.#node;
    const seen = observe(ring, lost, sinceMs);
    const remaining = members.filter((nodeId) => nodeId !== this.#nodeId && !lost.includes(nodeId));
    return seen.length === 0 ? [] : [...seen, ...observe(ring, remaining, sinceMs)];
  }

  /** Adds observations to the record of the current ring. */
  #amend(seen: readonly MembershipObservation[]): void {
    this.#history.addObservations(seen);
    this.#logLinkFaults(seen);
    this.#save();
  }

  /** Logs the observations that concern a link. They are made only after members were lost. */
  #logLinkFaults(seen: readonly MembershipObservation[]): void {
    for (const one of seen)
      if ("link" in one)
        this.#platform.log("MAIN", "warning", `When members were lost, ${describeObservation(one)}.`);
  }

  async #restore(store: HistoryStore): Promise<void> {
    const { lines, exit } = await store.earlier;
    this.#history.restore(lines, exit === null ? [] : [{ kind: "previousExit", ...exit }]);
    if (exit !== null && exit.code !== 0) {
      const age = count("u64", () => this.#platform.loop.now() - this.#startedMs);
      this.#statistics.add(UNCLEAN_RESTART_KEY, age);
    }
    this.#store = store;
    this.#save();
  }

  #save(): void {
    this.#store?.save(() => this.#history.lines);
  }
}

/**
 * A node that a reload has removed from the nodelist leaves the ring only afterwards. The record of that change must
 * still name its host, which is taken from the nodelist that was recorded before.
 */
function withRemovedHosts(
  listed: RecordedNodelist,
  before: RecordedNodelist | undefined,
  { reason }: ConfigurationChange,
): RecordedNodelist {
  const leftIds = (reason?.left ?? []).flatMap(({ nodeIds }) => nodeIds);
  const removedIds = leftIds.filter((nodeId) => hostOf(listed, nodeId) === undefined);
  const removed = removedIds.flatMap((nodeId) => hostOf(before, nodeId) ?? []);
  return { ...listed, nodes: [...listed.nodes, ...removed] };
}
