import { abortable, type Deferred, deferred } from "@corosync/support";
import type { RingId } from "@corosync/virtual-synchrony";
import { RingError } from "./ring-error.ts";

/** A message, in the one order that all members share. */
export interface RingMessage {
  readonly type: "message";
  /** The sender. */
  readonly nodeId: number;
  readonly data: Uint8Array;
}

/** A new ring has formed. The messages after this event go to exactly these `members`. */
export interface RingMembership {
  readonly type: "membership";
  /** Node ids, ascending, this node among them. */
  readonly members: readonly number[];
  /**
   * Members that were not in the previous ring with this node. All other members have seen the same events
   * since the last membership event. Treat a node that is in both `joined` and `left` as new.
   */
  readonly joined: readonly number[];
  readonly left: readonly number[];
  readonly ringId: RingId;
}

/** An event of a ring, in the one order that all members share. */
export type RingEvent = RingMessage | RingMembership;

/** The event types, by the name that `JoinedRing.on` takes. */
export interface RingEvents {
  readonly message: RingMessage;
  readonly membership: RingMembership;
  /** This node has left the ring because of an error. No event follows. */
  readonly error: RingError;
}

/** The size of an event besides its data. */
const EVENT_BYTES = 128;
/** The list is compacted when this many of its events have been read. */
const COMPACT_AT = 1024;

/** @throws RangeError when the limit is not an integer, or is too low for even one event */
export function checkQueuedBytes(maxQueuedBytes: number): void {
  if (Number.isSafeInteger(maxQueuedBytes) && maxQueuedBytes >= EVENT_BYTES) return;
  throw new RangeError(
    `maxQueuedBytes must be an integer of at least ${EVENT_BYTES}, but is ${maxQueuedBytes}`,
  );
}

/** Events that wait to be read. The ring cannot wait for the reader, so the queue ends when it is full. */
export class EventQueue {
  #events: RingEvent[] = [];
  /** The number of events at the start of the list that have been read. */
  #taken = 0;
  #bytes = 0;
  /** Null while the queue is open. */
  #end: { readonly error: RingError | null } | null = null;
  /** The call of `next` that waits for an event. */
  #waiting: { readonly signal: AbortSignal | undefined } | null = null;
  /** Wakes that call. */
  #arrival: Deferred<void> | null = null;

  constructor(readonly maxBytes: number) {}

  /** By how many bytes the queue is more than half full. */
  get excessBytes(): number {
    return Math.max(0, this.#bytes - this.maxBytes / 2);
  }

  /** Appends an event; false when the queue is over its bound. */
  push(event: RingEvent): boolean {
    this.#events.push(event);
    this.#bytes += sizeOf(event);
    this.#wake();
    return this.#bytes <= this.maxBytes;
  }

  /** Ends the queue. Waiting events can still be taken; then `error` is thrown, if there is one. */
  end(error: RingError | null): void {
    this.#end ??= { error };
    this.#wake();
  }

  /** Removes and returns all queued events. */
  takeAll(): RingEvent[] {
    const events = this.#events.slice(this.#taken);
    this.#events = [];
    this.#taken = 0;
    this.#bytes = 0;
    return events;
  }

  /**
   * Returns the next event, or null when the queue has ended.
   * @throws the error that ended the queue; the signal's reason when it aborts; RingError CS_ERR_BUSY while another
   *   call is waiting, because it would be unpredictable which call gets an event
   */
  async next(signal: AbortSignal | undefined): Promise<RingEvent | null> {
    signal?.throwIfAborted();
    // An aborted call clears `#waiting` only some microtasks later, and must not block its successor meanwhile.
    if (this.#waiting !== null && this.#waiting.signal?.aborted !== true) {
      throw new RingError("CS_ERR_BUSY", "another iterator is already waiting for the next event");
    }
    if (this.#taken < this.#events.length) return this.#take();
    const waiting = { signal };
    this.#waiting = waiting;
    try {
      while (this.#taken === this.#events.length) {
        if (this.#end === null) await abortable(this.#nextArrival(), signal);
        else if (this.#end.error === null) return null;
        else throw this.#end.error;
      }
      return this.#take();
    } finally {
      if (this.#waiting === waiting) this.#waiting = null;
    }
  }

  #take(): RingEvent {
    const event = this.#events[this.#taken]!;
    this.#taken++;
    this.#bytes -= sizeOf(event);
    if (this.#taken === this.#events.length || this.#taken >= COMPACT_AT) {
      this.#events.splice(0, this.#taken);
      this.#taken = 0;
    }
    return event;
  }

  /** Resolves at the next event or the end of the queue. It replaces the promise of an aborted wait, which is then freed. */
  #nextArrival(): Promise<void> {
    this.#arrival = deferred();
    return this.#arrival.promise;
  }

  #wake(): void {
    this.#arrival?.resolve();
    this.#arrival = null;
  }
}

/** The bytes that an event counts towards the limit. */
export function sizeOf(event: RingEvent): number {
  return EVENT_BYTES + (event.type === "message" ? event.data.length : 0);
}
