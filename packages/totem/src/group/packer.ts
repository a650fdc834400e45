import { MessageFifo } from "./message-fifo.ts";
import {
  fragmentAfter,
  LENGTH_BYTES,
  NO_FRAGMENT,
  TotempgHeader,
  writeTotempgHeader,
} from "./totempg-packet.ts";

/** Decides whether a message may begin in this packet, given its length and the room that is left. */
type MayBegin = (messageBytes: number, roomBytes: number) => boolean;
const always: MayBegin = () => true;

/**
 * Packs the messages of a FIFO into packets (spec totem section 14). Each packet is filled to the last byte,
 * and a message that does not fit continues in the next one. There are two packers, one for the normal queue
 * and one for the synchronization; receivers keep their messages separate.
 */
export class Packer {
  /**
   * Messages may be added, or moved from `firstUnsentIndex` on. Only the packer takes bytes, as it numbers the
   * fragments.
   */
  readonly fifo = new MessageFifo();
  /** Number of the fragment that the next packet continues. */
  #continuation = NO_FRAGMENT;
  /** The last fragment sent of a message that starts over, until the receivers have been told to drop it. */
  #abandoned = NO_FRAGMENT;

  /** Whether the first message of the FIFO is partly sent. */
  get #isMidMessage(): boolean {
    return this.#continuation !== NO_FRAGMENT;
  }

  /** The index in the FIFO of the first message of which nothing has been sent. */
  get firstUnsentIndex(): number {
    return this.#isMidMessage ? 1 : 0;
  }

  /**
   * Sends the partly sent message again from its beginning, after a packet that makes the receivers drop its fragments.
   * A new member has none of them, and would miss a message that the others deliver (spec totem 14.5).
   */
  abandonFragments(): void {
    if (!this.#isMidMessage) return;
    this.#abandoned = this.#continuation;
    this.beginAgain();
  }

  /** Sends the partly sent message again from its beginning. The receivers must have dropped its fragments. */
  beginAgain(): void {
    this.fifo.restoreFirst();
    this.#continuation = NO_FRAGMENT;
  }

  /**
   * Writes the next packet at `offset`. A message that must stay whole does not begin in a packet that has
   * too little room for it.
   * @param limitBytes longest packet
   * @param mayBegin whether a message that does not fit this packet may be begun in it
   * @returns its length; 0 when there is nothing to send
   */
  nextPacket(
    target: Uint8Array,
    view: DataView,
    offset: number,
    limitBytes: number,
    mayBegin: MayBegin = always,
  ): number {
    if (this.#abandoned !== NO_FRAGMENT) return this.#writeAbandonment(view, offset);
    const { fifo } = this;
    const budgetBytes = limitBytes - TotempgHeader.lengthsAt;
    let count = 0;
    let usedBytes = 0;
    let dataBytes = 0;
    let fragmented = NO_FRAGMENT;
    while (count < fifo.count && fragmented === NO_FRAGMENT) {
      const length = fifo.lengthOf(count);
      const room = budgetBytes - usedBytes - LENGTH_BYTES;
      if (room <= 0) break;
      if (length > room) {
        // A message that must stay whole waits for the next packet. It is split only if no packet can hold it.
        const fitsEmptyPacket = length <= budgetBytes - LENGTH_BYTES;
        if (count > 0 && fifo.isWhole(count) && fitsEmptyPacket) break;
        const isBegun = count === 0 && this.#isMidMessage;
        if (!isBegun && !mayBegin(length, room)) break;
      }
      const piece = Math.min(length, room);
      view.setUint16(offset + TotempgHeader.lengthsAt + LENGTH_BYTES * count, piece, true);
      if (piece < length) fragmented = fragmentAfter(this.#continuation);
      count++;
      usedBytes += LENGTH_BYTES + piece;
      dataBytes += piece;
    }
    if (count === 0) return 0;
    const headerBytes = writeTotempgHeader(view, offset, fragmented, this.#continuation, count);
    fifo.take(target, offset + headerBytes, dataBytes);
    this.#continuation = fragmented;
    return headerBytes + dataBytes;
  }

  /** Ends the message with an empty piece whose number no receiver expects, so that all of them drop it, as C does. */
  #writeAbandonment(view: DataView, offset: number): number {
    const unexpected = fragmentAfter(this.#abandoned);
    this.#abandoned = NO_FRAGMENT;
    view.setUint16(offset + TotempgHeader.lengthsAt, 0, true);
    return writeTotempgHeader(view, offset, NO_FRAGMENT, unexpected, 1);
  }
}
