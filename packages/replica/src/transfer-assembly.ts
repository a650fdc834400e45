import { decodeHead, type Message, type TransferHead, textOf } from "./messages.ts";
import { readPiece } from "./pieces.ts";

/** The piece between state and entries. */
export const END_OF_STATE = "";
/** Marks a piece whose text goes on in the next one. No other piece begins like this. */
const UNFINISHED = "+";
const PIECE_CHARACTERS_MAX = 256 * 1024;
/** Messages that arrive during a transfer are held up to this many bytes, plus the bytes transferred so far. */
const HELD_BYTES = 64 * 1024 * 1024;

/** Collects the pieces of an incoming transfer: a head, a snapshot if one is needed, and log entries. */
export class Transfer {
  /** The member that sends the transfer, or null until the first piece arrives. */
  donor: string | null = null;
  /** The number of the next expected piece. */
  part = 0;
  #unfinished = "";
  #head: TransferHead | null = null;
  /** The pieces of the snapshot. Those with items are read on arrival, to avoid a long pause at the end. */
  readonly state: (string | unknown[])[] = [];
  /** Whether the snapshot is complete, so that further pieces are entries. */
  #hasState = false;
  readonly entries: string[] = [];
  /**
   * The messages that the group delivered after the request for this transfer. It is null until the request is
   * delivered, and again after an overflow or the start of a new round.
   */
  held: { readonly from: string; readonly message: Message }[] | null = null;
  #roomBytes = HELD_BYTES;

  /** @param movedMs the time of the latest progress: first the request, then each piece */
  constructor(
    readonly number: number,
    public movedMs: number,
  ) {}

  /** Holds a message until the transfer is complete. */
  hold(from: string, message: Message, length: number): void {
    if (this.held === null) return;
    this.#roomBytes -= length;
    if (this.#roomBytes < 0) this.held = null;
    else this.held.push({ from, message });
  }

  /**
   * @returns the head once the transfer is complete, and null until then
   * @throws the errors of `readPiece`
   */
  take(from: string, part: number, body: Uint8Array, nowMs: number): TransferHead | null {
    // If two members answer, the first one wins. Once a partition has lost a piece, all later pieces are ignored.
    if (part !== this.part || (part > 0 && from !== this.donor)) return null;
    this.donor = from;
    this.part++;
    this.#roomBytes += body.length;
    this.movedMs = nowMs;
    if (body[0] === UNFINISHED.charCodeAt(0)) {
      this.#unfinished += textOf(body).slice(1);
      return null;
    }
    const whole = this.#unfinished === "" ? body : Buffer.from(this.#unfinished + textOf(body));
    this.#unfinished = "";
    if (part === 0) this.#head = decodeHead(textOf(whole));
    else if (this.#hasState) this.entries.push(textOf(whole));
    else if (whole.length === END_OF_STATE.length) this.#hasState = true;
    else this.state.push(this.state.length === 0 ? textOf(whole) : readPiece(whole));
    return this.#hasState && this.entries.length === this.#head?.entries ? this.#head : null;
  }
}

/** Cuts a long text into pieces, so that a receiver on a slow link sees that its transfer is moving. */
export function* shortPieces(text: string): Generator<string, void, undefined> {
  if (text.length <= PIECE_CHARACTERS_MAX) return yield text;
  for (let at = 0, end = 0; at < text.length; at = end) {
    end = at + PIECE_CHARACTERS_MAX;
    // UTF-8 cannot carry half of a surrogate pair.
    if (text.codePointAt(end - 1)! > 0xffff) end++;
    yield UNFINISHED + text.slice(at, end);
  }
  yield "";
}
