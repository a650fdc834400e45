import {
  DEFAULT_NET_MTU_BYTES,
  defaultConsensusMs,
  defaultHoldMs,
  defaultRetransmitMs,
  TOTEM_DEFAULTS,
} from "@corosync/support/defaults";

/** The value of `windowScale` with which flow control is Corosync's. */
export const UNSCALED = 1;
/** The part of a scaled window that one visit may use by default. The rest lets others send in the same rotation. */
const SCALED_VISIT_PART = 2 / 3;

/** The value of `failureTimeoutMs` that turns it off. */
export const NO_FAILURE_TIMEOUT = 0;

/** The value of `quarantineMs` that turns the handling of unstable nodes off. */
export const NO_QUARANTINE = 0;

/** The recommended failure timeout, and the default of nodes that are embedded in a program. */
export const USUAL_FAILURE_TIMEOUT_MS = 800;

/** The values that govern a ring (spec totem section 5). All of them are positive unless noted. */
export interface TotemConfig {
  /** How long the token may stay away before it counts as lost, and a new ring is formed. */
  readonly tokenTimeoutMs: number;
  /**
   * How long a node may be silent before it is excluded, whatever the size of the ring. With 0, or while a member has
   * none, that takes `tokenTimeoutMs` plus `consensusMs`. If the members' values differ, the longest applies.
   */
  readonly failureTimeoutMs: number;
  /**
   * Whether a node is excluded at once when it does not answer and its host reports "port unreachable", or when it is
   * removed from the member list. A node that is alive may then keep its quorum for a while after its exclusion.
   */
  readonly trustPortUnreachable: boolean;
  /**
   * How long a node must be stable before it may rejoin, after it was quarantined for stalling the ring. With 0, there
   * is no quarantine, probation or split. Default 5,000.
   */
  readonly quarantineMs: number;
  /** Percentage of the token timeout after which a missing token is logged; 0 is never. */
  readonly tokenWarningPercent: number;
  /** The longest time until a token is sent again. The time in use is derived from measured rotations. */
  readonly tokenRetransmitMs: number;
  /** How often a token is sent again within the token timeout. It gives the default of `tokenRetransmitMs`. */
  readonly tokenRetransmitsBeforeLossConst: number;
  /** The longest time for which the representative holds the token of an idle ring. */
  readonly holdMs: number;
  /** The interval at which a join is repeated while a ring forms. */
  readonly joinMs: number;
  /** The longest random delay before a join is sent, in milliseconds; 0 for no delay. */
  readonly sendJoinMs: number;
  /** How long to wait for agreement on the members before the nodes that have not agreed count as failed. */
  readonly consensusMs: number;
  /** How long a ring must be idle before it announces itself to other rings. */
  readonly mergeMs: number;
  /** The interval at which a missing local address is looked for. */
  readonly downcheckMs: number;
  /** The number of rotations without receiving a missing message after which a node leaves the ring. */
  readonly failRecvConst: number;
  /** Idle rotations before the representative holds the token. With the default value it may hold it earlier. */
  readonly seqnoUnchangedConst: number;
  /** The number of token visits for which a packet must be missing before it is requested. */
  readonly missCountConst: number;
  /** The most packets that all members together may send in one rotation of the token. */
  readonly windowSizePackets: number;
  /** The most packets that this node may send in one visit of the token. */
  readonly maxMessagesPackets: number;
  /**
   * Multiplies the default window of 50 packets, by 1 to 64. That many of this node's packets count as one in the token,
   * so members may differ in it (spec totem 10.9). The default is 3 for `createRing` and for embedded nodes with `peers`,
   * and less for packets above 1,500 bytes. It is 1 elsewhere, and if `windowSizePackets` is given.
   */
  readonly windowScale?: number;
  /** 0 turns the heartbeat off. */
  readonly heartbeatFailuresAllowed: number;
  /** The longest time that a packet is expected to take. A packet that is missing for longer is requested. */
  readonly maxNetworkDelayMs: number;
  /** The configured netmtu; the largest totempg packet follows from it (spec totem 2.9). */
  readonly netMtuBytes: number;
  /** Whether the token is not held while packets are being retransmitted. */
  readonly cancelTokenHoldOnRetransmit: boolean;
  /** Whether udpu drops packets from addresses that no member has. */
  readonly blockUnlistedIps: boolean;
  /**
   * The number from which each new ring counts messages and tokens; all members must agree on it. It is 0 by default
   * and in every real cluster. Simulations set it close to 2^32 to test wraparound.
   */
  readonly sequenceBase?: number;
}

/** The settings that `corosync.conf` may leave out, for rings that are configured in code. */
export type TotemSettings = Partial<TotemConfig>;

/**
 * A complete configuration for a ring of `nodeCount` nodes: the settings given, and Corosync's
 * defaults for the rest (spec totem section 5). The coefficient per node applies to the default of
 * `tokenTimeoutMs` only. The token timeout is raised to the failure timeout, so that it cannot expire first.
 */
export function totemConfig(nodeCount: number, settings: TotemSettings = {}): TotemConfig {
  const retransmits =
    settings.tokenRetransmitsBeforeLossConst ?? TOTEM_DEFAULTS.token_retransmits_before_loss_const;
  const defaultToken = TOTEM_DEFAULTS.token + Math.max(0, nodeCount - 2) * TOTEM_DEFAULTS.token_coefficient;
  const token = Math.max(
    settings.tokenTimeoutMs ?? defaultToken,
    settings.failureTimeoutMs ?? NO_FAILURE_TIMEOUT,
  );
  const tokenRetransmitMs = settings.tokenRetransmitMs ?? defaultRetransmitMs(token, retransmits);
  const { windowScale = UNSCALED, windowSizePackets = windowScale * TOTEM_DEFAULTS.window_size } = settings;
  // A setting that is present but undefined must not replace its default.
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  return {
    failureTimeoutMs: NO_FAILURE_TIMEOUT,
    trustPortUnreachable: false,
    quarantineMs: TOTEM_DEFAULTS.quarantine_time,
    tokenWarningPercent: TOTEM_DEFAULTS.token_warning,
    tokenRetransmitMs,
    tokenRetransmitsBeforeLossConst: retransmits,
    holdMs: defaultHoldMs(tokenRetransmitMs),
    joinMs: TOTEM_DEFAULTS.join,
    sendJoinMs: 0,
    consensusMs: defaultConsensusMs(token),
    mergeMs: TOTEM_DEFAULTS.merge,
    downcheckMs: TOTEM_DEFAULTS.downcheck,
    failRecvConst: TOTEM_DEFAULTS.fail_recv_const,
    seqnoUnchangedConst: TOTEM_DEFAULTS.seqno_unchanged_const,
    missCountConst: TOTEM_DEFAULTS.miss_count_const,
    windowSizePackets,
    maxMessagesPackets:
      windowScale === UNSCALED
        ? TOTEM_DEFAULTS.max_messages
        : Math.round(SCALED_VISIT_PART * windowSizePackets),
    heartbeatFailuresAllowed: 0,
    maxNetworkDelayMs: TOTEM_DEFAULTS.max_network_delay,
    netMtuBytes: DEFAULT_NET_MTU_BYTES.udp,
    cancelTokenHoldOnRetransmit: false,
    blockUnlistedIps: TOTEM_DEFAULTS.block_unlisted_ips === "yes",
    ...Object.fromEntries(given),
    tokenTimeoutMs: token,
  };
}
