import type { ByteSpan } from "@corosync/codec";
import { LENGTH_BYTES, MESSAGE_BYTES_MAX, NO_FRAGMENT, TotempgHeader } from "./totempg-packet.ts";

/** Longest message that is assembled: the largest application message, its headers and group names. */
const ASSEMBLY_BYTES_MAX = MESSAGE_BYTES_MAX + 65_536;
/** The size of a sender's buffer at its first fragment. It doubles as needed. */
const FIRST_BYTES = 16 * 1024;

const ABANDONED = { counter: "assembly_abandoned", level: "info" } as const;
const LOST = { counter: "assembly_dropped", level: "warning" } as const;

/** Why data is discarded, and how that is counted and logged (spec totem 14.5). */
export const DISCARDS = {
  senderLeft: {
    ...ABANDONED,
    text: "the sender left the ring before it had sent all fragments of a message",
  },
  restarted: { ...ABANDONED, text: "the sender is sending a partly sent message again from its beginning" },
  mismatch: {
    ...LOST,
    text: "an earlier fragment is missing, so this node has lost the messages in one packet",
  },
  tooLong: { ...LOST, text: `the message is longer than the limit of ${ASSEMBLY_BYTES_MAX} bytes` },
} as const;

/** The reason why received data was discarded instead of being reassembled into a message; a key of `DISCARDS`. */
export type Discard = keyof typeof DISCARDS;

/**
 * Puts the messages of one sender together again (spec totem 14.5). If this node has missed the beginning of
 * a message, it ignores the sender up to the next packet that ends with a whole message. C nodes do the same,
 * and all nodes must leave out the same messages.
 */
export class Assembly {
  #bytes = new Uint8Array(0);
  #view = new DataView(this.#bytes.buffer);
  #keptBytes = 0;
  /** The fragment that the next packet must continue. */
  #lastFragment = NO_FRAGMENT;
  /** Whether packets are ignored until one ends with a whole message. */
  #isSkipping = false;

  /** Bytes of the message that is not complete yet. */
  get unfinishedBytes(): number {
    return this.#keptBytes;
  }

  /**
   * Handles a packet that `totempgFault` has accepted; calls `deliver` for each message that is complete.
   * @param message is pointed at each such message before the call, so that none needs an object of its own
   * @returns why data was discarded, or null if none was
   */
  receive(packet: ByteSpan, message: ByteSpan, deliver: () => void): Discard | null {
    const { view, offset } = packet;
    const fragmented = view.getUint8(offset + TotempgHeader.fragmentedAt);
    const continuation = view.getUint8(offset + TotempgHeader.continuationAt);
    if (!this.#isSkipping && continuation === this.#lastFragment) {
      this.#lastFragment = fragmented;
      return this.#takePieces(packet, fragmented, message, deliver);
    }
    if (fragmented !== NO_FRAGMENT) {
      // Unlike C, which may resume in the middle of a message here, this waits for its end (spec totem Q13).
      this.#isSkipping = true;
      return "mismatch";
    }
    const hadFragments = this.#keptBytes > 0;
    this.#reset();
    // A sender that starts its message over first sends a packet with one empty piece.
    const isAbandonment = packet.length === TotempgHeader.lengthsAt + LENGTH_BYTES;
    if (!isAbandonment) return "mismatch";
    return hadFragments ? "restarted" : null;
  }

  /** Delivers the messages that end in this packet, and keeps the fragment of one that does not. */
  #takePieces(
    packet: ByteSpan,
    fragmented: number,
    message: ByteSpan,
    deliver: () => void,
  ): "tooLong" | null {
    const { bytes, view, offset } = packet;
    const count = view.getUint16(offset + TotempgHeader.countAt, true);
    let at = offset + TotempgHeader.lengthsAt + LENGTH_BYTES * count;
    for (let i = 0; i < count; i++) {
      const length = view.getUint16(offset + TotempgHeader.lengthsAt + LENGTH_BYTES * i, true);
      const endsMessage = i < count - 1 || fragmented === NO_FRAGMENT;
      if (endsMessage && this.#keptBytes === 0) {
        message.pointAt(bytes, view, at, length);
        deliver();
      } else {
        const isKept = this.#keep(bytes, at, length);
        if (!isKept) return "tooLong";
        if (endsMessage) {
          message.pointAt(this.#bytes, this.#view, 0, this.#keptBytes);
          this.#keptBytes = 0;
          deliver();
        }
      }
      at += length;
    }
    return null;
  }

  /** Appends a piece. Discards the message and returns false when it exceeds the maximum length. */
  #keep(source: Uint8Array, offset: number, length: number): boolean {
    const needed = this.#keptBytes + length;
    if (needed > ASSEMBLY_BYTES_MAX) {
      this.#keptBytes = 0;
      this.#isSkipping = true;
      return false;
    }
    if (needed > this.#bytes.length) {
      let size = Math.max(FIRST_BYTES, this.#bytes.length);
      while (size < needed) size *= 2;
      const bytes = new Uint8Array(Math.min(size, ASSEMBLY_BYTES_MAX));
      bytes.set(this.#bytes.subarray(0, this.#keptBytes));
      this.#bytes = bytes;
      this.#view = new DataView(bytes.buffer);
    }
    this.#bytes.set(source.subarray(offset, offset + length), this.#keptBytes);
    this.#keptBytes = needed;
    return true;
  }

  #reset(): void {
    this.#keptBytes = 0;
    this.#lastFragment = NO_FRAGMENT;
    this.#isSkipping = false;
  }
}
