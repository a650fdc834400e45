import { RecentHashes } from "./recent-hashes.ts";

/** The number of tokens remembered for each ring, in order to recognize late copies. */
const TOKENS_MAX = 512;

/** The share of one node in the sums that a token carries (spec totem 10.1). */
export class TokenShare {
  /** Packets sent since its last token, and in the visit before it. */
  visit = 0;
  lastVisit = 0;
  backlog = 0;
}

/** Facts known about one ring's token. */
export class RingToken {
  /** Hash of each token by its token sequence. */
  readonly hashes = new RecentHashes(TOKENS_MAX);
  lastTokenSeq: number | null = null;
  /** How often each token of the last rotation was sent, by its token sequence modulo the ring's size. */
  readonly copies: number[] = [];
  /** The position in the ring of the node that sent the last token. */
  position = 0;
  target = 0;
  fcc = 0;
  backlog = 0;
  aru: number | null = null;
  aruAddr = 0;
  /** The shares, indexed by node id. */
  readonly #shares: TokenShare[] = [];

  shareOf(nodeId: number): TokenShare {
    let share = this.#shares[nodeId];
    if (share === undefined) {
      share = new TokenShare();
      this.#shares[nodeId] = share;
    }
    return share;
  }
}
