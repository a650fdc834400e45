import type { OrderedMessage } from "./incarnation.ts";

/** The trailer of each message on the ring: node, incarnation, number and hash, 4 bytes each. */
export const TRAILER_BYTES = 16;

export interface Trailer {
  readonly nodeId: number;
  readonly incarnation: number;
  readonly number: number;
  readonly hash: number;
}

export function writeTrailer(
  view: DataView,
  at: number,
  { nodeId, incarnation, number, hash }: Trailer,
): void {
  view.setUint32(at, nodeId, true);
  view.setUint32(at + 4, incarnation, true);
  view.setUint32(at + 8, number, true);
  view.setUint32(at + 12, hash, true);
}

export function readTrailer(view: DataView, at: number): Trailer {
  return {
    nodeId: view.getUint32(at, true),
    incarnation: view.getUint32(at + 4, true),
    number: view.getUint32(at + 8, true),
    hash: view.getUint32(at + 12, true),
  };
}

export function describeMessage(message: OrderedMessage): string {
  const { sender, number, ring, seq, client } = message;
  return `message ${number} of node ${sender.name}${client === null ? "" : ` (${client})`}, packet ${seq} of ring ${ring.name}`;
}
