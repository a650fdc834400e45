import { invariantViolated } from "@corosync/support";
import { Reassembly } from "./reassembly.ts";

/** The number of messages remembered for each sender. */
const WINDOW = 4096;

/**
 * Recognizes messages that were received before (spec knet 6). Each message has a number of 16 bits, which is
 * the same in all its fragments and on all links. The rules are those of libknet 1.25, so that both
 * accept the same numbers: a late message passes if it is less than 4096 behind the newest one, and after a
 * larger jump everything is forgotten.
 */
export class ReceiveWindow {
  /** 1 for each message that was passed on, at its number modulo 4096. */
  readonly #passed = new Uint8Array(WINDOW);
  /** 1 for each message whose reassembly has begun. */
  readonly #begun = new Uint8Array(WINDOW);
  readonly #reassembly = new Reassembly();
  #newest = 0;

  /** The newest sequence number, or 0 before the first message. */
  get newest(): number {
    return this.#newest;
  }

  /** Whether a number lies before the newest one, in the half of the numbers that precedes it. */
  isBehind(sequence: number): boolean {
    const behind = (this.#newest - sequence) & 0xffff;
    return this.#newest !== 0 && behind > 0 && behind < 0x8000;
  }

  /**
   * Whether to pass on a message that came in one piece. The second call for the same number returns false.
   */
  takeMessage(sequence: number): boolean {
    this.#advanceTo(sequence);
    if (this.#passed[sequence % WINDOW] !== 0) return false;
    this.#pass(sequence);
    return true;
  }

  /**
   * Takes one of several fragments. Returns the whole message if this was the last missing piece, else null.
   * The message is valid until the next call.
   * @param fragment counted from 1
   */
  takeFragment(
    sequence: number,
    fragments: number,
    fragment: number,
    payload: Uint8Array,
  ): Uint8Array | null {
    this.#advanceTo(sequence);
    if (this.#passed[sequence % WINDOW] !== 0) return null;
    if (!this.#reassembly.has(sequence)) {
      this.#reassembly.expire(this.#newest);
      // A message that was begun and is no longer there has expired: its other fragments are lost.
      if (this.#begun[sequence % WINDOW] !== 0) return null;
      this.#begun[sequence % WINDOW] = 1;
    }
    const message = this.#reassembly.add(sequence, fragments, fragment, payload);
    if (message !== null) this.#pass(sequence);
    return message;
  }

  /** Moves the window to the sequence number from a ping. With `forget`, all earlier messages are forgotten. */
  moveTo(sequence: number, forget: boolean): void {
    if (forget) {
      this.#forgetMessages();
      this.#reassembly.clear();
      this.#newest = sequence;
    }
    this.#advanceTo(sequence);
  }

  /** Resets the window when the sender is gone. */
  clear(): void {
    this.#forgetMessages();
    this.#reassembly.clear();
    this.#newest = 0;
  }

  #pass(sequence: number): void {
    if (this.#passed[sequence % WINDOW] !== 0)
      invariantViolated(
        `message ${sequence} is being delivered twice; the newest message is ${this.#newest}`,
      );
    this.#passed[sequence % WINDOW] = 1;
  }

  /** Makes a number the newest one, and clears its slot, unless it is within the window. */
  #advanceTo(sequence: number): void {
    if (this.#newest === 0) this.#newest = sequence;
    const newest = this.#newest;
    this.#reassembly.expire(newest);
    // The distance behind the newest message. It is taken modulo 65536, so a message that is ahead seems far behind.
    const behind = sequence < newest ? newest - sequence - 1 : (newest - sequence) & 0xffff;
    if (behind < WINDOW) return;
    if (behind <= 0xffff - WINDOW) this.#forgetMessages();
    else this.#forgetBetween((newest + 1) % WINDOW, sequence % WINDOW);
    this.#newest = sequence;
  }

  #forgetMessages(): void {
    this.#passed.fill(0);
    this.#begun.fill(0);
  }

  /** Clears the slots from `first` to `last`, which still describe messages that are 4096 older. */
  #forgetBetween(first: number, last: number): void {
    for (const messages of [this.#passed, this.#begun]) {
      if (first <= last) messages.fill(0, first, last + 1);
      else messages.fill(0, first).fill(0, 0, last + 1);
    }
  }
}
