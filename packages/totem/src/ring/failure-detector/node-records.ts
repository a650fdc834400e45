import type { PeerKind } from "../policy/membership-policy.ts";
import { LONG_AGO, NEVER } from "../times.ts";
import { NO_FAILURE_TIMEOUT } from "../totem-config.ts";

/**
 * Evidence that a node's daemon has terminated. "refused" means that the node's host answers with ICMP "port
 * unreachable". "restarted" means that a new daemon process has replaced the previous process.
 */
export type Evidence = "refused" | "restarted";

/** A node that the failure detector monitors. */
export interface WatchedNode {
  readonly nodeId: number;
  /** The implementation that the node runs, if known. A node that runs C Corosync does not answer liveness probes. */
  readonly kind: PeerKind;
  /**
   * True if the node is a member of the last ring that this node has installed, and false if it is only a candidate for
   * the next ring.
   */
  readonly isMember: boolean;
  /** True if the node is probed as soon as the token is overdue. In a large ring, this applies to only a few nodes. */
  readonly isProbedFirst: boolean;
}

/** What is known about another node. All times are on this node's clock. */
export class NodeRecord implements WatchedNode {
  kind: PeerKind = "unknown";
  isMember = false;
  isProbedFirst = false;
  /** When this node sent the last packet that the other is known to have received. */
  confirmedMs: number;
  probedMs = LONG_AGO;
  /** How long the last answer took. */
  rttMs = 0;
  /** When the first probe since the last answer was sent, or `NEVER` if there has been none. */
  unansweredSinceMs = NEVER;
  #evidence: Evidence | null = null;
  #evidenceMs = LONG_AGO;
  /** The failure timeout that the node has declared, or null if it has not declared it yet. */
  timeoutMs: number | null = null;
  /** Whether the node has yet to confirm this node's failure timeout. */
  needsTimeout = false;
  /** The nodes that it last reported as unresponsive, each with its milliseconds of silence, and when it did. */
  report: ReadonlyMap<number, number> = new Map();
  reportMs = LONG_AGO;

  /** @param heardMs when a packet from the node last arrived */
  constructor(
    readonly nodeId: number,
    public heardMs: number,
  ) {
    this.confirmedMs = heardMs;
  }

  /** Whether a probe has been sent since the node last answered or passed the token on. */
  get owesAnswer(): boolean {
    return this.unansweredSinceMs < NEVER;
  }

  /** The evidence that the node's daemon has ended, unless it has been heard since. */
  get evidence(): Evidence | null {
    return this.#evidenceMs >= this.heardMs ? this.#evidence : null;
  }

  /** When that evidence first arrived. */
  get evidenceMs(): number {
    return this.#evidenceMs;
  }

  suspect(evidence: Evidence, nowMs: number): void {
    if (this.evidence === evidence) return;
    this.#evidence = evidence;
    this.#evidenceMs = nowMs;
  }
}

/**
 * The records of the watched nodes, and of those that have failed since the last ring was installed.
 *
 * A rotation of the token is news about every watched node. So that a visit costs the same in a ring of any size, the
 * rotation is only noted here, and is applied to the records when they are next asked for.
 */
export class NodeRecords {
  readonly #byId = new Map<number, NodeRecord>();
  #watched: readonly NodeRecord[] = [];
  #rotationStartMs = LONG_AGO;
  #rotationEndMs = LONG_AGO;
  #isRotationApplied = true;

  get watched(): readonly NodeRecord[] {
    this.#applyRotation();
    return this.#watched;
  }

  /** The records of the watched and the failed nodes. */
  get byId(): ReadonlyMap<number, NodeRecord> {
    this.#applyRotation();
    return this.#byId;
  }

  /** Unlike `watched`, this takes constant time, so a token visit may use it. */
  get watchedCount(): number {
    return this.#watched.length;
  }

  /** When the last complete rotation began. */
  get rotationStartMs(): number {
    return this.#rotationStartMs;
  }

  /** Replaces the watched nodes. The others keep their records, and count as failed. */
  watch(nodes: readonly WatchedNode[], nowMs: number): void {
    const known = this.byId;
    this.#watched = nodes.map(({ nodeId, kind, isMember, isProbedFirst }) => {
      const record = known.get(nodeId) ?? new NodeRecord(nodeId, nowMs);
      this.#byId.set(nodeId, record);
      record.kind = kind;
      record.isMember = isMember;
      record.isProbedFirst = isProbedFirst;
      if (kind === "c") record.timeoutMs = NO_FAILURE_TIMEOUT;
      return record;
    });
  }

  forgetFailed(): void {
    this.#byId.clear();
    for (const record of this.#watched) this.#byId.set(record.nodeId, record);
  }

  /** Records that the token has visited all watched nodes between these two times. */
  rotated(startMs: number, endMs: number): void {
    this.#rotationStartMs = Math.max(this.#rotationStartMs, startMs);
    this.#rotationEndMs = endMs;
    this.#isRotationApplied = false;
  }

  #applyRotation(): void {
    if (this.#isRotationApplied) return;
    this.#isRotationApplied = true;
    for (const record of this.#watched) {
      record.heardMs = Math.max(record.heardMs, this.#rotationEndMs);
      record.confirmedMs = Math.max(record.confirmedMs, this.#rotationStartMs);
      record.unansweredSinceMs = NEVER;
    }
  }
}
