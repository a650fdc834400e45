/**
 * The statistics of one ring member, named like the keys `stats.srp.*` (spec totem section 18). The suffixes `_tx`,
 * `_rx` and `_retx` mean sent, received and retransmitted. The last seven fields are gauges, and all other fields are
 * counters.
 */
export interface RingCounters {
  orf_token_tx: number;
  orf_token_rx: number;
  /**
   * The number of retransmitted tokens, both regular (ORF) tokens and commit tokens. C Corosync does not have this
   * counter.
   */
  token_retx: number;
  memb_merge_detect_tx: number;
  memb_merge_detect_rx: number;
  memb_join_tx: number;
  memb_join_rx: number;
  mcast_tx: number;
  mcast_retx: number;
  mcast_rx: number;
  memb_commit_token_tx: number;
  memb_commit_token_rx: number;
  token_hold_cancel_tx: number;
  token_hold_cancel_rx: number;
  operational_entered: number;
  operational_token_lost: number;
  gather_entered: number;
  gather_token_lost: number;
  commit_entered: number;
  commit_token_lost: number;
  recovery_entered: number;
  recovery_token_lost: number;
  consensus_timeouts: number;
  rx_msg_dropped: number;
  /**
   * The number of partly received messages that were discarded because their sender left the ring, or started to send
   * them again. C Corosync does not have this counter.
   */
  assembly_abandoned: number;
  /**
   * The number of packets that could not be reassembled, so that this node lost the messages in them. C Corosync does
   * not have this counter.
   */
  assembly_dropped: number;
  /**
   * The number of packets that were dropped because they were malformed, or came from a host with the other byte order.
   */
  malformed_rx: number;
  /**
   * The number of times that this node has restarted the membership protocol (the GATHER state) for lack of consensus
   * since it last formed a ring.
   */
  continuous_gather: number;
  /** The number of consecutive multicasts that the transport has failed to send. */
  continuous_sendmsg_failures: number;
  /**
   * Set to 1 while this node cannot form a ring and a local fault, such as a firewall or a network card, is the likely
   * cause. Otherwise 0.
   */
  firewall_enabled_or_nic_failure: number;
  /**
   * The time since this node last received the token, in milliseconds. This value and the three means that follow,
   * which cover up to 100 tokens, are updated only periodically.
   */
  time_since_token_last_received: number;
  /** The mean token rotation time: the interval between two arrivals of the token at this node, in milliseconds. */
  mtt_rx_token: number;
  /** The mean time that this node takes from receiving the token to forwarding it, in milliseconds. */
  avg_token_workload: number;
  /** The mean number of packets that were waiting to be sent when the token arrived at this node. */
  avg_backlog_calc: number;
}

export function newRingCounters(): RingCounters {
  return {
    orf_token_tx: 0,
    orf_token_rx: 0,
    token_retx: 0,
    memb_merge_detect_tx: 0,
    memb_merge_detect_rx: 0,
    memb_join_tx: 0,
    memb_join_rx: 0,
    mcast_tx: 0,
    mcast_retx: 0,
    mcast_rx: 0,
    memb_commit_token_tx: 0,
    memb_commit_token_rx: 0,
    token_hold_cancel_tx: 0,
    token_hold_cancel_rx: 0,
    operational_entered: 0,
    operational_token_lost: 0,
    gather_entered: 0,
    gather_token_lost: 0,
    commit_entered: 0,
    commit_token_lost: 0,
    recovery_entered: 0,
    recovery_token_lost: 0,
    consensus_timeouts: 0,
    rx_msg_dropped: 0,
    assembly_abandoned: 0,
    assembly_dropped: 0,
    malformed_rx: 0,
    continuous_gather: 0,
    continuous_sendmsg_failures: 0,
    firewall_enabled_or_nic_failure: 0,
    time_since_token_last_received: 0,
    mtt_rx_token: 0,
    avg_token_workload: 0,
    avg_backlog_calc: 0,
  };
}
