import type { ByteSpan } from "@corosync/codec";
import { PARTIAL_TYPE } from "../protocol/message-ids.ts";
import type { CpgMember } from "./cpg-event.ts";

/** The header fields of a fragment's event. */
export interface Fragment {
  readonly nodeId: number;
  readonly pid: number;
  readonly type: number;
  readonly messageLength: number;
  readonly fragmentLength: number;
}

/**
 * The complete message, or one of:
 * - `incomplete`: there is nothing to deliver, because fragments are outstanding or the message was dropped.
 * - `missed`: the message is complete only for the members that have its beginning.
 * - `tooBig`: a limit is exceeded.
 */
export type FragmentOutcome = Uint8Array | "incomplete" | "missed" | "tooBig";

interface Assembly {
  /** The length that the sender announced. */
  readonly messageLength: number;
  /** The buffer, which holds at least `length` bytes and at most the announced length. */
  message: Uint8Array;
  /** The number of bytes received so far. */
  length: number;
}

/** The maximum number of senders with an incomplete message. */
const MAX_ASSEMBLIES = 65_536;
/**
 * A buffer grows to this multiple of the bytes received. So a message of up to four full fragments is never
 * reallocated, and reallocating a longer one copies at most four thirds of its length.
 */
const GROWTH_FACTOR = 4;

/**
 * Reassembles fragmented messages, one at a time per sender. An inconsistent fragment is counted as malformed and
 * dropped with its message. Memory is allocated according to the bytes received, because any sender can announce
 * gigabytes and C executives do not check the length.
 */
export class Assemblies {
  readonly #inFlight = new Map<string, Assembly>();
  /**
   * The members that have begun no message since they and this process are in the group together. If such a member sends
   * a last fragment, it ends a message that began earlier, which this process has missed.
   */
  readonly #newlyMet = new Set<string>();
  /** The bytes received for all incomplete messages. */
  #bytes = 0;
  #malformed = 0;

  /** @param maxBytes the limit on the bytes received for all incomplete messages together */
  constructor(readonly maxBytes: number) {}

  /** The number of inconsistent fragments. */
  get malformed(): number {
    return this.#malformed;
  }

  /** Adds a fragment, whose data starts at offset `dataAt` of the event. */
  take(fragment: Fragment, event: ByteSpan, dataAt: number): FragmentOutcome {
    const { type, messageLength, fragmentLength } = fragment;
    const sender = keyOf(fragment);
    if (type === PARTIAL_TYPE.first) {
      this.#drop(sender);
      // A sender begins an empty message only to have its unfinished one dropped.
      if (messageLength === 0) return "incomplete";
      if (this.#inFlight.size >= MAX_ASSEMBLIES) return "tooBig";
      this.#inFlight.set(sender, { messageLength, message: new Uint8Array(0), length: 0 });
    }
    // There is no assembly if we joined, or the sender left, in the middle of the message.
    const assembly = this.#inFlight.get(sender);
    const last = type === PARTIAL_TYPE.last;
    if (assembly === undefined) return last && this.#newlyMet.has(sender) ? "missed" : "incomplete";
    const end = assembly.length + fragmentLength;
    const expected = assembly.messageLength;
    if (messageLength !== expected || end > expected || (last && end < expected)) {
      this.#malformed++;
      this.#drop(sender);
      return "incomplete";
    }
    if (this.#bytes + fragmentLength > this.maxBytes) return "tooBig";
    this.#bytes += fragmentLength;
    grow(assembly, end);
    assembly.message.set(event.subarray(dataAt, dataAt + fragmentLength), assembly.length);
    assembly.length = end;
    if (!last) return "incomplete";
    this.#drop(sender);
    return assembly.message;
  }

  /** Records that a process is in the group with this one from now on. */
  meet(member: CpgMember): void {
    this.#newlyMet.add(keyOf(member));
  }

  /** Drops the incomplete message of a process that has left. */
  forget(member: CpgMember): void {
    this.#drop(keyOf(member));
  }

  #drop(sender: string): void {
    this.#bytes -= this.#inFlight.get(sender)?.length ?? 0;
    this.#inFlight.delete(sender);
    this.#newlyMet.delete(sender);
  }
}

function keyOf({ nodeId, pid }: CpgMember): string {
  return `${nodeId}:${pid}`;
}

function grow(assembly: Assembly, length: number): void {
  if (length <= assembly.message.length) return;
  const message = new Uint8Array(Math.min(assembly.messageLength, length * GROWTH_FACTOR));
  message.set(assembly.message.subarray(0, assembly.length));
  assembly.message = message;
}
