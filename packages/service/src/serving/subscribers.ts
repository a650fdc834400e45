import type { ServiceHost } from "@corosync/engine";
import type { ServerConnection } from "@corosync/ipc";
import type { ServiceOutline } from "../definition/definition.ts";
import type { Synchronized, Unavailable } from "../definition/library-events.ts";
import { type Copy, compareEpochs } from "../protocol/messages.ts";
import {
  ENTRY_EVENT_BYTES_MAX,
  eventBytesOf,
  LOSS_REPORT_PREFIX,
  type LossReport,
  REQUEST,
} from "../protocol/requests.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { serialize } from "../values/state-slices.ts";
import { encodeReply } from "./calls.ts";

/**
 * The number of bytes of events that are written before yielding to the event loop, so that the ring can run. Writing
 * this much takes a few milliseconds.
 */
const TURN_BYTES = 2 * 1024 * 1024;
/** The fixed cost that each write adds towards `TURN_BYTES`, in addition to the size of the event. */
const WRITE_BYTES = 512;
/**
 * The size of the event queue above which the subscribers are disconnected. Backpressure stops commands long before
 * this limit, but does not stop timers that emit events.
 */
const QUEUE_BYTES_MAX = 2 * ENTRY_EVENT_BYTES_MAX;

/** The connections that were subscribed at one moment. */
export type Audience = readonly ServerConnection[];

/** The serialized events of one entry. */
interface Batch {
  readonly events: readonly string[];
  readonly bytes: number;
  readonly receivers: Audience;
  /**
   * The number of completed writes, out of events × receivers. Each event is written to all receivers before the next
   * event.
   */
  written: number;
  next: Batch | null;
}

interface SubscriberParts {
  readonly outline: Pick<ServiceOutline, "name">;
  readonly host: Pick<ServiceHost, "setTimer">;
  readonly status: Pick<ServiceStatus, "logRarely">;
}

/**
 * Sends a service's events to the subscribers on this node. Large bursts are spread over several turns of the event
 * loop, so that the ring keeps running.
 *
 * After its first event, a subscriber gets every event, or `synchronized` before the first event that follows a gap. Two
 * rules ensure that. An entry's events go only to the connections that were subscribed when the entry was delivered. And
 * after the node's state has been replaced, no entry's events are sent before `synchronized`.
 */
export class Subscribers {
  readonly #connections = new Set<ServerConnection>();
  /** A copy of `#connections` that queued batches share, or null if the subscribers have changed since the last batch. */
  #receivers: Audience | null = null;
  /** True from a gap in the events until the next `synchronized`. */
  #hasGap = false;
  #first: Batch | null = null;
  #last: Batch | null = null;
  #queuedBytes = 0;
  /**
   * The number of bytes written since the last pause. When it reaches `TURN_BYTES`, writing pauses until a timer
   * resumes it.
   */
  #turnBytes = 0;
  /**
   * The last state loss that was reported to subscribers: null if there was none, and undefined until the node has a
   * state. It is kept here because a merge can drop it from the copy's description.
   */
  #lastLoss: Copy["loss"] | undefined;
  /** The serialized `unavailable` event for the current outage, or null if there is no outage. */
  #unavailable: string | null = null;

  /**
   * @param queued called with the number of bytes by which the event queue has grown, or with a negative number when
   *   the queue has shrunk
   */
  constructor(
    private readonly parts: SubscriberParts,
    private readonly queued: (bytes: number) => void,
  ) {}

  get audience(): Audience {
    this.#receivers ??= [...this.#connections];
    return this.#receivers;
  }

  add(connection: ServerConnection): void {
    if (this.#connections.has(connection)) return;
    this.#connections.add(connection);
    this.#receivers = null;
    // These events bypass the queue, so that the subscriber has them before it can learn anything about the state.
    if (this.#lastLoss !== undefined) writeEvent(connection, lossReport(this.#lastLoss, false));
    if (this.#unavailable !== null) writeEvent(connection, this.#unavailable);
  }

  /**
   * Sends `synchronized` when a round starts to serve. This event precedes the round's own events, because subscribers
   * may have missed earlier events.
   */
  servingStarted(members: readonly number[]): void {
    this.#unavailable = null;
    this.#hasGap = false;
    this.#queue([serialize({ type: "synchronized", members } satisfies Synchronized)]);
  }

  /**
   * Sends `unavailable` when the service stops serving, but only once for each outage. Later calls update the reason
   * that new subscribers get.
   */
  servingStopped(reason: string): void {
    const wasServing = this.#unavailable === null;
    this.#unavailable = serialize({ type: "unavailable", reason } satisfies Unavailable);
    if (wasServing) this.#queue([this.#unavailable]);
  }

  /**
   * Called whenever this node accepts a state. Sends a loss report for the node's first state, and when a further loss
   * becomes known.
   *
   * @param loss the last loss in the state's past, or null
   * @param isNew true if that loss has just affected this node's state
   */
  stateAccepted(loss: Copy["loss"], isNew: boolean): void {
    const last = this.#lastLoss;
    const isLater = loss !== null && (!last || compareEpochs(loss.epoch, last.epoch) > 0);
    if (last !== undefined && !isNew && !isLater) return;
    this.#lastLoss = loss;
    this.#queue([lossReport(loss, isNew)]);
  }

  remove(connection: ServerConnection): void {
    if (this.#connections.delete(connection)) this.#receivers = null;
  }

  /** Called when this node takes a state whose last entries it has not applied itself. */
  stateReplaced(): void {
    this.#hasGap = true;
  }

  /** Queues the serialized events of an entry, behind the events that are already queued. */
  emit(events: readonly string[], audience = this.audience): void {
    if (!this.#hasGap) this.#queue(events, audience);
  }

  #queue(events: readonly string[], receivers = this.audience): void {
    if (receivers.length === 0 || events.length === 0) return;
    if (this.#queuedBytes > QUEUE_BYTES_MAX) {
      this.lose("The service is emitting events faster than they can be written to the subscribers.");
      return;
    }
    const bytes = events.reduce((sum, text) => sum + eventBytesOf(text), 0);
    const batch: Batch = { events, bytes, receivers, written: 0, next: null };
    if (this.#last === null) this.#first = batch;
    else this.#last.next = batch;
    this.#last = batch;
    this.#account(bytes);
    if (this.#turnBytes < TURN_BYTES) this.#writeTurn();
  }

  /**
   * Disconnects all subscribers because an event cannot be sent, so that they notice the gap.
   *
   * @param reason a sentence for the log that says why the event cannot be sent
   */
  lose(reason: string): void {
    const connections = [...this.#connections];
    this.parts.status.logRarely(`An event cannot be sent. ${reason}`);
    this.#connections.clear();
    this.#receivers = null;
    while (this.#first !== null) this.#dequeue(this.#first);
    for (const connection of connections)
      connection.close(`An event of the service ${this.parts.outline.name} cannot be sent.`);
  }

  #writeTurn(): void {
    while (this.#first !== null && this.#turnBytes < TURN_BYTES) this.#writeEvent(this.#first);
    if (this.#turnBytes < TURN_BYTES) return;
    this.parts.host.setTimer(0, () => {
      this.#turnBytes = 0;
      this.#writeTurn();
    });
  }

  /** Writes the next event of the first batch, to as many of its receivers as this turn allows. */
  #writeEvent(batch: Batch): void {
    const { events, receivers } = batch;
    const text = events[Math.floor(batch.written / receivers.length)]!;
    const bytes = encodeReply(REQUEST.subscribe, { kind: "result", text });
    if (bytes === null) {
      this.lose("The event is larger than 1 MiB when serialized.");
      return;
    }
    do {
      const receiver = receivers[batch.written++ % receivers.length]!;
      if (receiver.open) receiver.event(bytes.length).write(0, bytes.subarray());
      this.#turnBytes += WRITE_BYTES + bytes.length;
    } while (batch.written % receivers.length !== 0 && this.#turnBytes < TURN_BYTES);
    if (batch.written === events.length * receivers.length) this.#dequeue(batch);
  }

  #dequeue(first: Batch): void {
    this.#first = first.next;
    if (this.#first === null) this.#last = null;
    this.#account(-first.bytes);
  }

  #account(bytes: number): void {
    this.#queuedBytes += bytes;
    this.queued(bytes);
  }
}

export function writeEvent(connection: ServerConnection, text: string): void {
  const bytes = encodeReply(REQUEST.subscribe, { kind: "result", text })!;
  connection.event(bytes.length).write(0, bytes.subarray());
}

function lossReport(loss: Copy["loss"], isNew: boolean): string {
  const report: LossReport = { loss: loss && { id: loss.epoch.id, reason: loss.text }, isNew };
  return LOSS_REPORT_PREFIX + JSON.stringify(report);
}
