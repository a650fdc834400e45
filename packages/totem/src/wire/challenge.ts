import type { ByteSpan } from "@corosync/codec";
import { withStamp } from "@corosync/codec/internal";
import { NONCE_BYTES, RECEIPT_BYTES } from "@corosync/crypto/internal";
import { datagramIn, encodeOutOfBand } from "./out-of-band.ts";

/** The first byte of each kind of datagram. A nonce follows it, and in a challenge then a receipt. */
const CHALLENGE_CODE = 16;
const ANSWER_CODE = 17;
const NONCE_AT = 1;
const RECEIPT_AT = NONCE_AT + NONCE_BYTES;
const ANSWER_BYTES = NONCE_AT + NONCE_BYTES;
const CHALLENGE_BYTES = RECEIPT_AT + RECEIPT_BYTES;

/** The receipt for a node that has not proven its process yet. */
export const NO_RECEIPT: Uint8Array = new Uint8Array(RECEIPT_BYTES);

/** Asks a node to prove that its packets are no replays. */
export interface Challenge {
  readonly kind: "challenge";
  readonly nonce: Uint8Array;
  /** The result of `ReplayGuard.receipt`, or `NO_RECEIPT`. */
  readonly receipt: Uint8Array;
}

/** Gives that proof, by repeating the nonce of the challenge. */
export interface Answer {
  readonly kind: "answer";
  readonly nonce: Uint8Array;
}

/** An out-of-band datagram of replay protection on udpu and udp (spec replay 5). The transport handles it itself. */
export type ReplayControl = Challenge | Answer;

export function encodeReplayControl(sender: number, control: ReplayControl): Uint8Array {
  const datagram =
    control.kind === "challenge"
      ? Uint8Array.of(CHALLENGE_CODE, ...control.nonce, ...control.receipt)
      : Uint8Array.of(ANSWER_CODE, ...control.nonce);
  return encodeOutOfBand(sender, withStamp(datagram));
}

/** Returns null for any other packet, and for a truncated one. The nonce and the receipt are views of the packet. */
export function decodeReplayControl(packet: ByteSpan): ReplayControl | null {
  const datagram = datagramIn(packet);
  if (datagram === null || datagram.length < ANSWER_BYTES) return null;
  const nonce = datagram.subarray(NONCE_AT, NONCE_AT + NONCE_BYTES);
  if (datagram[0] === ANSWER_CODE) return { kind: "answer", nonce };
  if (datagram[0] !== CHALLENGE_CODE || datagram.length < CHALLENGE_BYTES) return null;
  return { kind: "challenge", nonce, receipt: datagram.subarray(RECEIPT_AT, CHALLENGE_BYTES) };
}
