import { decodeHead, type Message, type TransferHead, textOf } from "./messages.ts";

/** The piece between state and entries. */
export const END_OF_STATE = "";
/** Marks a piece whose text goes on in the next one. No JSON begins like this. */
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
  /** The pieces of the snapshot. They are parsed on arrival, to avoid a long pause at the end. */
  readonly state: object[] = [];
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
   * @throws SyntaxError if a piece of the state is not valid JSON
   */
  take(from: string, part: number, body: Uint8Array, nowMs: number): TransferHead | null {
    // If two members answer, the first one wins. Once a partition has lost a piece, all later pieces are ignored.
    if (part !== this.part || (part > 0 && from !== this.donor)) return null;
    this.donor = from;
    this.part++;
    this.#roomBytes += body.length;
    this.movedMs = nowMs;
    const piece = textOf(body);
    if (piece.startsWith(UNFINISHED)) {
      this.#unfinished += piece.slice(1);
      return null;
    }
    const text = this.#unfinished + piece;
    this.#unfinished = "";
    if (part === 0) this.#head = decodeHead(text);
    else if (this.#hasState) this.entries.push(text);
    else if (text === END_OF_STATE) this.#hasState = true;
    else this.state.push(JSON.parse(text));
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
