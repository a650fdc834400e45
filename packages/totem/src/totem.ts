import { type GroupCounters, TotemGroups, type TransitionPolicy } from "./group/totem-groups.ts";
import type { RingEnvironment } from "./ring/environment.ts";
import { Ring } from "./ring/ring.ts";
import { sequenceLessThan } from "./ring/sequence.ts";
import type { TotemConfig } from "./ring/totem-config.ts";
import { TOTEM_BEHAVIOUR, type TotemBehaviour } from "./totem-behaviour.ts";
import { type TotemObservation, TotemView } from "./totem-observation.ts";

/**
 * The driver pauses to collect messages only if the last rotation was this short. After a longer one most have been
 * queued already, and a busy host may be slow to give the processor back.
 */
const SHORT_ROTATION_MS = 5;

/** The options of a `Totem`. */
export interface TotemOptions {
  /** Longest packet that the transport takes. Default: the configured netmtu. */
  readonly packetBytes?: number | undefined;
  /** How a transition ends. Default "synchronized". */
  readonly transitions?: TransitionPolicy | undefined;
  readonly behaviour?: TotemBehaviour | undefined;
}

/**
 * One member of a ring with its process groups: everything of Totem that is not a socket, a clock or
 * a file. `TotemDriver` gives it those.
 */
export class Totem extends Ring {
  readonly groups: TotemGroups;

  constructor(
    nodeId: number,
    config: TotemConfig,
    environment: RingEnvironment,
    { packetBytes, transitions = "synchronized", behaviour = TOTEM_BEHAVIOUR }: TotemOptions = {},
  ) {
    const groups = new TotemGroups(nodeId, transitions);
    super(nodeId, config, environment, groups, packetBytes, behaviour);
    // Each layer calls the other, and `this` does not exist until `super` has been given the groups.
    groups.ring = this;
    this.groups = groups;
  }

  override observe(): TotemObservation {
    return new TotemView(this.core, this.groups);
  }

  /** `stats.pg.*` (spec totem section 18). */
  get groupCounters(): GroupCounters {
    return this.groups.counters;
  }

  /**
   * Whether it pays to delay the next visit a little. It does if the visit has room for more messages, and several were
   * queued during a short rotation, which suggests that more will follow soon.
   */
  get couldSendMore(): boolean {
    const { config, environment, savedToken } = this.core;
    if (this.groups.queuedMessages <= 1) return false;
    const rotationMs = environment.now() - savedToken.passedMs;
    if (rotationMs > SHORT_ROTATION_MS) return false;
    return this.groups.backlogPackets() < config.maxMessagesPackets;
  }

  /** Whether the token that follows this packet will reach this node without being held. */
  isTokenComing(seq: number): boolean {
    const { hold, rotation } = this.core;
    // Under C's rule, the representative may send a packet and hold the token in the same visit.
    return hold.isEarly && sequenceLessThan(rotation.lastSentSeq, seq);
  }

  /** Whether every member has all of this node's multicasts. False while any are queued or being recovered. */
  override get multicastsSafe(): boolean {
    return this.groups.nothingQueued && super.multicastsSafe;
  }
}
