import type { ByteSpan } from "@corosync/codec";
import { hashView } from "../runtime/byte-hash.ts";
import type { Incarnation, RingInstance, RingToken } from "./incarnation.ts";
import { Violation } from "./violation.ts";
import { before, namesRing, ringNameAt, TOKEN } from "./wire-format.ts";

/** The limits that the configuration sets. */
export interface TokenLimits {
  readonly maxMessagesPackets: number;
  readonly windowSizePackets: number;
}

/** Identifies the token that is being checked. The text is built only for a violation. */
class TokenLocation {
  ring: RingInstance | null = null;
  tokenSeq = 0;
  incarnation: Incarnation | null = null;

  toString(): string {
    return `ring ${this.ring?.name}, token ${this.tokenSeq} of node ${this.incarnation?.name}`;
  }
}

/**
 * Checks outgoing tokens. W2: each token has one content, is sent by the node whose turn it is, and goes to the next
 * node. W4: fcc is the sum of the packets sent in each node's last visit, each node changes only its share of the
 * backlog, and visits and windows keep their limits. Part of W3: a node that lacks packets lowers aru and puts its id
 * in aru_addr, and only that node may raise aru again (spec totem 10.6). Part of W1: seq is that of the last packet.
 */
export class TokenChecker {
  /** The number of times that a token was passed on, not counting retransmissions. */
  passed = 0;
  readonly #where = new TokenLocation();

  constructor(readonly limits: TokenLimits) {}

  /** Counts a mcast towards its sender's current visit. */
  mcast(incarnation: Incarnation): void {
    if (incarnation.committing !== null) incarnation.committing.token.shareOf(incarnation.nodeId).visit++;
  }

  /**
   * Returns the number of token retransmissions in a ring's last rotation, plus one. They are summed over all hops
   * because each of them delays a node that waits for its turn.
   */
  copiesInRotation(ring: RingInstance): number {
    return ring.token.copies.reduce((sum, copies) => sum + copies - 1, 1);
  }

  /** Checks a token that is sent or retransmitted. @returns true if it is sent for the first time */
  sent(incarnation: Incarnation, target: number, { view, length }: ByteSpan): boolean {
    const ring = incarnation.committing;
    if (ring === null || !namesRing(view, TOKEN.ringAt, ring))
      throw new Violation(
        "W2",
        `node ${incarnation.name} in ring ${ring?.name} sends a token of ring ${ringNameAt(view, TOKEN.ringAt)}`,
      );
    if (ring.ambiguous) return false;
    const tokenSeq = view.getUint32(TOKEN.tokenSeqAt, true);
    const { token } = ring;
    const hash = hashView(view, 0, length);
    const known = token.hashes.get(tokenSeq);
    const where = this.#where;
    where.ring = ring;
    where.tokenSeq = tokenSeq;
    where.incarnation = incarnation;
    if (known >= 0) {
      if (known !== hash) throw new Violation("W2", `${where}: sent before with different content`);
      const size = ring.members?.length ?? 1;
      const age = ((token.lastTokenSeq ?? tokenSeq) - tokenSeq) >>> 0;
      if (age < size) token.copies[tokenSeq % size]!++;
      return false;
    }
    this.passed++;
    token.copies[tokenSeq % (ring.members?.length ?? 1)] = 1;
    token.hashes.set(tokenSeq, hash);
    checkTurn(where, token, ring, incarnation, target, tokenSeq);
    this.#checkSums(where, token, incarnation, view);
    checkAru(where, token, incarnation, view);
    const seq = view.getUint32(TOKEN.seqAt, true);
    if (ring.lastSeq !== null && seq !== ring.lastSeq)
      throw new Violation("W1", `${where}: its seq is ${seq}, the last packet is ${ring.lastSeq}`);
    return true;
  }

  #checkSums(where: TokenLocation, token: RingToken, { nodeId }: Incarnation, view: DataView): void {
    const { maxMessagesPackets, windowSizePackets } = this.limits;
    const share = token.shareOf(nodeId);
    const sent = share.visit;
    share.visit = 0;
    const fcc = token.fcc + sent - share.lastVisit;
    share.lastVisit = sent;
    token.fcc = view.getUint32(TOKEN.fccAt, true);
    if (token.fcc !== fcc) throw new Violation("W4", `${where}: fcc is ${token.fcc}, should be ${fcc}`);
    if (sent > maxMessagesPackets) throw new Violation("W4", `${where}: ${sent} packets in one visit`);
    if (fcc > windowSizePackets) throw new Violation("W4", `${where}: ${fcc} packets in one rotation`);
    const backlog = view.getUint32(TOKEN.backlogAt, true);
    share.backlog += backlog - token.backlog;
    token.backlog = backlog;
    if (share.backlog < 0 || share.backlog > 0x7fff_ffff)
      throw new Violation("W4", `${where}: its share of the backlog is ${share.backlog}`);
  }
}

function checkTurn(
  where: TokenLocation,
  token: RingToken,
  { members }: RingInstance,
  { nodeId }: Incarnation,
  target: number,
  tokenSeq: number,
): void {
  if (token.lastTokenSeq !== null) {
    if (tokenSeq !== (token.lastTokenSeq + 1) >>> 0)
      throw new Violation("W2", `${where}: follows token ${token.lastTokenSeq}`);
    if (nodeId !== token.target) throw new Violation("W2", `${where}: it is the turn of ${token.target}`);
    if (members !== null) token.position = (token.position + 1) % members.length;
  }
  token.lastTokenSeq = tokenSeq;
  token.target = target;
  if (members === null) return;
  const next = members[(token.position + 1) % members.length];
  if (members[token.position] !== nodeId || target !== next)
    throw new Violation("W2", `${where}: from ${nodeId} to ${target}, the ring is ${members}`);
}

function checkAru(where: TokenLocation, token: RingToken, { nodeId }: Incarnation, view: DataView): void {
  const aru = view.getUint32(TOKEN.aruAt, true);
  const aruAddr = view.getUint32(TOKEN.aruAddrAt, true);
  const { aru: lastAru, aruAddr: lastAddr } = token;
  token.aru = aru;
  token.aruAddr = aruAddr;
  if (lastAru === null || lastAddr === nodeId || lastAddr === 0) {
    if (lastAru === null || aruAddr === nodeId || aruAddr === 0) return;
    throw new Violation("W3", `${where}: names ${aruAddr} as the one that lowered its aru`);
  }
  const kept = aru === lastAru && aruAddr === lastAddr;
  const lowered = before(aru, lastAru) && aruAddr === nodeId;
  if (!kept && !lowered)
    throw new Violation("W3", `${where}: aru ${aru} of ${aruAddr} follows ${lastAru} of ${lastAddr}`);
}
