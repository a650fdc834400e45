import type { RingId } from "@corosync/virtual-synchrony";
import type { MembershipState } from "../ring-state.ts";
import type { TotemConfig } from "../totem-config.ts";

/**
 * The state of the ring at the time of one call to the policy. The lists are not copied, so the policy must not keep
 * them after the call. Times are in milliseconds of this node's monotonic clock.
 */
export interface RingSnapshot {
  readonly nowMs: number;
  readonly config: TotemConfig;
  readonly state: MembershipState;
  /** The ring that is installed or, from COMMIT on, being formed. */
  readonly ringId: RingId;
  /** The members of `ringId`. */
  readonly newMembers: readonly number[];
  /** The members of the last installed ring. */
  readonly members: readonly number[];
  /** The search for the next ring. */
  readonly gather: {
    readonly processors: readonly number[];
    readonly failed: readonly number[];
    /** The nodes whose leave message was heard. */
    readonly leavers: ReadonlySet<number>;
    /** When the last ring ended. */
    readonly startedMs: number;
    /** When this node last entered GATHER from another state. */
    readonly enteredMs: number;
  };
  /** Whether this node has installed the ring, but other members may still be in RECOVERY. */
  readonly isBeingInstalled: boolean;
  /** Whether the services have synchronized since the last configuration change. */
  readonly isSynchronized: boolean;
  /** Whether the policy's hello timer is running. The ring cancels that timer when it enters GATHER. */
  readonly isHelloTimerArmed: boolean;
  /** How long a node may be silent: the token timeout, or the failure timeout if that is shorter. */
  readonly silenceLimitMs: number;
  /** The time between two joins that go to all nodes. It is 0 in a small cluster. */
  readonly joinSpacingMs: number;
  /** The length of the longest mcast packet, in bytes. */
  readonly mcastBytesMax: number;
  /** Whether this node's timers run so late that a peer's silence is no evidence (spec totem 6.9). */
  readonly defersJudgement: boolean;
  /** Whether this node's timers have been running late for so long that the log says so. */
  readonly isOverloaded: boolean;
  /** The nodes that have answered every probe of the failure detector that they have had time to answer. */
  readonly answering: readonly number[];
  /** The nodes that have not answered the failure detector for a third of the failure timeout. */
  readonly silent: readonly number[];
}
