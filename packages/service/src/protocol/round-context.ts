import type { Member } from "./caller.ts";
import type { ProtocolMessage, RoundTag } from "./messages.ts";

/** What every part of a round knows about that round. rounds/round.ts explains rounds. */
export interface RoundContext {
  readonly tag: RoundTag;
  /** This node. */
  readonly self: Member;
  /** The members of the round, keyed by node id and in ascending order. */
  readonly members: ReadonlyMap<number, Member>;
  /** The time at which this node began the round, by its monotonic clock. */
  readonly beganAtMs: number;
  /**
   * Multicasts a message of this round as soon as the ring's send queue has room. Does nothing if the round has ended.
   */
  send(message: ProtocolMessage): void;
}
