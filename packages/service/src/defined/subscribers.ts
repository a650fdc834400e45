import type { ServerConnection } from "@corosync/ipc";
import { encodeReply } from "./calls.ts";
import type { Synchronized, Unavailable } from "./definition.ts";
import type { Copy } from "./messages.ts";
import { compareEpochs } from "./plan.ts";
import {
  ENTRY_EVENT_BYTES_MAX,
  eventBytesOf,
  LOSS_REPORT_PREFIX,
  type LossReport,
  REQUEST,
} from "./protocol.ts";
import type { ServiceStatus } from "./service-status.ts";
import { serialize } from "./state-slices.ts";

/** After writing this much, which takes a few milliseconds, the ring gets a turn. */
const TURN_BYTES = 2 * 1024 * 1024;
/** What each write counts besides its text. */
const WRITE_BYTES = 512;
/** Commands stop long before the queue is this large, but timers do not. */
const QUEUE_BYTES_MAX = 2 * ENTRY_EVENT_BYTES_MAX;

/** The serialized events of one entry. */
interface Batch {
  readonly events: readonly string[];
  readonly bytes: number;
  /** The subscribers at the time of the entry. */
  readonly receivers: readonly ServerConnection[];
  /** The number of writes that are done. Each event goes to all receivers before the next. */
  written: number;
  next: Batch | null;
}

/** The subscribers on this node. Their events are written over as many turns as it takes, so that the ring keeps running. */
export class Subscribers {
  /** It is replaced and never changed, because batches share it. */
  #connections: readonly ServerConnection[] = [];
  #first: Batch | null = null;
  #last: Batch | null = null;
  #queuedBytes = 0;
  /** What has been written since the last pause. At `TURN_BYTES` or more, a timer is set that ends the pause. */
  #turnBytes = 0;
  /** Undefined until the node has a state. It is kept here because a merge can drop it from the state's description. */
  #lastLoss: Copy["loss"] | undefined;
  /** The serialized event `unavailable`, from when the service stops serving until it serves again. */
  #unavailable: string | null = null;

  /** @param queued called when the queue grows, and with a negative number when it shrinks */
  constructor(
    readonly status: ServiceStatus,
    readonly queued: (bytes: number) => void,
  ) {}

  get isEmpty(): boolean {
    return this.#connections.length === 0;
  }

  add(connection: ServerConnection): void {
    if (this.#connections.includes(connection)) return;
    this.#connections = [...this.#connections, connection];
    // These events bypass the queue, so that the subscriber has them before it can learn anything about the state.
    if (this.#lastLoss !== undefined) writeEvent(connection, lossReport(this.#lastLoss, false));
    if (this.#unavailable !== null) writeEvent(connection, this.#unavailable);
  }

  /** Sends `synchronized`. It precedes the events of the round, because subscribers may have missed earlier events. */
  servingStarted(members: readonly number[]): void {
    this.#unavailable = null;
    this.emit([serialize({ type: "synchronized", members } satisfies Synchronized)]);
  }

  /** Sends `unavailable`, once for each outage. A new subscriber gets the latest reason. */
  servingStopped(reason: string): void {
    const wasServing = this.#unavailable === null;
    this.#unavailable = serialize({ type: "unavailable", reason } satisfies Unavailable);
    if (wasServing) this.emit([this.#unavailable]);
  }

  /** Called for each state that the node accepts, with the last loss in its history. For `isNew`, see `LossReport`. */
  stateAccepted(loss: Copy["loss"], isNew: boolean): void {
    const last = this.#lastLoss;
    const isLater = loss !== null && (!last || compareEpochs(loss.epoch, last.epoch) > 0);
    if (last !== undefined && !isNew && !isLater) return;
    this.#lastLoss = loss;
    this.emit([lossReport(loss, isNew)]);
  }

  remove(connection: ServerConnection): void {
    this.#connections = this.#connections.filter((other) => other !== connection);
  }

  /** Sends serialized events after those before them. */
  emit(events: readonly string[]): void {
    if (this.#connections.length === 0 || events.length === 0) return;
    if (this.#queuedBytes > QUEUE_BYTES_MAX) {
      this.lose("The service is emitting events faster than they can be written to the subscribers.");
      return;
    }
    const bytes = events.reduce((sum, text) => sum + eventBytesOf(text), 0);
    const batch: Batch = { events, bytes, receivers: this.#connections, written: 0, next: null };
    if (this.#last === null) this.#first = batch;
    else this.#last.next = batch;
    this.#last = batch;
    this.#account(bytes);
    if (this.#turnBytes < TURN_BYTES) this.#writeTurn();
  }

  /** Disconnects the subscribers, so that they notice that they miss an event. @param reason a sentence */
  lose(reason: string): void {
    const connections = this.#connections;
    this.status.logRarely(`An event cannot be sent. ${reason}`);
    this.#connections = [];
    while (this.#first !== null) this.#dequeue(this.#first);
    for (const connection of connections)
      connection.close(`An event of the service ${this.status.outline.name} cannot be sent.`);
  }

  #writeTurn(): void {
    while (this.#first !== null && this.#turnBytes < TURN_BYTES) this.#writeEvent(this.#first);
    if (this.#turnBytes < TURN_BYTES) return;
    this.status.host.setTimer(0, () => {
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

function writeEvent(connection: ServerConnection, text: string): void {
  const bytes = encodeReply(REQUEST.subscribe, { kind: "result", text })!;
  connection.event(bytes.length).write(0, bytes.subarray());
}

function lossReport(loss: Copy["loss"], isNew: boolean): string {
  const report: LossReport = { loss: loss && { id: loss.epoch.id, reason: loss.text }, isNew };
  return LOSS_REPORT_PREFIX + JSON.stringify(report);
}
