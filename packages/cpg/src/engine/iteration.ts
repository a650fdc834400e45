import { MAX_ITERATIONS } from "../protocol/requests.ts";

/** One line of an iteration; node id and pid are 0 when only names are listed. */
export interface IterationEntry {
  readonly name: Uint8Array;
  readonly nodeId: number;
  readonly pid: number;
}

interface OpenIteration {
  /** The random upper half of the handle. */
  readonly check: number;
  readonly entries: readonly IterationEntry[];
  /** The index of the entry to return next. */
  next: number;
}

const SLOT_BITS = 32;

function handleOf(slot: number, check: number): bigint {
  return (BigInt(check) << BigInt(SLOT_BITS)) | BigInt(slot);
}

function checkOf(handle: bigint): number {
  return Number(handle >> BigInt(SLOT_BITS));
}

function slotOf(handle: bigint): number {
  return Number(BigInt.asUintN(SLOT_BITS, handle));
}

/** The open iterations of one connection. A handle is a slot and 32 random bits that must match. */
export class Iterations {
  readonly #slots: (OpenIteration | null)[] = [];

  /** Opens an iteration and returns its handle, or null if the connection has too many open. */
  open(entries: readonly IterationEntry[], check: number): bigint | null {
    let slot = this.#slots.indexOf(null);
    if (slot < 0) {
      if (this.#slots.length === MAX_ITERATIONS) return null;
      slot = this.#slots.length;
    }
    const unsignedCheck = check >>> 0;
    this.#slots[slot] = { check: unsignedCheck, entries, next: 0 };
    return handleOf(slot, unsignedCheck);
  }

  /** The next entry; "end" after the last; "unknown" for a handle that is not open. */
  next(handle: bigint): IterationEntry | "end" | "unknown" {
    const open = this.#find(handle);
    if (open === null) return "unknown";
    const entry = open.entries[open.next];
    open.next++;
    return entry ?? "end";
  }

  /** Closes an iteration. Returns false if the handle was not open. */
  close(handle: bigint): boolean {
    if (this.#find(handle) === null) return false;
    this.#slots[slotOf(handle)] = null;
    return true;
  }

  #find(handle: bigint): OpenIteration | null {
    const open = this.#slots[slotOf(handle)] ?? null;
    return open !== null && open.check === checkOf(handle) ? open : null;
  }
}
