import {
  ENCAPSULATED_AT,
  HEADER_BYTES,
  PacketType,
  TARGET_NODE_ID_AT,
  TYPE_AT,
} from "../../src/wire/header.ts";
import { Mcast } from "../../src/wire/mcast.ts";
import { readToken } from "../protocol/scripted-packets.ts";
import { PACKET_NAMES } from "../wire-layout.ts";

/** The packets that a capture omits: idle tokens, or mcasts, which then count as received. */
export type LeftOut = "idle tokens" | "mcasts" | undefined;

/** Returns a filter that passes those of our packets that the capture would have shown. Use it for one list only. */
export function shownBy(captured: readonly Uint8Array[], leftOut: LeftOut): (sent: Uint8Array) => boolean {
  if (leftOut === undefined) return () => true;
  if (leftOut === "mcasts") return (bytes) => bytes[TYPE_AT] !== PacketType.mcast;
  const tokens = captured.filter((bytes) => bytes[TYPE_AT] === PacketType.orfToken);
  const tokenSeqs = new Set(tokens.map((bytes) => readToken(bytes).tokenSeq));
  return (bytes) => {
    if (bytes[TYPE_AT] !== PacketType.orfToken) return bytes[TYPE_AT] !== PacketType.mergeDetect;
    // Each token matches once, because the capture also omits duplicates.
    const { tokenSeq } = readToken(bytes);
    const isShown = tokenSeqs.has(tokenSeq);
    tokenSeqs.delete(tokenSeq);
    return isShown;
  };
}

/**
 * Converts packets to text, omitting details that the protocol leaves open: bytes that C does not initialise
 * (spec totem 2.1), the start of this_seqno, and repeats of an unchanged join, which captures leave out.
 */
export function comparable(packets: readonly Uint8Array[], node: number): string[] {
  let firstSeqno: number | undefined;
  const texts: string[] = [];
  for (const packet of packets) {
    const bytes = packet.slice();
    const view = new DataView(bytes.buffer);
    if (bytes[TYPE_AT] !== PacketType.mcast) bytes[ENCAPSULATED_AT] = 0;
    bytes.fill(0, TARGET_NODE_ID_AT, HEADER_BYTES);
    if (bytes[TYPE_AT] === PacketType.mcast && view.getUint32(Mcast.systemFromAt, true) === node) {
      const seqno = view.getInt32(Mcast.thisSeqnoAt, true);
      firstSeqno ??= seqno;
      view.setInt32(Mcast.thisSeqnoAt, seqno - firstSeqno, true);
    }
    const typeName = PACKET_NAMES[bytes[TYPE_AT]!];
    const text = `${typeName} ${Buffer.from(bytes).toString("hex")}`;
    const isRepeatedJoin = bytes[TYPE_AT] === PacketType.join && text === texts.at(-1);
    if (!isRepeatedJoin) texts.push(text);
  }
  return texts;
}
