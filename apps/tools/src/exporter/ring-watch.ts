import {
  type Cluster,
  CsError,
  type MembersChange,
  type MembershipReason,
  type MembershipRecord,
  type QuorumChange,
  type QuorumEvent,
  type SubscriptionEvent,
} from "@corosync/client";
import { readNodelist, withNodelists } from "@corosync/client/internal";
import { abortable } from "@corosync/service";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import { clusterRemark, hostOf, isSameHost, namesAsRecorded } from "@corosync/virtual-synchrony/internal";
import { ringIdText } from "../quorumtool/report.ts";
import type { NodesChange, PageRing } from "./page-state.ts";

/** The maximum number of rings remembered. */
const RINGS_MAX = 100;

/** Tracks the quorum service to record the current ring and earlier ones. */
export class RingWatch {
  /** The current quorum state, or null while disconnected. */
  present: QuorumChange | null = null;
  /** The rings from the daemon's history and those observed since, newest first. */
  rings: readonly PageRing[] = [];
  /** Whether this is the C daemon, which keeps no history and gives no reasons. */
  isC = false;
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Starts tracking, which lasts until the connection ends. Resolves once the current ring is known.
   * @throws CsError, or the signal's reason if it aborts first
   */
  async follow(cluster: Cluster, signal: AbortSignal): Promise<void> {
    const remembered = await cluster.membershipHistory(signal);
    this.isC = remembered === null;
    for (const { time, ringId, members, reason } of remembered ?? [])
      this.#formed(time.getTime(), { ringId, members, reason, joined: [], left: [] });
    if (remembered?.some(({ nodelist }) => nodelist !== undefined))
      this.#nameFormerHosts(remembered, await readNodelist(cluster.cmap, signal));
    const events = (await cluster.quorum.track({ signal })).events();
    while (this.present === null) {
      const { value } = await abortable(events.next(), signal);
      if (value !== undefined) this.#handle(value);
    }
    void this.#consume(events);
  }

  /** The page would otherwise name the nodes of every ring after today's nodelist. */
  #nameFormerHosts(history: readonly MembershipRecord[], today: RecordedNodelist): void {
    const nodelists = new Map(withNodelists(history).map((one) => [ringIdText(one.ringId), one.nodelist]));
    this.rings = this.rings.map((ring) => {
      const then = nodelists.get(ring.ringId);
      return then === undefined ? ring : withFormerHosts(ring, then, today);
    });
  }

  async #consume(events: AsyncIterable<SubscriptionEvent<QuorumEvent>>): Promise<void> {
    try {
      for await (const event of events) this.#handle(event);
    } catch (error) {
      // The connection was lost. `follow` is called again for the next one.
      if (!(error instanceof CsError)) throw error;
    } finally {
      this.present = null;
    }
  }

  #handle(event: SubscriptionEvent<QuorumEvent>): void {
    if (event.type === "members") this.#formed(this.#nowMs(), event);
    else if (event.type === "quorum") this.#decided(event);
  }

  #formed(
    timeMs: number,
    { ringId: identity, members, joined, left, reason }: Omit<MembersChange, "type">,
  ): void {
    const ringId = ringIdText(identity);
    if (this.rings.some((ring) => ring.ringId === ringId)) return;
    const changes = reason === null ? observedChanges(joined, left) : reportedChanges(reason);
    this.#add({ timeMs, ringId, members, changes, cause: reason?.cause ?? null, quorate: null });
  }

  #decided(present: QuorumChange): void {
    this.present = present;
    const { ringId: identity, quorate, view: members } = present;
    // The first event of a subscription is the quorum of the existing ring, which may not be recorded yet.
    this.#formed(this.#nowMs(), { ringId: identity, members, joined: [], left: [], reason: null });
    const ring = this.rings.find((one) => one.ringId === ringIdText(identity))!;
    if (ring.quorate === null)
      this.rings = this.rings.map((one) => (one === ring ? { ...ring, quorate } : one));
    else if (ring.quorate !== quorate)
      this.#add({ ...ring, timeMs: this.#nowMs(), changes: [], cause: null, quorate });
  }

  #add(ring: PageRing): void {
    // The new ring must stay even if it seems the oldest, as it does after the clock was set back.
    const kept = [ring, ...this.rings].slice(0, RINGS_MAX);
    // Sort, because the exporter may have switched to another daemon that remembers older rings.
    this.rings = kept.sort((a, b) => b.timeMs - a.timeMs);
  }
}

function withFormerHosts(
  { former: _, ...ring }: PageRing,
  then: RecordedNodelist,
  today: RecordedNodelist,
): PageRing {
  const name = namesAsRecorded(then, today);
  const remark = clusterRemark(then, today);
  const changed = then.nodes.filter((host) => {
    const now = hostOf(today, host.nodeId);
    return now === undefined || !isSameHost(host, now);
  });
  const names = Object.fromEntries(changed.map(({ nodeId }) => [nodeId, name(nodeId)]));
  return changed.length === 0 && remark === "" ? ring : { ...ring, former: { names, remark } };
}

function reportedChanges({ left, joined }: MembershipReason): NodesChange[] {
  return [
    ...left.map(({ nodeIds, ...why }) => ({ what: "left", nodeIds, why }) as const),
    ...joined.map(({ nodeIds, ...why }) => ({ what: "joined", nodeIds, why }) as const),
  ];
}

function observedChanges(joined: readonly number[], left: readonly number[]): NodesChange[] {
  const changes = [
    { what: "left", nodeIds: left, why: null },
    { what: "joined", nodeIds: joined, why: null },
  ] as const;
  return changes.filter(({ nodeIds }) => nodeIds.length > 0);
}
