import type { RingId } from "@corosync/virtual-synchrony";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceDistance } from "./sequence.ts";

/**
 * A read-only view of a ring member's internal state, meant only for the checks of simulations (spec totem 19, "white
 * box").
 */
export interface RingObservation {
  /** The ring that `aru` counts in: the one being recovered, or else the one whose messages are held. */
  readonly ring: RingId;
  /** All packets up to this sequence have been received. */
  readonly aru: number;
  /** All packets of the installed ring up to this sequence have been freed. */
  readonly freedTo: number;
  /** During a configuration change, returns the old ring's received but undelivered sequences, in order. */
  undeliveredOldPackets(): number[];
  readonly sizes: RingSizes;
}

/** The sizes of a ring member's data structures. Each has a fixed upper bound. */
export interface RingSizes {
  /** Slots of the two sort queues; at most 16384 each (spec totem 3.2). */
  readonly regularSlots: number;
  readonly recoverySlots: number;
  /** Packets that have memory of their own because they exceed a slot. */
  readonly oversizePackets: number;
  /** Old-ring packets to send in recovery; at most 16384. */
  readonly recoveryQueue: number;
  /** The length of the longest node list; at most 384. */
  readonly nodes: number;
  /** Callbacks that run after a token. */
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
