import { Encapsulated, Mcast, writeMcastHeader } from "../wire/mcast.ts";
import { LEAST_BYTES } from "./congestion-window.ts";
import type { PacketStore } from "./packet-store.ts";
import { encapsulateNext } from "./recovery.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter } from "./sequence.ts";

/** Gives mcasts their sequence numbers, which define the total order, and sends them (spec totem 10.4). */

/** Packs, numbers and sends new packets (spec totem 10.4). */
export function multicastNew(core: RingCore, store: PacketStore, tokenSeq: number, room: number): number {
  const window = core.congestion.roomBytes;
  if (window < LEAST_BYTES) return 0;
  // A message of a synchronization should not be split, because the rest of it may be left in its queue.
  const limitBytes = core.waitingTransAck ? core.netMtuBytes : Math.min(window, core.netMtuBytes);
  const windowPackets = Math.max(1, Math.floor(window / limitBytes));
  const allowed = Math.min(room, windowPackets);
  if (allowed === 0) return 0;
  const hasSlots = store.ensure(sequenceAfter(tokenSeq, allowed));
  if (!hasSlots) return 0;
  const { batch, upper, messages, nodeId, ringId } = core;
  const { slab, view } = store;
  batch.bytes = slab;
  batch.count = 0;
  upper.beginVisit(allowed);
  while (batch.count < allowed) {
    const seq = sequenceAfter(tokenSeq, batch.count + 1);
    const at = store.slotOffset(seq);
    const payloadBytes = upper.nextPacket(slab, view, at + Mcast.payloadAt, limitBytes);
    if (payloadBytes === 0) break;
    core.congestion.sent(payloadBytes, core.nowMs);
    writeMcastHeader(view, at, Encapsulated.normal, nodeId, seq, messages.thisSeqno, ringId);
    messages.countMcast();
    store.occupy(seq, Mcast.payloadAt + payloadBytes);
    batch.add(at, Mcast.payloadAt + payloadBytes);
  }
  const count = batch.count;
  if (count > 0) multicastBatch(core);
  core.counters.mcast_tx += count;
  if (count > 0) messages.unsafeSeq = sequenceAfter(tokenSeq, count);
  return count;
}

/** Sends old-ring packets encapsulated (spec totem 8.1, 8.3). */
export function multicastRecovered(core: RingCore, tokenSeq: number, allowed: number): number {
  const { batch, messages } = core;
  const { recovery } = messages;
  let count = 0;
  while (count < allowed && core.congestion.roomBytes > 0) {
    const seq = sequenceAfter(tokenSeq, count + 1);
    const isStored = encapsulateNext(core, seq);
    if (!isStored || !recovery.locate(seq)) break;
    messages.countMcast();
    batch.bytes = recovery.packet.bytes;
    batch.count = 0;
    batch.add(recovery.packet.offset, recovery.packet.length);
    multicastBatch(core);
    core.congestion.sent(recovery.packet.length, core.nowMs);
    count++;
  }
  return count;
}

/**
 * Sends the batch to all other members. Its packets also count as received, because in C every packet, even a
 * retransmission, loops back to its sender (spec totem 18). Here the ring already has its own copies.
 */
export function multicastBatch({ batch, counters, environment }: RingCore): void {
  counters.mcast_rx += batch.count;
  environment.multicast(batch);
}
