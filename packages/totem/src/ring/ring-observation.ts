import type { RingId } from "@corosync/virtual-synchrony";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceDistance } from "./sequence.ts";

/**
 * A read-only view of a ring member's internal state, meant only for the checks of simulations (spec totem 19, "white
 * box").
 */
export interface RingObservation {
  /**
   * The id of the ring to whose sequence numbers `aru` refers. In the RECOVERY state this is the new ring. In all other
   * states it is the ring whose messages this node has stored.
   */
  readonly ring: RingId;
  /** "All received up to": the sequence number up to which this node has received every packet. */
  readonly aru: number;
  /** The sequence number up to which this node has freed all packets of the installed ring. */
  readonly freedTo: number;
  /**
   * Returns the sequence numbers of the old ring's packets that this node has received but not yet delivered, in order.
   * Call this method only during a configuration change.
   */
  undeliveredOldPackets(): number[];
  readonly sizes: RingSizes;
}

/** The sizes of a ring member's data structures. Each has a fixed upper bound. */
export interface RingSizes {
  /**
   * The number of allocated slots, used or not, in the regular sort queue, which stores the ring's packets. This count
   * and `recoverySlots` are each at most 16384 (spec totem 3.2).
   */
  readonly regularSlots: number;
  readonly recoverySlots: number;
  /**
   * The number of stored packets that are allocated separately because they are too long for a slot of the sort queue.
   */
  readonly oversizePackets: number;
  /** The number of packets of the old ring that were queued for resending during recovery. The limit is 16384. */
  readonly recoveryQueue: number;
  /** The length of the longest list of node ids that the member keeps. The limit is 384. */
  readonly nodes: number;
  /** The number of callbacks that are registered to run after each token visit. */
  readonly callbacks: number;
}

/** A live view. It is a class so that all views have the same shape, which keeps frequent reads fast. */
export class RingView implements RingObservation {
  readonly #core: RingCore;

  constructor(core: RingCore) {
    this.#core = core;
  }

  get ring(): RingId {
    const core = this.#core;
    return core.state === "recovery" ? core.ringId : core.messages.regularRingId;
  }

  get aru(): number {
    return this.#core.messages.aru;
  }

  get freedTo(): number {
    return this.#core.messages.lastReleased;
  }

  undeliveredOldPackets(): number[] {
    return undeliveredOldPackets(this.#core);
  }

  get sizes(): RingSizes {
    return ringSizes(this.#core);
  }
}

function undeliveredOldPackets(core: RingCore): number[] {
  const found: number[] = [];
  const range = sequenceDistance(core.messages.highDelivered, core.oldRing.highSeqReceived);
  for (let i = 1; i <= range; i++) {
    const seq = sequenceAfter(core.messages.highDelivered, i);
    if (core.messages.regular.has(seq)) found.push(seq);
  }
  return found;
}

function ringSizes(core: RingCore): RingSizes {
  const { members, newMembers, messages } = core;
  const { processors, failed, consensus, leavers } = core.gather;
  return {
    regularSlots: messages.regular.slotCount,
    recoverySlots: messages.recovery.slotCount,
    oversizePackets: messages.regular.oversizeCount + messages.recovery.oversizeCount,
    recoveryQueue: core.state === "recovery" ? core.recovery.queue.length : 0,
    nodes: Math.max(
      processors.length,
      failed.length,
      members.length,
      newMembers.length,
      consensus.size,
      leavers.size,
    ),
    callbacks: core.tokenCallbacks.length,
  };
}
