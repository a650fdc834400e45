import type { RingCore } from "./ring-core.ts";

/**
 * Adapts packets to a path that loses some (spec totem 10.8). Over knet a packet of 64 KiB is 47 datagrams, and is lost
 * if any of them is. With 10 % loss, it takes over a hundred attempts to arrive.
 */

/** The rotations for which the token's aru must not advance to indicate a loss. A packet that is merely late takes one. */
export const LOSS_ROTATIONS = 2;
/** A totempg packet of this length fits one datagram on the usual paths, with any cipher. */
const ONE_DATAGRAM_BYTES = 1200;
/** The visits without loss, each with a full packet, after which packets may be twice as long. */
const GROWTH_VISITS = 16;
/** The failed retransmissions after which each fragment is sent once more, and the most copies of a fragment. */
const ATTEMPTS_PER_COPY = 2;
const COPIES_MAX = 3;

/** Handles a rotation in which `nodeId` still lacks a packet. */
export function noteLoss(core: RingCore, nodeId: number): void {
  const { flow } = core;
  if (!core.behaviour.shortenPackets) return;
  if (nodeId !== core.nodeId) core.environment.checkLinks?.(nodeId);
  flow.losslessVisits = 0;
  const halfBytes = flow.packetLimitBytes >> 1;
  // The packets of udp and udpu are single datagrams already.
  if (core.netMtuBytes > 2 * ONE_DATAGRAM_BYTES)
    flow.packetLimitBytes = Math.max(ONE_DATAGRAM_BYTES, halfBytes);
}

/** Handles a visit that has filled a packet. A limit that is not reached says nothing about longer packets. */
export function noteFullPacket(core: RingCore): void {
  const { flow } = core;
  if (flow.packetLimitBytes === core.netMtuBytes || ++flow.losslessVisits < GROWTH_VISITS) return;
  flow.losslessVisits = 0;
  flow.packetLimitBytes = Math.min(2 * flow.packetLimitBytes, core.netMtuBytes);
}

/** How often to send each fragment of a retransmission. A packet keeps its length once it has a sequence number. */
export function fragmentCopies({ rotation, config, behaviour }: RingCore): number {
  const attempts = behaviour.shortenPackets ? Math.max(0, rotation.aruCount - config.missCountConst) : 0;
  return Math.min(1 + Math.floor(attempts / ATTEMPTS_PER_COPY), COPIES_MAX);
}
