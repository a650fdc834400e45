import type { ConsumerStatus, ServiceHost } from "@corosync/engine";
import type { ServerConnection } from "@corosync/ipc";
import type { ServiceOutline } from "../definition/definition.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Signal } from "../protocol/consumer-requests.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { writeEvent } from "./subscribers.ts";

/** The share of its limit at which a consumer's backlog is reported. */
const REPORTED_SHARE = 0.5;
const STATUS_DELAY_MS = 1000;

interface WatchParts {
  readonly outline: Pick<ServiceOutline, "name">;
  readonly host: Pick<ServiceHost, "setTimer">;
  readonly tasks: Pick<TaskQueue, "run">;
  readonly status: Pick<ServiceStatus, "consumers" | "setProblem">;
}

/**
 * Tells the subscribers of consumers on this node when to read, and keeps the consumers in the service's status.
 *
 * A subscriber fetches its events with queries, so a slow subscriber leaves them in the replicated log and not in the
 * node's buffers. It gets one signal `news`, and the next one only after it has sent another request.
 */
export class ConsumerWatch {
  /** For each connection, true if it has sent a request since its last signal `news`. */
  readonly #isWaiting = new Map<ServerConnection, boolean>();
  #isServing = false;
  #cancelStatus: (() => void) | null = null;

  constructor(private readonly parts: WatchParts) {}

  add(connection: ServerConnection): void {
    this.#isWaiting.set(connection, true);
  }

  remove(connection: ServerConnection): void {
    this.#isWaiting.delete(connection);
  }

  requested(connection: ServerConnection): void {
    if (this.#isWaiting.has(connection)) this.#isWaiting.set(connection, true);
  }

  /** Called when an entry that has changed the consumers or their events is committed. */
  changed(hasNews: boolean): void {
    if (hasNews) this.#wake();
    this.#cancelStatus ??= this.parts.host.setTimer(STATUS_DELAY_MS, () => {
      this.#cancelStatus = null;
      if (this.#isServing) this.parts.tasks.run({ type: "consumers" }, (list) => this.#publish(list));
    });
  }

  /** The round may have another state, so every subscriber reads again. */
  servingStarted(): void {
    this.#isServing = true;
    if (this.parts.status.consumers.length > 0) this.changed(true);
    else this.#wake();
  }

  /** The other nodes may give the consumers to other subscribers now. */
  servingStopped(): void {
    if (!this.#isServing) return;
    this.#isServing = false;
    for (const connection of this.#isWaiting.keys()) signal(connection, "unavailable");
  }

  #wake(): void {
    for (const [connection, isWaiting] of this.#isWaiting) {
      if (!isWaiting) continue;
      this.#isWaiting.set(connection, false);
      signal(connection, "news");
    }
  }

  #publish(consumers: readonly ConsumerStatus[]): void {
    const { outline, status } = this.parts;
    const namesOf = (isNamed: (consumer: ConsumerStatus) => boolean) =>
      consumers.flatMap((consumer) => (isNamed(consumer) ? [consumer.name] : [])).join(", ");
    const missing = namesOf(({ missed }) => missed > 0);
    const behind = namesOf(
      ({ missed, bytes, limitBytes }) => missed === 0 && bytes > REPORTED_SHARE * limitBytes,
    );
    const lines = [
      missing && `These consumers are missing events, because their backlog is full: ${missing}.`,
      behind && `These consumers will miss events, because their backlog is more than half full: ${behind}.`,
    ].filter((line) => line !== "");
    const advice = `Make sure that a subscriber acknowledges their events, or remove them with "corosync-service consumers ${outline.name} --remove CONSUMER".`;
    status.consumers = consumers;
    status.setProblem("consumer", lines.length === 0 ? null : [...lines, advice]);
  }
}

function signal(connection: ServerConnection, text: Signal): void {
  if (connection.open) writeEvent(connection, text);
}
