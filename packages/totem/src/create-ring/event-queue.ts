import { abortable } from "@corosync/support";
import type { RingId } from "@corosync/virtual-synchrony";
import { RingError } from "./ring-error.ts";

/** The event for a delivered message. All members of a ring receive the messages in the same order. */
export interface RingMessage {
  readonly type: "message";
  /** The id of the node that sent the message. */
  readonly nodeId: number;
  readonly data: Uint8Array;
}

/**
 * The event for a membership change: a new ring has formed. The messages that follow this event are multicast to
 * exactly the nodes in `members`.
 */
export interface RingMembership {
  readonly type: "membership";
  /** The node ids of the new ring's members, in ascending order. The list includes this node. */
  readonly members: readonly number[];
  /**
   * The ids of the members that were not in the previous ring together with this node. Every other member has received
   * the same events as this node since the last membership event. Treat a node that is in both `joined` and `left` as a
   * new member.
   */
  readonly joined: readonly number[];
  /** The ids of the previous ring's members that did not move directly to the new ring together with this node. */
  readonly left: readonly number[];
  /** The id of the new ring. Pass this id to `whenSafe` for the messages that follow this event. */
  readonly ringId: RingId;
}

/** An event of a ring: a message or a membership change. All members receive the events in the same order. */
export type RingEvent = RingMessage | RingMembership;

/** Maps each event name that `JoinedRing.on` accepts to the type of the listener's argument. */
export interface RingEvents {
  readonly message: RingMessage;
  readonly membership: RingMembership;
  /** Emitted when this node has left the ring because of an error. No further events follow. */
  readonly error: RingError;
}

/** The size of an event besides its data. */
const EVENT_BYTES = 128;
/** The list is compacted when at least this many, and half, of its events have been read. */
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
  #arrival: PromiseWithResolvers<void> | null = null;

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
    if (this.#taken === this.#events.length || this.#taken >= Math.max(COMPACT_AT, this.#events.length / 2)) {
      this.#events.splice(0, this.#taken);
      this.#taken = 0;
    }
    return event;
  }

  /** Resolves at the next event or the end of the queue. It replaces the promise of an aborted wait, which is then freed. */
  #nextArrival(): Promise<void> {
    this.#arrival = Promise.withResolvers<void>();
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
