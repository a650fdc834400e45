import type { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import type { CommitToken } from "../wire/commit-token.ts";
import { Encapsulated, Mcast, writeMcastHeader } from "../wire/mcast.ts";
import { hasRequests, isAruComplete, OrfToken, RetransFlg, writeInitialOrfToken } from "../wire/orf-token.ts";
import { isRingIdAt, sameRing } from "../wire/ring-id-field.ts";
import { SORT_QUEUE_SLOTS } from "./packet-store.ts";
import type { RingCore } from "./ring-core.ts";
import { RecoveryState } from "./ring-state.ts";
import {
  sequenceAfter,
  sequenceAtMost,
  sequenceBefore,
  sequenceDistance,
  sequenceLessThan,
} from "./sequence.ts";
import { awaitToken, tokenReturned } from "./token-timing.ts";

/** RECOVERY: members from the same old ring exchange the messages that some of them lack (spec totem section 8). */

/** Rotations without a message after which no member of a ring in RECOVERY has one left to send. */
const IDLE_ROTATIONS = 10;

/**
 * Enters RECOVERY with a full commit token (spec totem 8.1).
 * @param forward sends the commit token on. It is a parameter because commit.ts imports this module.
 */
export function enterRecovery(
  core: RingCore,
  token: CommitToken,
  forward: (token: CommitToken) => void,
): void {
  core.log("debug", "Now in RECOVERY");
  const { messages, rotation } = core;
  const { sequenceBase } = messages;
  const oldRings = token.entries.map(({ ringId }) => ringId);
  const transitionalMembers = core.members.filter((id) => {
    if (!token.members.includes(id)) return false;
    const position = token.members.indexOf(id);
    return sameRing(oldRings[position]!, core.oldRing.id);
  });
  core.becomeRecovery(new RecoveryState(oldRings, transitionalMembers, sequenceBase));
  messages.recovery.reset();
  forward(token);
  logPositions(core, token);
  queueOldMessages(core, token);
  // From here on these count in the new ring. `core.oldRing` keeps what is needed if the attempt fails.
  messages.aru = sequenceBase;
  messages.highSeqReceived = sequenceBase;
  messages.lastReleased = sequenceBase;
  messages.safeSeq = sequenceBase;
  rotation.tokenSeq = sequenceBefore(sequenceBase);
  rotation.lastSentSeq = sequenceBase;
  rotation.aruCount = 0;
  rotation.seqUnchanged = 0;
  core.flow.wrongCounts = 0;
  if (core.behaviour.repairEarly) core.congestion.restart(core.nowMs);
  core.armTokenTimers();
  core.counters.recovery_entered++;
}

function logPositions(core: RingCore, token: CommitToken): void {
  core.recovery.transitionalMembers.forEach((id, i) => {
    core.log("debug", `Transitional member ${i} is node ${id}`);
  });
  token.members.forEach((id, i) => {
    const { aru, highDelivered, received } = token.entries[i]!;
    core.log("debug", `Member ${i} of the new ring is node ${id}:`);
    core.log(
      "debug",
      `State of node ${id} in its old ring: aru ${aru.toString(16)}, highest delivered ${highDelivered.toString(16)}, has all messages ${received ? 1 : 0}`,
    );
  });
}

/** Queues for multicast every message of the old ring that a transitional member may lack. */
function queueOldMessages(core: RingCore, token: CommitToken): void {
  const { recovery, oldRing } = core;
  const entries = token.entries.filter((_, i) => recovery.transitionalMembers.includes(token.members[i]!));
  if (entries.every((entry) => entry.received)) {
    core.log("debug", "No message of the old ring needs recovery");
    return;
  }
  let low = oldRing.highSeqReceived;
  for (const { aru } of entries) if (sequenceLessThan(aru, low)) low = aru;
  const range = sequenceDistance(low, oldRing.highSeqReceived);
  if (range >= SORT_QUEUE_SLOTS) {
    // A correct member is never that far behind, because its aru limits how far the ring can advance.
    core.log("error", `Cannot recover ${range} messages of the old ring: the sort queue is too small`);
    return;
  }
  for (let i = 1; i <= range; i++) {
    const seq = sequenceAfter(low, i);
    if (core.messages.regular.has(seq)) recovery.queue.push(seq);
  }
  core.log(
    "debug",
    `Recovering the old ring's messages ${(low + 1).toString(16)}-${oldRing.highSeqReceived.toString(16)}.`,
  );
  core.log("debug", `Queued ${recovery.queue.length} messages for recovery`);
}

/** The representative starts the ring when the commit token has gone round twice (spec totem 8.2). */
export function sendInitialToken(core: RingCore): void {
  const { recovery, savedToken, nodeId, ringId, messages } = core;
  if (recovery.originatedOrfToken) return;
  recovery.originatedOrfToken = true;
  tokenReturned(core);
  core.log("debug", "Starting the new ring's token");
  recovery.setRetransFlg = recovery.queueLength > 0;
  writeInitialOrfToken(savedToken.view, 0, nodeId, ringId, recovery.setRetransFlg, messages.sequenceBase);
  savedToken.length = OrfToken.rtrListAt;
  core.counters.orf_token_tx++;
  core.sendSavedToken();
  core.armTokenTimers();
  awaitToken(core);
}

/**
 * Removes from the recovery queue the messages that another member has already sent on the new ring. The new ring gets
 * them to every member, by retransmission if necessary (spec totem Q7).
 */
export function dropRecovered({ recovery }: RingCore): void {
  const { recoveredSeqs } = recovery;
  if (recoveredSeqs.size === 0) return;
  recovery.queue = recovery.queue.slice(recovery.queueHead).filter((seq) => !recoveredSeqs.has(seq));
  recovery.queueHead = 0;
  recoveredSeqs.clear();
}

/** Records which old message a newly received recovery packet carries. */
export function noteRecovered(core: RingCore, packet: ByteSpan): void {
  if (!core.behaviour.skipRecoveredMessages || core.recovery.queueLength === 0) return;
  const oldSeq = encapsulatedSeq(packet, core.oldRing.id);
  if (oldSeq !== null) core.recovery.recoveredSeqs.add(oldSeq);
}

/**
 * The sequence of the mcast inside a recovery packet. It is null if that mcast is of another ring, or is too short,
 * which is reported when the packet arrives.
 */
export function encapsulatedSeq({ view, offset, length }: ByteSpan, ringId: RingId): number | null {
  const inner = offset + Mcast.payloadAt;
  if (length < 2 * Mcast.payloadAt || !isRingIdAt(view, inner + Mcast.ringIdAt, ringId)) return null;
  return view.getUint32(inner + Mcast.seqAt, true);
}

/** Removes the next old-ring packet from the recovery queue and returns it, or null when none is left. */
function takeQueued({ recovery, messages }: RingCore): ByteSpan | null {
  for (;;) {
    const oldSeq = recovery.queue[recovery.queueHead];
    if (oldSeq === undefined) return null;
    recovery.queueHead++;
    const packet = messages.regular.locate(oldSeq);
    if (packet !== null) return packet;
  }
}

/**
 * Encapsulates the next queued old-ring packet into the recovery store as `seq`.
 * @returns the stored packet, or null if none is left or the store does not take it
 */
export function encapsulateNext(core: RingCore, seq: number): ByteSpan | null {
  const { messages } = core;
  const old = takeQueued(core);
  if (old === null) return null;
  const { bytes, offset, length } = old;
  const packet = new Uint8Array(Mcast.payloadAt + length);
  writeMcastHeader(
    new DataView(packet.buffer),
    0,
    Encapsulated.recovery,
    core.nodeId,
    seq,
    messages.thisSeqno,
    core.ringId,
  );
  packet.set(bytes.subarray(offset, offset + length), Mcast.payloadAt);
  const isStored = messages.recovery.add(seq, packet, 0, packet.length);
  if (!isStored) return null;
  messages.countMcast();
  return messages.recovery.locate(seq);
}

/**
 * Whether the token's retransmission flag is set although no member is retransmitting. Only the node that set the flag
 * clears it, so a forged flag would keep the ring in RECOVERY forever. This check waits longer than the others, so
 * that nodes blocked by a wrong flow control count can resume first.
 */
function isOrphanedFlag(core: RingCore, token: DataView): boolean {
  return (
    core.rotation.seqUnchanged > IDLE_ROTATIONS &&
    !core.recovery.setRetransFlg &&
    isAruComplete(token) &&
    !hasRequests(token)
  );
}

/** Finishes a token visit in RECOVERY (spec totem 8.3). @returns whether to install the new ring */
export function recoveryTokenVisit(core: RingCore, token: DataView): boolean {
  const { recovery } = core;
  const flgAt = OrfToken.retransFlgAt;
  if (isOrphanedFlag(core, token)) token.setInt32(flgAt, RetransFlg.clear, true);
  if (recovery.queueLength > 0) {
    if (token.getInt32(flgAt, true) === RetransFlg.clear) {
      token.setInt32(flgAt, RetransFlg.set, true);
      recovery.setRetransFlg = true;
    }
  } else if (recovery.setRetransFlg) {
    // This node set the flag, so it clears it, even if the value has changed on the way.
    token.setInt32(flgAt, RetransFlg.clear, true);
    recovery.setRetransFlg = false;
  }
  const isFlagClear = token.getInt32(flgAt, true) === RetransFlg.clear;
  recovery.retransFlgCount = isFlagClear ? recovery.retransFlgCount + 1 : 0;
  // A flag that is clear at two visits in a row shows that no member has old messages left to send.
  if (recovery.retransFlgCount === 2) recovery.installSeq = token.getUint32(OrfToken.seqAt, true);
  const allReceived = sequenceAtMost(recovery.installSeq, token.getUint32(OrfToken.aruAt, true));
  const isComplete = recovery.retransFlgCount > 2 && allReceived;
  recovery.rotationCounter = isComplete ? recovery.rotationCounter + 1 : 0;
  // Only an aru that has lasted for a whole rotation holds for every member.
  return recovery.rotationCounter >= 2;
}
