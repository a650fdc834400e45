import { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import { ENCAPSULATED_AT, NODE_ID_AT } from "../wire/header.ts";
import { Encapsulated, Mcast, mcastFault } from "../wire/mcast.ts";
import { OrfToken } from "../wire/orf-token.ts";
import { isRingIdAt, readRingId, sameRing } from "../wire/ring-id-field.ts";
import { receiveForeignMcast } from "./gather.ts";
import { SORT_QUEUE_SLOTS } from "./packet-store.ts";
import { noteNewPacket } from "./queued-token.ts";
import { noteRecovered } from "./recovery.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceDistance, sequenceLessThan } from "./sequence.ts";

/** Reception, delivery and freeing of mcasts (spec totem section 11). */

/** Reused for every payload that is handed up. */
const payload = new ByteSpan(new Uint8Array(0));

/** Handles a mcast in any state (spec totem 11.1). Returns a description of the fault, or null. */
export function receiveMcast(core: RingCore, packet: ByteSpan): string | null {
  const { messages } = core;
  const { view, bytes, offset, length } = packet;
  const fault = mcastFault(view, offset, length);
  if (fault !== null) return fault;
  if (!isRingIdAt(view, offset + Mcast.ringIdAt, core.ringId)) {
    if (core.state === "commit" || core.state === "recovery") core.counters.rx_msg_dropped++;
    else heardForeign(core, packet);
    return null;
  }
  core.congestion.received(length, core.newMembers.length);
  const seq = view.getUint32(offset + Mcast.seqAt, true);
  if (view.getInt8(offset + ENCAPSULATED_AT) === Encapsulated.recovery) {
    return core.state === "recovery" ? receiveRecovered(core, seq, packet) : null;
  }
  // Drop a mcast of a ring that is still forming. It is retransmitted once the ring is installed (spec totem Q9).
  if (!sameRing(messages.regularRingId, core.ringId)) return null;
  const isNew = messages.regular.add(seq, bytes, offset, length);
  if (isNew && sequenceLessThan(messages.highSeqReceived, seq)) {
    messages.highSeqReceived = seq;
  }
  messages.advanceAru(messages.regular);
  if (isNew) noteNewPacket(core);
  if (core.state !== "operational") return null;
  deliverReceived(core);
  return null;
}

/** Handles a mcast of another ring, whose nodes might join this one. */
function heardForeign(core: RingCore, { view, offset }: ByteSpan): void {
  const systemFrom = view.getUint32(offset + Mcast.systemFromAt, true);
  const ringId = readRingId(view, offset + Mcast.ringIdAt, "mcast");
  if (!core.ignores(systemFrom)) receiveForeignMcast(core, systemFrom, ringId);
}

/**
 * Handles a recovery mcast. If it does not contain a whole mcast, it is never delivered but still fills its slot,
 * because the node would otherwise request it forever.
 */
function receiveRecovered(core: RingCore, seq: number, packet: ByteSpan): string | null {
  const { messages } = core;
  const isNew = messages.recovery.add(seq, packet.bytes, packet.offset, packet.length);
  if (isNew) {
    if (sequenceLessThan(messages.highSeqReceived, seq)) messages.highSeqReceived = seq;
    noteRecovered(core, packet);
  }
  messages.advanceAru(messages.recovery);
  const innerLength = packet.length - Mcast.payloadAt;
  return isNew && innerLength < Mcast.payloadAt
    ? `mcast.encapsulated: inner packet of ${innerLength} bytes is too short; expected at least ${Mcast.payloadAt}`
    : null;
}

/** Delivers the received messages up to the next hole (spec totem 11.3). */
export function deliverReceived(core: RingCore): void {
  const { messages } = core;
  const { regular } = messages;
  while (messages.highDelivered !== messages.highSeqReceived) {
    const seq = sequenceAfter(messages.highDelivered);
    const packet = regular.locate(seq);
    if (packet === null) return;
    messages.highDelivered = seq;
    deliver(core, packet);
  }
}

function deliver(core: RingCore, { bytes, view, offset, length }: ByteSpan): void {
  // Every packet is stored under the sequence in its header, so a difference means that its slot was overwritten.
  const seq = view.getUint32(offset + Mcast.seqAt, true);
  if (seq !== core.messages.highDelivered)
    invariantViolated(`packet ${seq} is being delivered in place of packet ${core.messages.highDelivered}`);
  const nodeId = view.getUint32(offset + NODE_ID_AT, true);
  core.messages.lastSender = nodeId;
  payload.pointAt(bytes, view, offset + Mcast.payloadAt, length - Mcast.payloadAt);
  const fault = core.upper.receive(nodeId, payload);
  if (fault !== null) core.malformed(`node ${nodeId}`, fault);
}

/**
 * Delivers the old ring's messages after its first hole, in order and skipping holes, but only from senders that have
 * moved on to the new ring with this node (spec totem section 9 step 7).
 */
export function deliverAfterHoles(core: RingCore): void {
  const { messages } = core;
  const { regular } = messages;
  const range = sequenceDistance(messages.highDelivered, core.oldRing.highSeqReceived);
  // The store cannot hold packets that far ahead, so the distance can only have wrapped around.
  if (range >= SORT_QUEUE_SLOTS) return;
  for (let i = 0; i < range; i++) {
    const seq = sequenceAfter(messages.highDelivered);
    messages.highDelivered = seq;
    const packet = regular.locate(seq);
    if (packet === null) continue;
    const systemFrom = packet.u32(Mcast.systemFromAt);
    if (core.recovery.transitionalMembers.includes(systemFrom)) deliver(core, packet);
  }
}

/**
 * Frees the messages that all members have, as two consecutive tokens show (spec totem 11.4). It must run before the
 * visit, which replaces `rotation.lastAru` by the aru of the token that has just arrived.
 */
export function freeMessages(core: RingCore, tokenAru: number): void {
  const { messages, rotation } = core;
  let releaseTo = tokenAru;
  if (sequenceLessThan(rotation.lastAru, releaseTo)) releaseTo = rotation.lastAru;
  if (sequenceLessThan(messages.highDelivered, releaseTo)) releaseTo = messages.highDelivered;
  if (messages.unsafeSeq !== null && !sequenceLessThan(releaseTo, messages.unsafeSeq))
    messages.unsafeSeq = null;
  if (!sequenceLessThan(messages.lastReleased, releaseTo)) return;
  messages.release(releaseTo);
}

/**
 * Records up to which packet every member has all packets (spec totem 11.5). That is the lower of the aru that this node
 * forwarded and the one that came back, because a member that lacked a packet would have lowered it in between.
 */
export function noteSafe({ messages, savedToken }: RingCore, tokenAru: number): void {
  const forwardedAru = savedToken.view.getUint32(OrfToken.aruAt, true);
  messages.safeSeq = sequenceLessThan(tokenAru, forwardedAru) ? tokenAru : forwardedAru;
}
