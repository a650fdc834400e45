import { ByteSpan } from "@corosync/codec";
import type {
  ConfigurationChange,
  GroupReceiver,
  ProcessGroups,
  QueueLevel,
  TotemGroup,
} from "./process-group.ts";
import { nextQueueLevel } from "./process-group.ts";

/**
 * The base class for implementations of `ProcessGroups` that need no network, for programs on one host and for tests of
 * services. A subclass decides when each message is delivered and to which nodes, and so defines the total order.
 */
export abstract class MemoryGroups implements ProcessGroups {
  /** The size of the largest message, in bytes: 1 MiB, the same limit as on a network ring. */
  readonly maxMessageBytes = 1024 * 1024;
  queueLevel: QueueLevel = "low";
  readonly #receivers = new Map<string, GroupReceiver[]>();
  readonly #listeners: ((level: QueueLevel) => void)[] = [];
  readonly #span = new ByteSpan(new Uint8Array(0));
  #works: (() => boolean)[] = [];
  readonly #safeWaiters = new Set<{ readonly done: (isSafe: boolean) => void }>();

  constructor(readonly nodeId: number) {}

  join(group: string, receiver: GroupReceiver): TotemGroup {
    this.#receivers.set(group, [...(this.#receivers.get(group) ?? []), receiver]);
    return {
      multicast: (header, payload, queue = "current") => {
        const bytes = new Uint8Array(header.length + (payload?.length ?? 0));
        bytes.set(header.subarray());
        if (payload !== undefined) bytes.set(payload.subarray(), header.length);
        return this.queue(group, bytes, queue);
      },
    };
  }

  acknowledgeTransition(): void {}

  afterToken(work: () => boolean): () => void {
    this.#works.push(work);
    return () => {
      this.#works = this.#works.filter((other) => other !== work);
    };
  }

  /**
   * Calls `done` with true when every member has the messages delivered so far, or with false if the membership changes
   * first. This class waits for two token visits, because between them every other member has had the token and has
   * caught up.
   */
  whenSafe(done: (isSafe: boolean) => void): void {
    const waiter = { done };
    let tokens = 0;
    this.#safeWaiters.add(waiter);
    this.afterToken(() => {
      if (++tokens < 2) return false;
      if (this.#safeWaiters.delete(waiter)) done(true);
      return true;
    });
  }

  onQueueLevel(listener: (level: QueueLevel) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Called for each message that this node multicasts. The subclass must queue the message for delivery and return
   * true, or return false if its queue is full.
   */
  protected abstract queue(group: string, bytes: Uint8Array, queue: "current" | "normal"): boolean;

  /** The number of `afterToken` callbacks that are waiting for the next token visit. */
  get waitingWorks(): number {
    return this.#works.length;
  }

  /**
   * Runs the callbacks that were registered with `afterToken`. A subclass calls this method to simulate a token visit.
   */
  protected tokenPassed(): void {
    const works = this.#works;
    this.#works = [];
    const again = works.filter((work) => !work());
    this.#works = [...again, ...this.#works];
  }

  /** Delivers a message to all local receivers of its group. */
  protected hand(group: string, sender: number, bytes: Uint8Array): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (const receiver of this.#receivers.get(group) ?? [])
      receiver.deliver(sender, this.#span.pointAt(bytes, view, 0, bytes.length));
  }

  /** Reports a configuration change to the local receivers of all groups. */
  protected notify(change: ConfigurationChange): void {
    for (const { done } of this.#safeWaiters) done(false);
    this.#safeWaiters.clear();
    for (const receivers of this.#receivers.values())
      for (const receiver of receivers) receiver.configurationChanged?.(change);
  }

  /**
   * Updates `queueLevel`, and notifies the listeners if the level has changed. A subclass calls this method with the
   * percentage of its send queue that is in use.
   */
  protected filled(percent: number): void {
    const level = nextQueueLevel(this.queueLevel, percent);
    if (level === this.queueLevel) return;
    this.queueLevel = level;
    for (const listener of this.#listeners) listener(level);
  }
}
