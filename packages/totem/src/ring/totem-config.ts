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

/**
 * The timeouts and other settings of a ring (spec totem section 5). Names that end in `Ms` are in milliseconds. All
 * numbers must be positive, unless their description gives a meaning to 0.
 */
export interface TotemConfig {
  /**
   * How long a node waits for the token before it declares the token lost and starts to form a new ring. Defaults to
   * 3000 ms, plus 650 ms for each listed node beyond the second. A value below `failureTimeoutMs` is raised to
   * `failureTimeoutMs`.
   */
  readonly tokenTimeoutMs: number;
  /**
   * How long a node may be silent before it is excluded from the ring, regardless of the ring's size. If the members
   * have different values, the longest applies.
   *
   * The value 0 disables this timeout. If the timeout is disabled on any member, a silent node is excluded only after
   * `tokenTimeoutMs` plus `consensusMs`.
   *
   * Defaults to 0. On the nodes of `@corosync/embedded`, the default is 800 ms unless `tokenTimeoutMs` is set.
   */
  readonly failureTimeoutMs: number;
  /**
   * If true, a node is excluded without waiting for a timeout in two cases:
   *
   * - The node does not answer, and its host reports ICMP "port unreachable".
   * - The node is removed from the member list.
   *
   * The risk is that an excluded node that is still running may keep its quorum for a while. Defaults to false, or to
   * true on the nodes of `@corosync/embedded`.
   */
  readonly trustPortUnreachable: boolean;
  /**
   * How long a node that was quarantined (kept out of the ring) for stalling the ring must be stable before it may
   * rejoin. Defaults to 5000 ms.
   *
   * The value 0 disables all handling of unstable nodes. No node is quarantined, no path is tested before a node is
   * readmitted (probation), and two equal halves with a lossy path between them do not split.
   */
  readonly quarantineMs: number;
  /**
   * The percentage of the token timeout after which a node logs that the token has not arrived. 0 disables the message.
   * Defaults to 75.
   */
  readonly tokenWarningPercent: number;
  /**
   * The maximum time that a node waits before it retransmits the token. The actual wait is derived from measured
   * rotation times. Defaults to `tokenTimeoutMs / (tokenRetransmitsBeforeLossConst + 0.2)`.
   */
  readonly tokenRetransmitMs: number;
  /**
   * The number of token retransmissions that should fit into the token timeout. The value is used to compute the
   * default of `tokenRetransmitMs`. Defaults to 4.
   */
  readonly tokenRetransmitsBeforeLossConst: number;
  /**
   * The maximum time for which the representative (the member with the lowest id) holds the token while the ring is
   * idle. Defaults to 80% of `tokenRetransmitMs`, minus 10 ms.
   */
  readonly holdMs: number;
  /** The interval at which a node repeats its join message while a new ring is forming. Defaults to 50 ms. */
  readonly joinMs: number;
  /** The maximum random delay before a node sends a join message. Defaults to 0, which means no delay. */
  readonly sendJoinMs: number;
  /**
   * How long a node waits for agreement on the next ring's members. The nodes that have not agreed by then are declared
   * failed. Defaults to 1.2 times `tokenTimeoutMs`.
   */
  readonly consensusMs: number;
  /**
   * How long a ring must be idle before it announces itself, so that separate rings can find each other and merge.
   * Defaults to 200 ms.
   */
  readonly mergeMs: number;
  /**
   * The interval at which the udp and udpu transports check whether this node's missing IP address has appeared.
   * Defaults to 1000 ms.
   */
  readonly downcheckMs: number;
  /**
   * The number of token rotations for which a node may fail to receive a missing message before the node leaves the
   * ring. Defaults to 2500.
   */
  readonly failRecvConst: number;
  /**
   * The number of token rotations without any message after which the representative starts to hold the token. Defaults
   * to 30. With the default value, the representative may also hold the token earlier.
   */
  readonly seqnoUnchangedConst: number;
  /**
   * The number of token visits at which a packet must be missing before a node requests its retransmission. The node
   * requests the packet earlier if it has been missing for longer than `maxNetworkDelayMs`. Defaults to 5.
   */
  readonly missCountConst: number;
  /**
   * The flow control window: the maximum number of packets that all members together may send in one token rotation.
   * Defaults to 50 times `windowScale`.
   */
  readonly windowSizePackets: number;
  /**
   * The maximum number of packets that this node may send each time it has the token. Defaults to 17, or to two thirds
   * of `windowSizePackets` if `windowScale` is greater than 1.
   */
  readonly maxMessagesPackets: number;
  /**
   * A factor from 1 to 64 by which the default flow control window of 50 packets is multiplied. In the token's flow
   * control count, `windowScale` packets of this node count as one packet, so members may use different values
   * (spec totem 10.9).
   *
   * For `createRing` and for embedded nodes with `peers`, the factor defaults to 3, or to less if packets are longer
   * than 1500 bytes. The factor defaults to 1 everywhere else, and whenever `windowSizePackets` is set. A factor that
   * is set stays fixed, unless `maxWindowScale` is set too.
   */
  readonly windowScale?: number;
  /**
   * The factor, up to 64, to which the window may grow from `windowScale` while no packet is lost and the token's
   * rotation stays short (spec totem 10.9). For `createRing` and for embedded nodes it defaults to 48. If `windowScale`,
   * `windowSizePackets` or `maxMessagesPackets` is set, the window does not grow by default.
   */
  readonly maxWindowScale?: number;
  /**
   * A value above 0 enables the heartbeat timeout, which detects a lost token sooner than the token timeout does.
   * Defaults to 0.
   *
   * The heartbeat timeout is `heartbeatFailuresAllowed * tokenRetransmitMs + maxNetworkDelayMs`. It has no effect
   * unless it is shorter than `tokenTimeoutMs`.
   */
  readonly heartbeatFailuresAllowed: number;
  /**
   * The maximum expected network delay of a packet. If a packet is missing for longer, the node requests its
   * retransmission. Defaults to 50 ms.
   */
  readonly maxNetworkDelayMs: number;
  /**
   * The maximum packet length in bytes, like `totem.netmtu` in corosync.conf. The room for messages in each packet is
   * derived from this value (spec totem 2.9).
   *
   * Defaults to 1500, or to 1280 on embedded nodes with `peers`. If the setting is omitted, `createRing` limits the
   * packets of the knet transport to 1360 bytes, so that each packet fits into one Ethernet frame.
   */
  readonly netMtuBytes: number;
  /** If true, the representative does not hold the token while packets are being retransmitted. Defaults to false. */
  readonly cancelTokenHoldOnRetransmit: boolean;
  /** If true, the udpu transport drops packets from IP addresses that are not in the member list. Defaults to true. */
  readonly blockUnlistedIps: boolean;
  /**
   * The sequence number from which each new ring starts counting messages and tokens; the first message has the next
   * number. All members must use the same value. Defaults to 0, which every real cluster uses. Simulations set a value
   * close to 2^32 to test wraparound.
   */
  readonly sequenceBase?: number;
}

/**
 * The settings of a ring that is configured in code instead of by `corosync.conf`. Every setting is optional, and has a
 * default.
 */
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
