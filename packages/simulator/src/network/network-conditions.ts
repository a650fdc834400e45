/** The delay and error rates that the simulated network applies to every packet between two nodes. */
export interface NetworkConditions {
  readonly delayMs: number;
  /** The maximum random delay that is added to `delayMs`, in milliseconds. */
  readonly jitterMs: number;
  /**
   * The probability that a packet is lost, from 0 to 1. Like `duplication`, `reordering` and `corruption`, it applies
   * separately to each receiver of each packet.
   */
  readonly loss: number;
  readonly duplication: number;
  readonly reordering: number;
  readonly corruption: number;
}

/**
 * The network conditions for packets between some nodes on one knet link. A condition that is omitted is the same as on
 * the other links.
 */
export interface LinkConditions extends Partial<NetworkConditions> {
  /** The size in bytes of the longest datagram that gets through, not counting the IP and UDP headers. */
  readonly passesBytes?: number;
}

/**
 * A simulated firewall that rejects packets from the nodes in `from` to the nodes in `to`, and answers "port
 * unreachable" on behalf of the receiver.
 */
export interface Rejection {
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** The number of the knet link on which packets are rejected, or null for all links. */
  readonly link: number | null;
  /**
   * If true, the firewall also drops the packets that the receiver sends. A separate `cut` fault cannot do this,
   * because it would drop the firewall's "port unreachable" answers too.
   */
  readonly dropsOutput?: boolean;
}
