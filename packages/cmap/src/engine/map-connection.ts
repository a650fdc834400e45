import type { CsErrorName } from "@corosync/engine";
import { writeResponseHeader } from "@corosync/engine/internal";
import type { IcmapChange } from "@corosync/icmap";
import type { ServerConnection } from "@corosync/ipc";
import { notificationLength, writeNotification } from "../protocol/events.ts";
import { MAX_TRACKERS } from "../protocol/map-bounds.ts";
import { EVENT_ID, TRACK } from "../protocol/message-ids.ts";
import type { ClientMap } from "./client-map.ts";

/** The maximum number of open iterations of one client. C has no limit. */
const MAX_ITERATIONS = 1024;

/** The position of an iteration. */
export interface Iteration {
  readonly prefix: string;
  /** The key that was returned last. It may have been deleted since. */
  last: string | null;
}

interface Tracker {
  readonly cookie: bigint;
  readonly end: () => void;
}

/** The state that the service keeps for one client. */
export class MapConnection {
  readonly iterations = new Map<bigint, Iteration>();
  /** Whether the response to a write is outstanding. Further requests wait, to keep the responses in order. */
  awaitsResponse = false;
  readonly #trackers = new Map<bigint, Tracker>();
  #handles = 0n;
  readonly #random: () => number;

  /** @param random returns 32 random bits, which make the handles of other clients invalid here */
  constructor(
    readonly server: ServerConnection,
    public map: ClientMap,
    random: () => number,
  ) {
    this.#random = random;
  }

  /** Whether an iteration or a tracker is open on the current map. */
  get usesMap(): boolean {
    return this.iterations.size > 0 || this.#trackers.size > 0;
  }

  /**
   * At the limit, ends the oldest iteration. Refusing the new one would in time stop corosync-qdevice, which leaves an
   * iteration open at each reload if it has heuristics.
   */
  openIteration(prefix: string): bigint {
    if (this.iterations.size >= MAX_ITERATIONS) this.iterations.delete(this.iterations.keys().next().value!);
    const handle = this.#nextHandle();
    this.iterations.set(handle, { prefix, last: null });
    return handle;
  }

  track(key: string | null, type: number, cookie: bigint): bigint | CsErrorName {
    if (this.#trackers.size >= MAX_TRACKERS) return "CS_ERR_NO_RESOURCES";
    const end = this.map.track(key, type, (change) => this.#notify(cookie, change));
    if (typeof end === "string") return end;
    const handle = this.#nextHandle();
    this.#trackers.set(handle, { cookie, end });
    return handle;
  }

  /** @returns the tracker's cookie, or null if the handle is unknown */
  untrack(handle: bigint): bigint | null {
    const tracker = this.#trackers.get(handle);
    if (tracker === undefined) return null;
    this.#trackers.delete(handle);
    tracker.end();
    return tracker.cookie;
  }

  /** Releases the trackers and iterations of a client that has disconnected. */
  close(): void {
    for (const { end } of this.#trackers.values()) end();
    this.#trackers.clear();
    this.iterations.clear();
  }

  #notify(cookie: bigint, { event, key, new: newValue, old: oldValue }: IcmapChange): void {
    if (!this.server.open) return;
    const notification = { cookie, key, event: TRACK[event], newValue, oldValue };
    const message = this.server.event(notificationLength(notification));
    writeNotification(message.subarray(), notification);
    writeResponseHeader(message, EVENT_ID.notify, null);
  }

  #nextHandle(): bigint {
    return (BigInt(this.#random() >>> 0) << 32n) | this.#handles++;
  }
}
