import type { Report } from "../../wire/merge-detect.ts";
import type { RingEnvironment } from "../environment.ts";
import type { Action } from "./action.ts";
import { AdmissionLog } from "./admission-log.ts";
import { PROBES_KEPT } from "./probe-history.ts";
import { Quarantine } from "./quarantine.ts";
import { Reachability } from "./reachability.ts";
import type { RingSnapshot } from "./ring-snapshot.ts";
import { isMajority, type Situation } from "./situation.ts";

/** The number of a candidate's joins that may be lost before it counts as gone. */
const JOINS_LOST_MAX = 4;
/** What each member adds to the interval of hellos. A node then receives at most 50 a second from its ring. */
const HELLO_SPACING_PER_NODE_MS = 20;
/** The least number of hellos within a lifetime, so that random loss does not end a verdict. */
const HELLOS_PER_LIFETIME = 6;
/** Stability probes need this time to tell a bad path from chance, however short Totem's timeouts are. */
const FAILOVER_MIN_MS = 4000;

/**
 * What the policy may ask about the node list, the quorum provider and the transport. None of these functions touches
 * the ring. Only `ping` has an effect: the transport reports the last answer and sends the next ping in one call.
 */
export type PolicyEnvironment = Pick<
  RingEnvironment,
  "peers" | "isListed" | "wouldBeQuorate" | "fragmentBytes" | "portOf" | "sendError" | "ping"
>;

/** The hellos that this node sends while a node is kept out (spec totem 6.7). */
class HelloState {
  /** The report of the last hello, and when the next hello is due even if the report stays the same. */
  report: Report = new Map();
  dueMs = 0;
  /** When the report was last checked for news. */
  checkedMs = 0;
}

/** What `probesToSend` has to send next. */
type DueProbes =
  | { readonly type: "none" }
  /** The answer to a probe that has just arrived. */
  | { readonly type: "answer"; readonly to: number; readonly sentMs: number; readonly paddedBytes: number }
  /** The probes of the next interval, unless there is no longer a reason for probes. */
  | { readonly type: "nextInterval" };

/** The progress of the ring, and the stability probes that a lack of progress causes (spec totem 6.8). */
class StallState {
  /** Since when progress is due. This time lies in the future while the token may be held. */
  sinceMs = 0;
  /** When probes were last sent, and when there was last a reason for probes. Null while no probes are being sent. */
  probing: { sentMs: number; neededMs: number } | null = null;
  due: DueProbes = { type: "none" };
  /** The number of the last probe, which decides whether the next probe is padded. */
  probeCount = 0;
  /** What measures the path to each peer: its answers to probes, or else the transport's pings, if there are any. */
  readonly measuredBy = new Map<number, "probes" | "pings">();
}

/** The variables of the policy. The functions in admission.ts and stability.ts work on them. */
export class PolicyState {
  readonly reachability: Reachability;
  readonly admissionLog: AdmissionLog;
  readonly hello = new HelloState();
  quarantine: Quarantine;
  stall = new StallState();
  /** The actions that the present call will return. */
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

  /** Appends an action to the result of the present call. */
  request(action: Action): void {
    this.#actions.push(action);
  }

  /** Returns the requested actions, and begins a new list. */
  takeActions(): readonly Action[] {
    return this.#actions.splice(0);
  }

  /** Forgets all penalties, accusations and separations, and stops probing. */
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
    // An idle C ring is heard only once in this time.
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
      // The first join of a GATHER goes to all without spacing.
      isGatherNew: nowMs - gather.enteredMs < lostJoinsMs(0),
      defersJudgement: ring.defersJudgement,
      isOverloaded: ring.isOverloaded,
      isListed: (nodeId) => this.isListed(nodeId),
      peers,
      wouldBeQuorate: (nodeIds) =>
        environment.wouldBeQuorate?.(nodeIds) ?? isMajority(nodeIds.length, { peers }),
      // With a failure timeout, the first exclusion may be due before many probes have been sent.
      instabilityOf: (nodeId) =>
        ring.silent.includes(nodeId) ? PROBES_KEPT : quarantine.instabilityOf(nodeId, peers),
      isBadPath: (one, other) => quarantine.isBadPath(one, other),
      // The failure detector has no answers from a C member, which also sends no joins while it waits in COMMIT.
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

/** The interval at which a hello is repeated if it has no news. */
export function helloIntervalMs({ config, members }: RingSnapshot): number {
  return Math.max(config.mergeMs, HELLO_SPACING_PER_NODE_MS * members.length);
}
