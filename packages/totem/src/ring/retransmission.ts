import { NO_NODE } from "../wire/header.ts";
import { OrfToken, RTR_ENTRIES_MAX, RTR_ENTRY_BYTES } from "../wire/orf-token.ts";
import { isRingIdAt, RING_ID_BYTES, writeRingId } from "../wire/ring-id-field.ts";
import type { RepairTarget } from "./environment.ts";
import { multicastStored } from "./multicast.ts";
import type { PacketStore } from "./packet-store.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceAtMost, sequenceLessThan } from "./sequence.ts";

/**
 * Retransmission requests in the token (spec totem 10.3, 10.8).
 *
 * Totem answers a request by multicasting the packet again, which repairs an occasional loss. A member that loses many
 * packets needs more. On knet a long packet is lost if any of its fragments is, so the same request returns in every
 * rotation, and multicasting each attempt would flood the healthy members.
 *
 * After two failed attempts, a node therefore sends several copies of each fragment, and only to the members that lack
 * packets. The request then stays in the token, because the next member may have a better path.
 *
 * A request does not say who made it, but the token's aru_addr names the member that is furthest behind. Several lossy
 * members take turns in that position, so the copies go to every member that aru_addr has recently named. A member that
 * has lost a single packet may never be the furthest behind. For its sake, the series of attempts regularly starts
 * again with multicasts.
 */

/** Each time that this many retransmissions of a packet have failed, its fragments get one more copy. */
const ATTEMPTS_PER_COPY = 2;
const COPIES_MAX = 3;
/** After this many attempts, the next ones are multicast again. */
const ATTEMPTS_PER_SERIES = 16;
/** The number of rotations to wait for a retransmission while no other node sends anything. */
const SILENT_ROTATIONS = 5;
/**
 * The least time for which a request may stay open while the token shows that others are sending. The wait is long
 * because they may be retransmitting the message over a path that drops every packet of its length. It is limited
 * because the token's count may be wrong.
 */
const UNANSWERED_MIN_MS = 15_000;

/**
 * Retransmits up to `allowed` requested packets, and removes the requests that this is likely to satisfy.
 * @returns how many it sent
 */
export function answerRequests(core: RingCore, token: DataView, store: PacketStore, allowed: number): number {
  const entries = token.getInt32(OrfToken.rtrEntriesAt, true);
  if (entries === 0) return 0;
  logRequests(core, token, entries);
  let kept = 0;
  let sent = 0;
  let failedAttempts = 0;
  let target: RepairTarget | null = null;
  for (let i = 0; i < entries; i++) {
    const at = entryAt(i);
    const seq = requestedSeq(token, i);
    if (!isOpen(core, token, at, seq)) continue;
    const hasRoom = sent < allowed && core.congestion.roomBytes > 0;
    const packet = hasRoom ? store.locate(seq) : null;
    if (packet !== null) {
      if (sent === 0 && core.behaviour.repairEarly) {
        failedAttempts = countAttempt(core, seq);
        target = repairTarget(core, failedAttempts);
      }
      multicastStored(core, packet, target);
      sent++;
      // A request that keeps failing stays in the token, also during the multicasts of a new series. Otherwise its author
      // would take it as answered, and never reach the time limit in `trackUnansweredRequest`.
      if (failedAttempts < ATTEMPTS_PER_COPY) continue;
    }
    moveEntry(token, at, entryAt(kept));
    kept++;
  }
  token.setInt32(OrfToken.rtrEntriesAt, kept, true);
  core.counters.mcast_retx += sent;
  return sent;
}

/**
 * Whether a node may leave requests to the next member in order to send its own packets. The lossy member then falls
 * further behind, until it is quarantined. A ring with C members usually cannot quarantine a node, so it still needs the
 * backpressure of retransmissions. Without that, the token can grow too long for a path that drops long packets.
 */
export function mayDeferRequests(core: RingCore): boolean {
  return core.behaviour.repairEarly && !core.includesCNode(core.newMembers);
}

/**
 * Whether a request can still be answered. A correct node never requests a packet of another ring, one that all have,
 * or one that was never sent. Such a request would stay in the token forever and crowd out real ones.
 */
function isOpen(core: RingCore, token: DataView, at: number, seq: number): boolean {
  return (
    isRingIdAt(token, at, core.ringId) &&
    sequenceLessThan(core.messages.lastReleased, seq) &&
    sequenceAtMost(seq, token.getUint32(OrfToken.seqAt, true))
  );
}

/**
 * Counts this visit towards the wait for a retransmission.
 *
 * Returns why to give up on the first message that this node lacks, or null to go on waiting. A sender keeps its
 * messages until all have them, but a damaged token can count one that was never sent. Without this check, the members
 * would then wait until all have failed to receive, which takes an idle ring 20 minutes (spec totem 13.2).
 */
export function trackUnansweredRequest(core: RingCore, token: DataView): string | null {
  const { messages, rotation, config } = core;
  const entries = token.getInt32(OrfToken.rtrEntriesAt, true);
  const missing = sequenceAfter(messages.aru);
  const asked =
    messages.aru !== token.getUint32(OrfToken.seqAt, true) && isRequested(token, entries, missing);
  if (!asked || missing !== rotation.unansweredSeq) rotation.unansweredSinceMs = core.nowMs;
  rotation.unansweredSeq = missing;
  const othersSend = token.getUint32(OrfToken.fccAt, true) !== core.flow.transmitCount;
  // A rotation with new messages does not count: the window may have had no room for a retransmission.
  const isSilent = asked && rotation.seqUnchanged > 0 && !othersSend;
  rotation.silentRotations = isSilent ? rotation.silentRotations + 1 : 0;
  if (rotation.silentRotations > SILENT_ROTATIONS)
    return `No member can retransmit the missing message ${missing.toString(16)}`;
  // The loss of some packets must not end a ring sooner than the loss of all would.
  const limitMs = Math.max(UNANSWERED_MIN_MS, config.tokenTimeoutMs + config.consensusMs);
  if (!core.behaviour.repairEarly || core.nowMs - rotation.unansweredSinceMs < limitMs) return null;
  return `Message ${missing.toString(16)} is still missing after ${limitMs} ms of retransmit requests`;
}

/**
 * Records the first retransmission of a visit, and returns how many of the same packet have failed. Only the first is
 * judged: a full queue drops the later ones, and copies would make that worse.
 */
function countAttempt({ repair }: RingCore, seq: number): number {
  repair.failedAttempts = seq === repair.resentSeq ? repair.failedAttempts + 1 : 0;
  repair.resentSeq = seq;
  return repair.failedAttempts;
}

/**
 * To whom to send this visit's retransmissions, or null to multicast them. Copies are needed because over knet a packet
 * is up to 47 datagrams. With 10 % loss, it would take over a hundred attempts until all of them arrive together.
 */
function repairTarget({ repair, nowMs, config }: RingCore, failedAttempts: number): RepairTarget | null {
  const extraCopies = Math.floor((failedAttempts % ATTEMPTS_PER_SERIES) / ATTEMPTS_PER_COPY);
  if (extraCopies === 0) return null;
  const nodeIds = [...repair.lackingMs].flatMap(([id, atMs]) =>
    nowMs - atMs < config.tokenTimeoutMs ? id : [],
  );
  return nodeIds.length === 0 ? null : { nodeIds, fragmentCopies: Math.min(1 + extraCopies, COPIES_MAX) };
}

function moveEntry(token: DataView, from: number, to: number): void {
  if (from === to) return;
  for (let i = 0; i < RTR_ENTRY_BYTES; i += Uint32Array.BYTES_PER_ELEMENT)
    token.setUint32(to + i, token.getUint32(from + i, true), true);
}

/**
 * Requests the packets up to `upTo` that have been missing for `missCountConst` visits, or for `maxNetworkDelayMs`. These
 * are the packet threshold and the time threshold of RFC 9002, section 6.1.
 */
export function requestMissing(core: RingCore, token: DataView, store: PacketStore, upTo: number): void {
  let entries = token.getInt32(OrfToken.rtrEntriesAt, true);
  const { repair, config, nowMs } = core;
  if (core.behaviour.repairEarly && nowMs - repair.notedMs >= config.maxNetworkDelayMs) {
    repair.overdueSeq = repair.notedSeq;
    repair.notedSeq = upTo;
    repair.notedMs = nowMs;
  }
  // Stop at the store's capacity. Nothing beyond it has arrived, and two messages would share one miss counter.
  const countable = sequenceAfter(core.messages.aru, store.slotCount);
  const last = sequenceLessThan(countable, upTo) ? countable : upTo;
  for (let seq = sequenceAfter(core.messages.aru); sequenceAtMost(seq, last); seq = sequenceAfter(seq)) {
    if (entries === RTR_ENTRIES_MAX || !store.inRange(seq)) break;
    if (store.has(seq)) continue;
    const misses = store.countMiss(seq);
    const isLost = misses >= config.missCountConst || isOverdue(core, seq);
    if (!isLost || isRequested(token, entries, seq)) continue;
    const at = entryAt(entries);
    writeRingId(token, at, core.ringId);
    token.setUint32(at + RING_ID_BYTES, seq, true);
    entries++;
  }
  token.setInt32(OrfToken.rtrEntriesAt, entries, true);
}

function isOverdue({ behaviour, repair }: RingCore, seq: number): boolean {
  return behaviour.repairEarly && sequenceAtMost(seq, repair.overdueSeq);
}

/** The offset of a request in the token. A request consists of a ring id and a sequence number. */
function entryAt(index: number): number {
  return OrfToken.rtrListAt + index * RTR_ENTRY_BYTES;
}

function requestedSeq(token: DataView, index: number): number {
  return token.getUint32(entryAt(index) + RING_ID_BYTES, true);
}

function isRequested(token: DataView, entries: number, seq: number): boolean {
  for (let i = 0; i < entries; i++) {
    if (requestedSeq(token, i) === seq) return true;
  }
  return false;
}

function logRequests(core: RingCore, token: DataView, entries: number): void {
  const seqs: string[] = [];
  for (let i = 0; i < entries; i++) {
    seqs.push(requestedSeq(token, i).toString(16));
  }
  const lacking = token.getUint32(OrfToken.aruAddrAt, true);
  const text = `Retransmit List: ${seqs.join(" ")} ${lacking === NO_NODE ? "" : `(node ${lacking} lacks messages)`}`;
  const line = core.requestLog.admit("requests", text, core.nowMs);
  if (line !== null) core.log("notice", line);
}
