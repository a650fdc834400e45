import { decodeHead, type Message, type TransferHead, textOf } from "./messages.ts";

/** The piece between state and entries. */
export const END_OF_STATE = "";
/** Messages that arrive during a transfer are held up to this many bytes, plus as many as it has brought. */
const HELD_BYTES = 64 * 1024 * 1024;

/** What a member lacks, as it comes from another one in pieces: a head, the state if it is needed, and entries. */
export class Transfer {
  /** The member that sends it, known from the first piece on. */
  donor: string | null = null;
  /** The piece that comes next. */
  part = 0;
  #head: TransferHead | null = null;
  /** Parsed as it comes, so that a large state is not a long pause at the end. */
  readonly state: object[] = [];
  /** All of the state has come; entries follow. */
  #hasState = false;
  readonly entries: string[] = [];
  /**
   * Messages behind the place at which it was asked for; null before that place, and when they are of no use any
   * more.
   */
  held: { readonly from: string; readonly message: Message }[] | null = null;
  #roomBytes = HELD_BYTES;

  /** @param movedMs when it was asked for, and later when the last piece came */
  constructor(
    readonly number: number,
    public movedMs: number,
  ) {}

  /** Keeps a message for the time when all before it is here. */
  hold(from: string, message: Message, length: number): void {
    if (this.held === null) return;
    this.#roomBytes -= length;
    if (this.#roomBytes < 0) this.held = null;
    else this.held.push({ from, message });
  }

  /**
   * @returns the head, when all is here
   * @throws SyntaxError for a piece of the state that is no JSON
   */
  take(from: string, part: number, body: Uint8Array, nowMs: number): TransferHead | null {
    // If two members answered, the first one counts. Where pieces were lost, because the ring parted, no more come.
    if (part !== this.part || (part > 0 && from !== this.donor)) return null;
    this.donor = from;
    this.part++;
    this.#roomBytes += body.length;
    this.movedMs = nowMs;
    const text = textOf(body);
    if (part === 0) this.#head = decodeHead(text);
    else if (this.#hasState) this.entries.push(text);
    else if (text === END_OF_STATE) this.#hasState = true;
    else this.state.push(JSON.parse(text));
    return this.#hasState && this.entries.length === this.#head?.entries ? this.#head : null;
  }
}
