import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { hasRequests, isAruComplete, OrfToken } from "../wire/orf-token.ts";
import { SORT_QUEUE_SLOTS } from "./packet-store.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceBefore, sequenceLessThan } from "./sequence.ts";
import { type TotemConfig, UNSCALED } from "./totem-config.ts";

/** Flow control uses the ring-wide sums in the token (spec totem 10.1). It counts packets, not bytes. */

/** After this many rotations without a message or a hole, every member's share of `fcc` is 0. */
const QUIET_ROTATIONS = 3;
/** The windows by which the token's aru may lag without any loss, because a token can overtake the packets before it. */
const LAG_WINDOWS = 2;

/**
 * Resets a wrong `fcc` once the ring has been quiet for so long that it must be 0. Members only add and subtract their
 * own shares, so an error would last until the next ring, and an error of a whole window would stop all sending.
 */
export function repairFlowControl(core: RingCore, token: DataView): void {
  const { flow } = core;
  const isQuiet = isAruComplete(token) && core.rotation.seqUnchanged > 0 && !hasRequests(token);
  const isWrong = isQuiet && token.getUint32(OrfToken.fccAt, true) !== 0;
  flow.wrongCounts = isWrong ? flow.wrongCounts + 1 : 0;
  if (flow.wrongCounts > QUIET_ROTATIONS) token.setUint32(OrfToken.fccAt, 0, true);
}

/**
 * Returns how many packets of this visit count as one in `fcc` (spec totem 10.9). The window is not scaled while a member
 * lacks packets: one on a narrow line would lose more in each rotation than it can request, and fall ever further behind.
 * Nor is it while the others have packets queued but have sent none, because their windows may be very small.
 */
export function visitScale({ config, flow, congestion }: RingCore, token: DataView): number {
  const { scale } = congestion.growth;
  const lagLimit = sequenceAfter(
    token.getUint32(OrfToken.aruAt, true),
    LAG_WINDOWS * atScale(config.windowSizePackets, scale, config),
  );
  const lags = sequenceLessThan(lagLimit, token.getUint32(OrfToken.seqAt, true));
  const othersWait =
    token.getUint32(OrfToken.backlogAt, true) > flow.previousBacklog &&
    token.getUint32(OrfToken.fccAt, true) === flow.transmitCount;
  return hasRequests(token) || lags || othersWait ? UNSCALED : scale;
}

/** Converts a number of packets from the configured scale to another. */
function atScale(packets: number, scale: number, { windowScale = UNSCALED }: TotemConfig): number {
  return Math.ceil((packets * scale) / windowScale);
}

/**
 * Returns how many packets this visit may send, including retransmissions.
 * @param scale the result of `visitScale`
 */
export function allowedPackets(core: RingCore, token: DataView, backlog: number, scale: number): number {
  const { flow, config } = core;
  const { maxMessagesPackets, windowSizePackets, windowScale = UNSCALED } = config;
  const windowPackets = atScale(windowSizePackets, scale, config);
  // A visit that falls back to the unscaled window also falls back to Corosync's limit for one visit.
  const visitPackets =
    scale < windowScale
      ? Math.min(maxMessagesPackets, TOTEM_DEFAULTS.max_messages)
      : atScale(maxMessagesPackets, scale, config);
  const fcc = token.getUint32(OrfToken.fccAt, true);
  // A member with a larger window may have overdrawn this node's (spec totem Q12).
  let allowed = Math.min(visitPackets, Math.max(0, windowPackets - scale * fcc));
  // Each member gets a share of the window in proportion to its backlog.
  const ringBacklog = toUint32(token.getUint32(OrfToken.backlogAt, true) + backlog - flow.previousBacklog);
  if (ringBacklog > 0) {
    const share = Math.floor((windowPackets * flow.previousBacklog) / ringBacklog);
    if (share > 0 && allowed > share) allowed = share;
  }
  return allowed;
}

/**
 * Returns `allowed`, or 0 when too many packets are not yet freed for new ones to be stored (spec totem 10, step 11).
 * @param highestSeq the token's seq, which is the last sequence number in use
 */
export function guardWindow(core: RingCore, highestSeq: number, allowed: number): number {
  const lastStorableSeq = core.messages.lastReleased + SORT_QUEUE_SLOTS;
  const limit = sequenceBefore(lastStorableSeq, allowed + core.config.windowSizePackets);
  return sequenceLessThan(limit, highestSeq) ? 0 : allowed;
}

/**
 * Replaces this node's share in the token's sums by what it sent and has queued now.
 * @param scale the result of `visitScale`
 */
export function updateFlowControl(core: RingCore, token: DataView, packets: number, scale: number): void {
  const { flow } = core;
  const sent = Math.ceil(packets / scale);
  const fcc = token.getUint32(OrfToken.fccAt, true);
  token.setUint32(OrfToken.fccAt, toUint32(fcc + sent - flow.transmitCount), true);
  flow.transmitCount = sent;
  const backlog = token.getUint32(OrfToken.backlogAt, true);
  token.setUint32(OrfToken.backlogAt, toUint32(backlog + flow.currentBacklog - flow.previousBacklog), true);
  flow.previousBacklog = flow.currentBacklog;
}

/**
 * Tells the congestion window how much of its allowance a visit has used.
 * @param scale the result of `visitScale`
 */
export function noteWindowUse(core: RingCore, scale: number, allowed: number, fresh: number): void {
  const { growth } = core.congestion;
  const isUsedUp = scale === growth.scale && fresh === allowed && core.flow.currentBacklog > fresh;
  // C daemons are known to work only with the window that is configured.
  const isLimited = isUsedUp && !(growth.canGrow && core.includesCNode(core.newMembers));
  growth.visited(fresh, isLimited, core.nowMs);
}

/** Wraps a result as the unsigned arithmetic of C does. */
function toUint32(value: number): number {
  return value >>> 0;
}
