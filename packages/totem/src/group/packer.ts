import { MessageFifo } from "./message-fifo.ts";

/** Header of a totempg packet before its lengths (spec totem 14.1). */
export const TotempgHeader = {
  versionAt: 0,
  typeAt: 2,
  fragmentedAt: 4,
  continuationAt: 5,
  countAt: 6,
  lengthsAt: 8,
} as const;

/** The size of each entry in a packet's list of lengths. */
export const LENGTH_BYTES = 2;

/** The longest message that can be multicast: MESSAGE_SIZE_MAX in C. */
export const MESSAGE_BYTES_MAX = 1_048_576;

const TOTEMPG_VERSION = 0;
const TOTEMPG_TYPE = 0;

/** The fragment number that says that no message continues. */
export const NO_FRAGMENT = 0;
const FIRST_FRAGMENT = 1;
const FRAGMENT_MAX = 255;

/** Returns the next fragment number. The numbers skip `NO_FRAGMENT` when they wrap. */
function fragmentAfter(fragment: number): number {
  return (fragment % FRAGMENT_MAX) + FIRST_FRAGMENT;
}

/** Decides whether a message may begin in this packet, given its length and the room that is left. */
type MayBegin = (messageBytes: number, roomBytes: number) => boolean;
const always: MayBegin = () => true;

/**
 * Packs the messages of a FIFO into packets (spec totem section 14). Each packet is filled to the last byte,
 * and a message that does not fit continues in the next one. There are two packers, one for the normal queue
 * and one for the synchronization; receivers keep their messages separate.
 */
export class Packer {
  readonly fifo = new MessageFifo();
  /** Number of the fragment that the next packet continues. */
  #continuation = NO_FRAGMENT;
  /** The last fragment sent of a message that starts over, until the receivers have been told to drop it. */
  #abandoned = NO_FRAGMENT;

  /** Whether the first message of the FIFO is partly sent. */
  get midMessage(): boolean {
    return this.#continuation !== NO_FRAGMENT;
  }

  /** The index in the FIFO of the first message of which nothing has been sent. */
  get firstUnsentIndex(): number {
    return this.midMessage ? 1 : 0;
  }

  /**
   * Sends the partly sent message again from its beginning, after a packet that makes the receivers drop its fragments.
   * A new member has none of them, and would miss a message that the others deliver (spec totem 14.5).
   */
  abandonFragments(): void {
    if (!this.midMessage) return;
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
   * @param canBegin whether a message that does not fit this packet may be begun in it
   * @returns its length; 0 when there is nothing to send
   */
  nextPacket(
    target: Uint8Array,
    view: DataView,
    offset: number,
    limitBytes: number,
    canBegin: MayBegin = always,
  ): number {
    if (this.#abandoned !== NO_FRAGMENT) return this.#writeAbandonment(view, offset);
    const { fifo } = this;
    const budget = limitBytes - TotempgHeader.lengthsAt;
    let count = 0;
    let used = 0;
    let dataBytes = 0;
    let fragmented = NO_FRAGMENT;
    while (count < fifo.count && fragmented === NO_FRAGMENT) {
      const length = fifo.lengthOf(count);
      const room = budget - used - LENGTH_BYTES;
      if (room <= 0) break;
      if (length > room) {
        // A message that must stay whole waits for the next packet. It is split only if no packet can hold it.
        const fitsEmptyPacket = length <= budget - LENGTH_BYTES;
        if (count > 0 && fifo.isWhole(count) && fitsEmptyPacket) break;
        const isBegun = count === 0 && this.midMessage;
        if (!isBegun && !canBegin(length, room)) break;
      }
      const piece = Math.min(length, room);
      view.setUint16(offset + TotempgHeader.lengthsAt + LENGTH_BYTES * count, piece, true);
      if (piece < length) fragmented = fragmentAfter(this.#continuation);
      count++;
      used += LENGTH_BYTES + piece;
      dataBytes += piece;
    }
    if (count === 0) return 0;
    const headerBytes = writeHeader(view, offset, fragmented, this.#continuation, count);
    fifo.take(target, offset + headerBytes, dataBytes);
    this.#continuation = fragmented;
    return headerBytes + dataBytes;
  }

  /** Ends the message with an empty piece whose number no receiver expects, so that all of them drop it, as C does. */
  #writeAbandonment(view: DataView, offset: number): number {
    const unexpected = fragmentAfter(this.#abandoned);
    this.#abandoned = NO_FRAGMENT;
    view.setUint16(offset + TotempgHeader.lengthsAt, 0, true);
    return writeHeader(view, offset, NO_FRAGMENT, unexpected, 1);
  }
}

/** Returns the length of the header with its `count` lengths, which the caller writes. */
function writeHeader(
  view: DataView,
  offset: number,
  fragmented: number,
  continuation: number,
  count: number,
): number {
  view.setInt16(offset + TotempgHeader.versionAt, TOTEMPG_VERSION, true);
  view.setInt16(offset + TotempgHeader.typeAt, TOTEMPG_TYPE, true);
  view.setUint8(offset + TotempgHeader.fragmentedAt, fragmented);
  view.setUint8(offset + TotempgHeader.continuationAt, continuation);
  view.setUint16(offset + TotempgHeader.countAt, count, true);
  return TotempgHeader.lengthsAt + LENGTH_BYTES * count;
}
