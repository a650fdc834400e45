import { linesFrom, MembershipHistory, type StatisticsMap } from "@corosync/cmap/internal";
import type { Configuration } from "@corosync/config";
import { nodelistOf } from "@corosync/config/internal";
import type { TotemConfig, TotemDriver } from "@corosync/totem";
import type {
  ConfigurationChange,
  MembershipObservation,
  QuarantineEvent,
  RecordedNodelist,
} from "@corosync/virtual-synchrony";
import { describeObservation, hostOf, isPlanned } from "@corosync/virtual-synchrony/internal";
import { delayObservations, hostObservations } from "./loss-observations.ts";
import { asciiJson, parseTime } from "./own-status.ts";
import type { HistoryStore, HostObserver, NodePlatform } from "./platform.ts";

/** How old the evidence for a loss may be, in multiples of token + consensus. */
const EVIDENCE_FAILOVERS = 2;
const DELAY_CHECK_MS = 1000;
/** A day more than the week that the doctor lists, because the hosts' clocks can differ. */
const SURVEYED_MS = 8 * 24 * 60 * 60 * 1000;

/** The parts of a node that its history describes. They are first used when a ring has formed. */
export interface RecordedNode {
  readonly ring: TotemDriver;
  readonly ringConfig: TotemConfig;
  readonly host: HostObserver | null;
  readonly file: Configuration | null;
}

type Platform = Pick<NodePlatform, "loop" | "time" | "log" | "history">;

/** Keeps a node's membership history: adds to each unplanned loss what the node knows then, and has the records stored. */
export class HistoryRecorder {
  readonly #nodeId: number;
  readonly #node: RecordedNode;
  readonly #platform: Platform;
  readonly #history: MembershipHistory;
  /** When each node's host last answered "port unreachable", since the current ring was formed. */
  readonly #portClosedMs = new Map<number, number>();
  /** When the current ring was formed, or null before the first. */
  #formedMs: number | null = null;
  /** Null until the earlier records are restored, because saving would overwrite them. */
  #store: HistoryStore | null = null;
  /** The one that was last recorded in this run. */
  #nodelist: RecordedNodelist | undefined;
  #isQuorate = false;
  #cancelDelayCheck: () => void = () => undefined;

  constructor(nodeId: number, node: RecordedNode, statistics: StatisticsMap, platform: Platform) {
    this.#nodeId = nodeId;
    this.#node = node;
    this.#platform = platform;
    this.#history = new MembershipHistory(statistics, () => platform.time());
  }

  /** Records a newly formed ring. */
  add(change: ConfigurationChange): void {
    this.#cancelDelayCheck();
    const left = change.reason?.left ?? [];
    const lost = left.flatMap(({ kind, nodeIds }) => (isPlanned(kind) ? [] : nodeIds));
    if (this.#formedMs === null || lost.length === 0) this.#addRecord(change, []);
    else this.#addLoss(change, lost, this.#formedMs);
    if (this.#formedMs === null && this.#platform.history) void this.#restore(this.#platform.history);
    this.#formedMs = this.#platform.loop.now();
    this.#portClosedMs.clear();
    this.#save();
  }

  addQuarantine(event: QuarantineEvent): void {
    this.#history.addQuarantine(event);
    this.#save();
  }

  portClosed(nodeId: number): void {
    this.#portClosedMs.set(nodeId, this.#platform.loop.now());
  }

  quorumExpired(reason: MembershipObservation): void {
    this.#amend([reason]);
  }

  quorumChanged(isQuorate: boolean): void {
    if (this.#isQuorate && !isQuorate) this.#amend([{ kind: "quorumLost" }]);
    this.#isQuorate = isQuorate;
  }

  /** Returns the records for a survey as lines of ASCII: those of the last week and the one before, as far as they fit. */
  encodeRecent(bytesMax: number): Uint8Array {
    const oldest = parseTime(this.#platform.time()) - SURVEYED_MS;
    const { lines } = this.#history;
    let first = lines.length;
    for (let bytes = 0; first > 0 && bytes < bytesMax; ) {
      const line = lines[--first]!;
      bytes += asciiJson(line).length + 1;
      if (parseTime(JSON.parse(line).time) < oldest) break;
    }
    // The first record grows by its nodelist, so a few more may have to go.
    for (; first < lines.length; first++) {
      const text = `${linesFrom(lines, first).map(asciiJson).join("\n")}\n`;
      if (text.length <= bytesMax) return new TextEncoder().encode(text);
    }
    return new Uint8Array();
  }

  close(): void {
    this.#cancelDelayCheck();
  }

  /** Only a stored history can move to another host or cluster, so only that needs the nodelist. */
  #addRecord(change: ConfigurationChange, seen: readonly MembershipObservation[]): void {
    const { file } = this.#node;
    const before = this.#nodelist;
    if (this.#platform.history && file !== null) {
      const listed = nodelistOf(file.cmap);
      // A node that a reload has removed leaves the ring afterwards.
      const removed = (change.reason?.left ?? [])
        .flatMap(({ nodeIds }) => nodeIds)
        .flatMap((id) => (hostOf(listed, id) ? [] : (hostOf(before, id) ?? [])));
      this.#nodelist = { ...listed, nodes: [...listed.nodes, ...removed] };
    }
    const isNew = JSON.stringify(this.#nodelist) !== JSON.stringify(before);
    this.#history.add(change, seen, isNew ? this.#nodelist : undefined);
  }

  #addLoss(change: ConfigurationChange, lost: readonly number[], previousRingMs: number): void {
    const { ring, ringConfig, host } = this.#node;
    const nowMs = this.#platform.loop.now();
    const windowMs = EVIDENCE_FAILOVERS * (ringConfig.tokenTimeoutMs + ringConfig.consensusMs);
    const sinceMs = Math.max(previousRingMs, nowMs - windowMs);
    const seen = host === null ? [] : hostObservations(host, ring, this.#nodeId, nowMs - sinceMs);
    const closed = [...this.#portClosedMs].flatMap(([id, atMs]) => (atMs >= sinceMs ? id : []));
    const nodeIds = lost.filter((id) => closed.includes(id));
    if (nodeIds.length > 0) seen.push({ kind: "portClosed", nodeIds });
    this.#addRecord(change, seen);
    this.#logLinkFaults(seen);
    this.#checkDelay(lost, sinceMs, nowMs + windowMs);
  }

  /** The answers that show a long delay may still be on their way when the ring forms, so this repeats until `endMs`. */
  #checkDelay(lost: readonly number[], sinceMs: number, endMs: number): void {
    const { loop } = this.#platform;
    const seen = delayObservations(this.#node.ring, lost, sinceMs);
    if (seen.length > 0) this.#amend(seen);
    else if (loop.now() < endMs)
      this.#cancelDelayCheck = loop.setTimer(DELAY_CHECK_MS, () => this.#checkDelay(lost, sinceMs, endMs));
  }

  #amend(seen: readonly MembershipObservation[]): void {
    this.#history.addObservations(seen);
    this.#logLinkFaults(seen);
    this.#save();
  }

  #logLinkFaults(seen: readonly MembershipObservation[]): void {
    for (const one of seen)
      if ("link" in one)
        this.#platform.log("MAIN", "warning", `When members were lost, ${describeObservation(one)}.`);
  }

  async #restore(store: HistoryStore): Promise<void> {
    const { lines, exit } = await store.earlier;
    this.#history.restore(lines, exit === null ? [] : [{ kind: "previousExit", code: exit.code }]);
    this.#store = store;
    this.#save();
  }

  #save(): void {
    this.#store?.save(() => this.#history.lines);
  }
}
