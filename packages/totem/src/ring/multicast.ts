import type { ByteSpan } from "@corosync/codec";
import { Encapsulated, Mcast, writeMcastHeader } from "../wire/mcast.ts";
import { LEAST_BYTES } from "./congestion-window.ts";
import type { PacketBatch, RepairTarget } from "./environment.ts";
import type { PacketStore } from "./packet-store.ts";
import { encapsulateNext } from "./recovery.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter } from "./sequence.ts";

/** Gives mcasts their sequence numbers, which define the total order, and sends them (spec totem 10.4). */

/**
 * Packs, numbers and sends at most `maxPackets` new packets, and returns how many it sent.
 * @param highestSeq the token's seq, which is the last sequence number in use
 */
export function multicastNew(
  core: RingCore,
  store: PacketStore,
  highestSeq: number,
  maxPackets: number,
): number {
  const roomBytes = core.congestion.roomBytes;
  if (roomBytes < LEAST_BYTES) return 0;
  // A message of a synchronization should not be split, because the rest of it may be left in its queue.
  const limitBytes = core.waitingTransAck ? core.netMtuBytes : Math.min(roomBytes, core.netMtuBytes);
  const roomPackets = Math.max(1, Math.floor(roomBytes / limitBytes));
  const allowed = Math.min(maxPackets, roomPackets);
  if (allowed === 0) return 0;
  const hasSlots = store.ensure(sequenceAfter(highestSeq, allowed));
  if (!hasSlots) return 0;
  const { upper, messages, nodeId, ringId } = core;
  const { slab, view } = store;
  const batch = beginBatch(core, slab, null);
  upper.beginVisit(allowed);
  let count = 0;
  for (; count < allowed; count++) {
    // A grown window is sent in several batches, so that the receivers work on one while the next is encrypted.
    if (batch.full) multicastBatch(core);
    const seq = sequenceAfter(highestSeq, count + 1);
    const at = store.slotOffset(seq);
    const payloadBytes = upper.nextPacket(slab, view, at + Mcast.payloadAt, limitBytes);
    if (payloadBytes === 0) break;
    core.congestion.sent(payloadBytes, core.nowMs);
    writeMcastHeader(view, at, Encapsulated.normal, nodeId, seq, messages.thisSeqno, ringId);
    messages.countMcast();
    store.occupy(seq, Mcast.payloadAt + payloadBytes);
    batch.add(at, Mcast.payloadAt + payloadBytes);
  }
  if (count === 0) return 0;
  if (batch.count > 0) multicastBatch(core);
  core.counters.mcast_tx += count;
  messages.unsafeSeq = sequenceAfter(highestSeq, count);
  return count;
}

/** Sends at most `allowed` old-ring packets encapsulated, and returns how many it sent (spec totem 8.1, 8.3). */
export function multicastRecovered(core: RingCore, highestSeq: number, allowed: number): number {
  let count = 0;
  while (count < allowed && core.congestion.roomBytes > 0) {
    const packet = encapsulateNext(core, sequenceAfter(highestSeq, count + 1));
    if (packet === null) break;
    multicastStored(core, packet);
    count++;
  }
  return count;
}

/**
 * Sends one packet of a store as it is.
 * @param repairTarget as in `PacketBatch`
 */
export function multicastStored(
  core: RingCore,
  packet: ByteSpan,
  repairTarget: RepairTarget | null = null,
): void {
  const batch = beginBatch(core, packet.bytes, repairTarget);
  batch.add(packet.offset, packet.length);
  multicastBatch(core);
  core.congestion.sent(packet.length, core.nowMs);
}

/** Empties the ring's one batch, for packets that lie in `bytes`. */
function beginBatch({ batch }: RingCore, bytes: Uint8Array, repairTarget: RepairTarget | null): PacketBatch {
  batch.bytes = bytes;
  batch.count = 0;
  batch.repairTarget = repairTarget;
  return batch;
}

/**
 * Sends the batch to all other members, and empties it. Its packets also count as received, because in C every packet, even a
 * retransmission, loops back to its sender (spec totem 18). Here the ring already has its own copies.
 */
function multicastBatch({ batch, congestion, counters, environment }: RingCore): void {
  counters.mcast_rx += batch.count;
  batch.maySegment = congestion.growth.maySegment;
  environment.multicast(batch);
  batch.count = 0;
}
