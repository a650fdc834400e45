import type { Report } from "../../wire/merge-detect.ts";
import type { RingEnvironment } from "../environment.ts";
import type { Action } from "./action.ts";
import { AdmissionLog } from "./admission-log.ts";
import { PROBES_KEPT } from "./probe-history.ts";
import { Quarantine } from "./quarantine.ts";
import { Reachability } from "./reachability.ts";
import type { RingSnapshot } from "./ring-snapshot.ts";
import { isMajority, type Situation } from "./situation.ts";

/**
 * The number of consecutive joins from a candidate that may be lost before the candidate counts as no longer sending
 * joins.
 */
const JOINS_LOST_MAX = 4;
/**
 * The minimum interval between two hellos, per member of the ring. With this spacing, a node receives at most 50
 * periodic hellos a second from its ring.
 */
const HELLO_SPACING_PER_NODE_MS = 20;
/**
 * The minimum number of hellos that are sent within the lifetime of a verdict (a finding that a path is broken). Hellos
 * renew the verdict, so random packet loss must not be able to drop all of them.
 */
const HELLOS_PER_LIFETIME = 6;
/**
 * The lower bound of `Situation.failoverMs`. Stability probes need this much time to tell a bad path from random loss,
 * however short Totem's timeouts are.
 */
const FAILOVER_MIN_MS = 4000;

/**
 * The functions through which the policy queries the node list, the quorum provider and the transport. None of these
 * functions changes the ring. Only `ping` has a side effect: it returns whether the last ping was answered, and also
 * sends the next ping.
 */
export type PolicyEnvironment = Pick<
  RingEnvironment,
  "peers" | "isListed" | "wouldBeQuorate" | "fragmentBytes" | "portOf" | "sendError" | "ping"
>;

/**
 * The schedule of the hellos, which announce this node's view of its paths while some node is kept out of the ring
 * (spec totem 6.7).
 */
class HelloState {
  /** The report of the last hello, and when the next hello is due even if the report stays the same. */
  report: Report = new Map();
  dueMs = 0;
  /** When this node last checked whether its report had changed since the last hello. */
  checkedMs = 0;
}

/** The stability probes, or the answer to a probe, that the next call to `probesToSend` must send. */
type DueProbes =
  | { readonly type: "none" }
  /** The answer to a probe that has just arrived. */
  | { readonly type: "answer"; readonly to: number; readonly sentMs: number; readonly paddedBytes: number }
  /** The probes that begin the next probe interval. They are not sent if probing is no longer needed. */
  | { readonly type: "nextInterval" };

/**
 * Tracks whether the ring is delivering messages, and the stability probes that are sent when it stalls
 * (spec totem 6.8).
 */
class StallState {
  /**
   * The time from which a lack of progress counts as a stall. This time lies in the future while an idle token may be
   * held.
   */
  sinceMs = 0;
  /** When probes were last sent, and when there was last a reason for probes. Null while no probes are being sent. */
  probing: { sentMs: number; neededMs: number } | null = null;
  due: DueProbes = { type: "none" };
  /**
   * The serial number of the last stability probe, which determines whether the next probe is padded to a full
   * datagram.
   */
  probeCount = 0;
  /**
   * How packet loss to each peer is measured, by node id: by stability probes if the peer is known to answer them, and
   * otherwise by the transport's pings. A peer has no entry if neither is available.
   */
  readonly measuredBy = new Map<number, "probes" | "pings">();
}

/** The mutable state of the membership policy. The functions in admission.ts and stability.ts operate on this state. */
export class PolicyState {
  readonly reachability: Reachability;
  readonly admissionLog: AdmissionLog;
  readonly hello = new HelloState();
  quarantine: Quarantine;
  stall = new StallState();
  /**
   * The actions that have been requested during the current call to the policy, and that the call will return to the
   * ring.
   */
  readonly #actions: Action[] = [];

  constructor(
    readonly nodeId: number,
    readonly environment: PolicyEnvironment,
  ) {
    this.reachability = new Reachability(nodeId);
    this.quarantine = this.#newQuarantine();
    this.admissionLog = new AdmissionLog(nodeId, this.reachability, {
      log: (level, text) => this.request({ type: "log", level, text }),
      quarantineChanged: (event) => this.request({ type: "reportQuarantine", event }),
      portOf: (id) => environment.portOf?.(id),
      sendError: (id) => environment.sendError?.(id) ?? null,
    });
  }

  /** Adds an action to the list that the current call to the policy will return to the ring. */
  request(action: Action): void {
    this.#actions.push(action);
  }

  /** Returns the requested actions, and begins a new list. */
  takeActions(): readonly Action[] {
    return this.#actions.splice(0);
  }

  /**
   * Discards all state about unstable nodes (penalties, accusations and the set of ignored nodes), and stops probing.
   */
  resetQuarantine(): void {
    this.quarantine = this.#newQuarantine();
    this.stall = new StallState();
  }

  #newQuarantine(): Quarantine {
    return new Quarantine(this.nodeId, (id) => this.reachability.observe(id));
  }

  /** Whether the ring has been told to drop the packets of a node (spec totem 6.8). */
  ignores(nodeId: number): boolean {
    return this.quarantine.separations.has(nodeId);
  }

  /** Whether a node is in the node list. This node always counts as listed. */
  isListed(nodeId: number): boolean {
    return nodeId === this.nodeId || this.environment.isListed(nodeId);
  }

  /** Combines a snapshot of the ring with the policy's measurements, as the input of the rules. */
  situation(ring: RingSnapshot): Situation {
    const { nowMs, config, gather } = ring;
    const { environment, quarantine, stall } = this;
    const { blame } = quarantine;
    const peers = environment.peers();
    const lostJoinsMs = (spacingMs: number) =>
      JOINS_LOST_MAX * (config.joinMs + spacingMs) + config.sendJoinMs;
    // An idle ring of C Corosync nodes sends only one merge detect in this time, and nothing else that outsiders hear.
    const mergeDetectIntervalMs = config.holdMs + config.mergeMs;
    return {
      nowMs,
      state: ring.state,
      members: ring.members,
      ringSequence: ring.ringId.sequence,
      gather,
      lifetimeMs: Math.max(
        config.consensusMs,
        2 * mergeDetectIntervalMs,
        HELLOS_PER_LIFETIME * helloIntervalMs(ring),
      ),
      joinsSinceMs: nowMs - lostJoinsMs(ring.joinSpacingMs),
      // Ignore the join spacing here, because the first join of a GATHER is sent to all nodes without that delay.
      isGatherNew: nowMs - gather.enteredMs < lostJoinsMs(0),
      defersJudgement: ring.defersJudgement,
      isOverloaded: ring.isOverloaded,
      isListed: (nodeId) => this.isListed(nodeId),
      peers,
      wouldBeQuorate: (nodeIds) =>
        environment.wouldBeQuorate?.(nodeIds) ?? isMajority(nodeIds.length, { peers }),
      // Give the worst rating to a node that the failure detector finds silent. With a failure timeout, the first
      // exclusion may be due before enough stability probes have been sent to rate the node.
      instabilityOf: (nodeId) =>
        ring.silent.includes(nodeId) ? PROBES_KEPT : quarantine.instabilityOf(nodeId, peers),
      isBadPath: (one, other) => quarantine.isBadPath(one, other),
      // For a member that is measured by pings, rely on the pings alone. Such a member may run C Corosync, which does
      // not answer the failure detector, and sends no joins while it waits in COMMIT.
      isAnswering: (nodeId) =>
        ring.members.includes(nodeId) && stall.measuredBy.get(nodeId) !== "pings"
          ? ring.answering.includes(nodeId) && !blame.probesOf(nodeId).hasMissedLast
          : blame.probesOf(nodeId).hasRecovered,
      failoverMs: Math.max(FAILOVER_MIN_MS, config.tokenTimeoutMs + config.consensusMs),
      allowedPauseMs: ring.silenceLimitMs,
      quarantineMs: config.quarantineMs,
    };
  }
}

/** Returns the interval, in milliseconds, at which this node repeats its hello while the report in it is unchanged. */
export function helloIntervalMs({ config, members }: RingSnapshot): number {
  return Math.max(config.mergeMs, HELLO_SPACING_PER_NODE_MS * members.length);
}
