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
  /** The id of the installed ring or, from the COMMIT state on, of the ring that is being formed. */
  readonly ringId: RingId;
  /** The members of the ring that `ringId` identifies. During COMMIT and RECOVERY, that is the ring being formed. */
  readonly newMembers: readonly number[];
  /** The members of the last installed ring. */
  readonly members: readonly number[];
  /**
   * The state of the GATHER phase, in which nodes agree on the next ring. `processors` holds the proposed nodes, and
   * `failed` the excluded nodes.
   */
  readonly gather: {
    readonly processors: readonly number[];
    readonly failed: readonly number[];
    /** The nodes from which a leave message has arrived, announcing a clean shutdown. */
    readonly leavers: ReadonlySet<number>;
    /** When the last installed ring ended, and the current membership change began. */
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
  /** The interval between two joins that are sent to all nodes, in milliseconds. The value is 0 in a small cluster. */
  readonly joinSpacingMs: number;
  /** The length of the longest mcast packet, in bytes. */
  readonly mcastBytesMax: number;
  /**
   * True if this node is overloaded and its timers are running late. A peer's silence is then no evidence of a broken
   * path (spec totem 6.9).
   */
  readonly defersJudgement: boolean;
  /**
   * True if this node's timers have been running late for so long that the log reports a shortage of processor time.
   */
  readonly isOverloaded: boolean;
  /** The nodes that have answered every probe of the failure detector that they have had time to answer. */
  readonly answering: readonly number[];
  /** The nodes that have not answered the failure detector for a third of the failure timeout. */
  readonly silent: readonly number[];
}
