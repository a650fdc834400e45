/** The conditions for every packet between two nodes. */
export interface NetworkConditions {
  readonly delayMs: number;
  /** Up to this much is added to the delay. */
  readonly jitterMs: number;
  /** Probabilities, each for one receiver of one packet. */
  readonly loss: number;
  readonly duplication: number;
  readonly reordering: number;
  readonly corruption: number;
}

/** The conditions for packets between some nodes on one link of knet; those left out are as on the other links. */
export interface LinkConditions extends Partial<NetworkConditions> {
  /** The longest datagram that gets through, not counting the IP and UDP headers. */
  readonly passesBytes?: number;
}

/** A firewall that answers "port unreachable" on behalf of the receiver. */
export interface Rejection {
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** The link of knet, or null for all. */
  readonly link: number | null;
  /** Whether it also drops the receiver's own packets. A cut would drop the firewall's answers too. */
  readonly dropsOutput?: boolean;
}
