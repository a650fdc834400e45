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
  /** The maximum packet length that the transport accepts, in bytes. Defaults to the setting `netMtuBytes`. */
  readonly packetBytes?: number | undefined;
  /**
   * Whether queued messages wait after a membership change until the services have synchronized ("synchronized"), or
   * are sent as soon as the new ring is installed ("immediate"). Defaults to "synchronized".
   */
  readonly transitions?: TransitionPolicy | undefined;
  readonly behaviour?: TotemBehaviour | undefined;
}

/**
 * The complete protocol state machine of one ring member, including its process groups. The class uses no sockets,
 * clocks or files; `TotemDriver` provides those.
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

  /** The counters of the process-group layer, which the daemon publishes as `stats.pg.*` (spec totem section 18). */
  get groupCounters(): GroupCounters {
    return this.groups.counters;
  }

  /**
   * True if briefly delaying the next token visit would probably let this node send more messages in that visit. This
   * is the case if the visit has room for more messages, and several messages were queued during a short token
   * rotation, which suggests that more will follow soon.
   */
  get couldSendMore(): boolean {
    const { config, environment, savedToken } = this.core;
    if (this.groups.queuedMessages <= 1) return false;
    const rotationMs = environment.now() - savedToken.passedMs;
    if (rotationMs > SHORT_ROTATION_MS) return false;
    return this.groups.backlogPackets() < config.maxMessagesPackets;
  }

  /**
   * Returns true if the token that follows packet `seq` will reach this node without being held by the ring's
   * representative, so that this node does not have to request the token.
   */
  isTokenComing(seq: number): boolean {
    const { hold, rotation } = this.core;
    // Under C's rule, the representative may send a packet and hold the token in the same visit.
    return hold.isEarly && sequenceLessThan(rotation.lastSentSeq, seq);
  }

  /**
   * True if every member has received all messages that this node has multicast. The value is false while any of those
   * messages is still queued, or is being recovered after a membership change.
   */
  override get multicastsSafe(): boolean {
    return this.groups.nothingQueued && super.multicastsSafe;
  }
}
