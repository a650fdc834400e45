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
import { abortable } from "@corosync/engine";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import { clusterRemark, hostOf, isSameHost, namesAsRecorded } from "@corosync/virtual-synchrony/internal";
import { ringIdText } from "../quorumtool/report.ts";
import type { NodesChange, PageRing } from "./page-state.ts";

/** The maximum number of rings remembered. */
const RINGS_MAX = 100;

const ONLY_QUORUM = { changes: [], cause: null, observations: [], isQuorumChange: true } as const;

type QuorumEvents = AsyncIterable<SubscriptionEvent<QuorumEvent>>;

/**
 * Tracks the quorum service to record the current ring and earlier ones.
 *
 * The daemon's history replaces what the events have said about a ring, because the events are incomplete. A ring that
 * forms while the exporter connects comes without a reason, and a ring that ends before its services have synchronized
 * has no event. Both happen when a paused daemon continues. With a C daemon, the events are all there is.
 */
export class RingWatch {
  /** The current quorum state, or null while disconnected. */
  present: QuorumChange | null = null;
  /** The rings from the daemon's history and those observed since, newest first. */
  rings: readonly PageRing[] = [];
  /** Whether this is the C daemon, which keeps no history and gives no reasons. */
  isC = false;
  readonly #nowMs: () => number;
  /** The node to which `rings` belong. */
  #nodeId: number | null = null;
  /** The events of the latest connection. */
  #events: QuorumEvents | null = null;
  #latestRingId = "";
  #isHistoryOutdated = false;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Starts tracking, which lasts until the connection ends. Resolves once the current ring is known.
   * @throws CsError, or the signal's reason if it aborts first
   */
  async follow(cluster: Cluster, signal: AbortSignal): Promise<void> {
    this.#events = null;
    this.present = null;
    const nodeId = await cluster.cfg.localNodeId(signal);
    if (nodeId !== this.#nodeId) this.rings = [];
    this.#nodeId = nodeId;
    const events = (await cluster.quorum.track({ signal })).events();
    while (this.present === null) {
      const { value } = await abortable(events.next(), signal);
      if (value !== undefined) this.#handle(value);
    }
    this.#events = events;
    void this.#consume(events);
    await this.readHistory(cluster, signal);
  }

  /** Reads the daemon's history, if there has been an event since it was last read. @throws CsError */
  async readHistory(cluster: Cluster, signal: AbortSignal): Promise<void> {
    if (!this.#isHistoryOutdated) return;
    this.#isHistoryOutdated = false;
    const records = await cluster.membershipHistory(signal);
    this.isC = records === null;
    if (records === null) return;
    const hasNodelists = records.some(({ nodelist }) => nodelist !== undefined);
    const today = hasNodelists ? await readNodelist(cluster.cmap, signal) : null;
    const formed = this.rings.filter(({ isQuorumChange }) => !isQuorumChange);
    const recorded = withNodelists(records)
      .slice(-RINGS_MAX)
      .map((record) => {
        const ring = recordedRing(record, today);
        return { ...ring, quorate: formed.find(({ ringId }) => ringId === ring.ringId)?.quorate ?? null };
      });
    const ringIds = new Set(recorded.map(({ ringId }) => ringId));
    const others = this.rings.filter(({ ringId, isQuorumChange }) => isQuorumChange || !ringIds.has(ringId));
    this.#keep([...others, ...recorded.reverse()]);
  }

  async #consume(events: QuorumEvents): Promise<void> {
    try {
      for await (const event of events) if (events === this.#events) this.#handle(event);
    } catch (error) {
      // The connection was lost. `follow` is called again for the next one.
      if (!(error instanceof CsError)) throw error;
    } finally {
      if (events === this.#events) this.present = null;
    }
  }

  #handle(event: SubscriptionEvent<QuorumEvent>): void {
    this.#isHistoryOutdated = true;
    if (event.type === "members") this.#formed(event);
    else if (event.type === "quorum") this.#decided(event);
  }

  #formed({ ringId: identity, members, joined, left, reason }: Omit<MembersChange, "type">): void {
    const ringId = ringIdText(identity);
    this.#latestRingId = ringId;
    if (this.rings.some((ring) => ring.ringId === ringId)) return;
    const changes = reason === null ? observedChanges(joined, left) : reportedChanges(reason);
    this.#add({
      timeMs: this.#nowMs(),
      ringId,
      members,
      changes,
      cause: reason?.cause ?? null,
      quorate: null,
    });
  }

  #decided(present: QuorumChange): void {
    this.present = present;
    const { ringId: identity, quorate, view: members } = present;
    // The first event of a subscription is the quorum of the existing ring, which may not be recorded yet.
    this.#formed({ ringId: identity, members, joined: [], left: [], reason: null });
    const ring = this.rings.find((one) => one.ringId === ringIdText(identity))!;
    if (ring.quorate === null)
      this.rings = this.rings.map((one) => (one === ring ? { ...ring, quorate } : one));
    else if (ring.quorate !== quorate) this.#add({ ...ring, ...ONLY_QUORUM, timeMs: this.#nowMs(), quorate });
  }

  #add(ring: PageRing): void {
    this.#keep([ring, ...this.rings]);
  }

  #keep(rings: readonly PageRing[]): void {
    const sorted = rings.toSorted((a, b) => b.timeMs - a.timeMs);
    // The latest ring must stay even if it seems the oldest, as it does after the clock was set back.
    const latest = sorted.find(({ ringId }) => ringId === this.#latestRingId);
    const dropped = sorted.filter((ring) => ring !== latest).slice(RINGS_MAX - 1);
    this.rings = sorted.filter((ring) => !dropped.includes(ring));
  }
}

/** @param today the current nodelist, or null if no record has one */
function recordedRing(record: MembershipRecord, today: RecordedNodelist | null): Omit<PageRing, "quorate"> {
  const { time, ringId, members, reason, nodelist, observations = [] } = record;
  return {
    timeMs: time.getTime(),
    ringId: ringIdText(ringId),
    members,
    changes: reportedChanges(reason),
    cause: reason.cause,
    observations: observations.map(({ time, ...seen }) => ({ ...seen, timeMs: time.getTime() })),
    ...(nodelist && today && formerHosts(nodelist, today)),
  };
}

/** The page would otherwise name the nodes of every ring after today's nodelist. */
function formerHosts(then: RecordedNodelist, today: RecordedNodelist): Pick<PageRing, "former"> {
  const name = namesAsRecorded(then, today);
  const remark = clusterRemark(then, today);
  const changed = then.nodes.filter((host) => {
    const now = hostOf(today, host.nodeId);
    return now === undefined || !isSameHost(host, now);
  });
  const names = Object.fromEntries(changed.map(({ nodeId }) => [nodeId, name(nodeId)]));
  return changed.length === 0 && remark === "" ? {} : { former: { names, remark } };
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
