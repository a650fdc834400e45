import type { ByteSpan } from "@corosync/codec";
import {
  CHECKED_LATER,
  checkArgument,
  checkOptions,
  deferred,
  FUNCTION,
  NUMBER,
  OBJECT,
  SIGNAL,
  Waiters,
} from "@corosync/support";
import type { ConfigurationChange, RingId } from "@corosync/virtual-synchrony";
import type { TotemDriver } from "../driver.ts";
import { requireDistinctAddresses } from "../member-list.ts";
import type { RingCounters } from "../ring/counters.ts";
import { NO_FAILURE_TIMEOUT, type TotemConfig, type TotemSettings } from "../ring/totem-config.ts";
import type { Totem } from "../totem.ts";
import type { Member } from "../transport/transport.ts";
import { sameRing } from "../wire/ring-id-field.ts";
import { EventDispatcher } from "./event-dispatcher.ts";
import type { RingEvent, RingEvents } from "./event-queue.ts";
import { MulticastQueue } from "./multicast-queue.ts";
import { MEMBERS, NODE_IDS } from "./option-schemas.ts";
import { RingError } from "./ring-error.ts";
import { changedSettings, ringConfig, type SettingChanges } from "./ring-settings.ts";
import { withScaledWindow } from "./scaled-window.ts";

const DEFAULT_QUEUED_BYTES = 64 * 1024 * 1024;
/** How long `leave` waits by default. A few nodes with Corosync's defaults recover from a lost token in this time. */
const LEAVE_TIMEOUT_MS = 5000;

/**
 * - "leave": the node notifies the others at once
 * - "leaveLater": it does so in a microtask, because the protocol is in the middle of a call, such as a token visit
 * - "stop": it notifies nobody, as if its process had died
 */
type Ending = "leave" | "leaveLater" | "stop";

/**
 * This node's membership in a ring. Iterate it, or add listeners, to get messages and memberships in the one order that
 * all members share. The first event is the membership of the first ring.
 *
 * When the members change, every node that moves on to the new ring gets all messages of the old ring before the
 * membership event. Messages that are still queued or only partly sent are sent in the new ring, and delivered to all
 * its members after the event. So members that stay together see the same events, and new members miss nothing that
 * follows their first event.
 */
export class JoinedRing implements AsyncIterable<RingEvent>, AsyncDisposable {
  readonly nodeId: number;
  /** Resolves when the node has left the ring: with the error that made it leave, or else with null. */
  readonly closed: Promise<RingError | null>;
  readonly #driver: TotemDriver;
  readonly #onMemberList: () => void;
  /** The valid member list before each refused one. A call may begin while a refused list is still in the driver. */
  readonly #formerOfRefused = new WeakMap<readonly Member[], readonly Member[]>();
  readonly #dispatcher: EventDispatcher;
  readonly #multicasts: MulticastQueue;
  /** Resolves the pending calls of `whenSafe`. */
  readonly #safeWaits = new Set<(isSafe: boolean) => void>();
  /** Null while this node is in the ring. Resolves when it has left, and the transport is closed. */
  #ended: Promise<void> | null = null;
  /** The nodes that left with the last transitional configuration, for the membership event that follows it. */
  #left: readonly number[] = [];
  /** The number of members in the last membership event. */
  #memberCount = 0;
  /** Resolved at each membership event, and when the ring ends. */
  readonly #changes = new Waiters();
  readonly #whenClosed = deferred<RingError | null>();

  /** The packet length by which the default window is scaled. */
  readonly #windowPacketBytes: number;
  #settings: TotemSettings;
  #config: TotemConfig;

  /** Use `createRing` instead of calling this. */
  constructor(
    driver: TotemDriver,
    options: {
      settings: TotemSettings;
      windowPacketBytes: number;
      maxQueuedBytes: number | undefined;
      forExecutive: boolean;
      onMemberList: () => void;
    },
  ) {
    const { settings, maxQueuedBytes = DEFAULT_QUEUED_BYTES, forExecutive } = options;
    const { groups } = driver.totem;
    this.nodeId = groups.nodeId;
    this.#driver = driver;
    this.#onMemberList = options.onMemberList;
    this.#settings = { ...settings };
    this.#windowPacketBytes = options.windowPacketBytes;
    this.#config = this.#configOf(settings);
    this.#dispatcher = new EventDispatcher(maxQueuedBytes, () => {
      const { tokenTimeoutMs, failureTimeoutMs } = this.#config;
      const limitMs =
        failureTimeoutMs === NO_FAILURE_TIMEOUT ? tokenTimeoutMs : Math.min(tokenTimeoutMs, failureTimeoutMs);
      // The token must return in time even if every member reads for this long.
      return limitMs / (this.#memberCount + 1);
    });
    const group = groups.join("ring", {
      deliver: (nodeId, message) => this.#deliver(nodeId, message),
      configurationChanged: (change) => this.#configurationChanged(change),
    });
    this.#multicasts = new MulticastQueue(groups, group);
    if (forExecutive) {
      this.#multicasts.close(
        new RingError(
          "CS_ERR_INVALID_PARAM",
          "multicast: the ring of an executive carries only the messages of its services",
        ),
      );
    }
    this.closed = this.#whenClosed.promise;
  }

  /**
   * Waits until the ring has at least `count` members, this node included. They then receive what this node multicasts,
   * unless they leave. It consumes no events, so it can be combined with listeners or iteration.
   * @throws RangeError if the member list has fewer nodes; RingError when this node leaves the ring; the signal's reason
   */
  async waitForMembers(
    count: number,
    options?: { readonly signal?: AbortSignal | undefined },
  ): Promise<void> {
    checkArgument("count", count, NUMBER);
    checkOptions(options, { signal: SIGNAL });
    const listed = this.#driver.members.length;
    if (!Number.isInteger(count) || count < 1 || count > listed)
      throw new RangeError(
        `count must be an integer between 1 and ${listed}, the length of the member list, but is ${count}`,
      );
    options?.signal?.throwIfAborted();
    while (this.#ended === null) {
      if (this.#memberCount >= count) return;
      await this.#changes.wait(options?.signal);
    }
    throw (await this.closed) ?? wasClosed();
  }

  /** The current members. Their membership event may not have been read yet. */
  get members(): readonly number[] {
    return this.#driver.totem.members;
  }

  get ringId(): RingId {
    return this.#driver.totem.ringId;
  }

  get counters(): Readonly<RingCounters> {
    return this.#driver.totem.counters;
  }

  /**
   * Multicasts a message to every member, this node included. Resolves when the message is queued; waits while 3 of the
   * queue's 4 MiB are full. A queued message is delivered unless this node dies or is closed first; `leave` waits for
   * it. Do not change `bytes` before the promise resolves.
   * @param bytes at most 1 MiB
   * @throws RingError when it is too long, this node has left the ring, or 10,000 calls are already waiting;
   *   TypeError when it is not a Uint8Array; the signal's reason when it aborts, and then the message is not sent
   */
  multicast(bytes: Uint8Array, options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.#multicasts.send(bytes, options?.signal);
  }

  /**
   * Queues the message at once if there is room and no other call waits.
   * @returns false when it was not queued, which is always the case once `leave` or `close` has been called
   * @throws RingError when it is too long, or the ring has ended with an error
   */
  tryMulticast(bytes: Uint8Array): boolean {
    return this.#multicasts.trySend(bytes);
  }

  /**
   * Waits until the messages received so far are safe: every member of the ring has them, and delivers them unless it
   * crashes. A node that has just been cut off can still receive its own messages, so wait for this before you act on
   * a message in a way that cannot be undone.
   * @param ringId that of the membership event before those messages
   * @returns false if that ring ends first or has ended; it is then unknown whether the members that left have them
   */
  whenSafe(ringId: RingId): Promise<boolean> {
    checkArgument("ringId", ringId, OBJECT);
    if (this.#ended !== null || !sameRing(ringId, this.ringId)) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#safeWaits.add(resolve);
      this.#driver.totem.groups.whenSafe((isSafe) => {
        this.#safeWaits.delete(resolve);
        resolve(isSafe);
      });
    });
  }

  /**
   * Calls `listener` for each event of a type. It runs during delivery, so keep it quick. Listeners added in the same
   * turn of the event loop as the first one also get the events that are already queued. If a ring with listeners
   * fails and has none for `error`, the error is thrown as an uncaught exception.
   * @returns a function that removes the listener
   * @throws RingError when the ring is being iterated: use either listeners or iteration
   */
  on<T extends keyof RingEvents>(type: T, listener: (event: RingEvents[T]) => void): () => void {
    checkArgument("listener", listener, FUNCTION);
    return this.#dispatcher.on(type, listener);
  }

  /**
   * Yields the events from where the last iteration stopped. Every event is taken once, by one iteration.
   * @throws the signal's reason when it aborts; RingError when the ring ended by an error or has listeners,
   *   CS_ERR_BUSY when another iteration waits for the next event
   */
  events(options?: { readonly signal?: AbortSignal }): AsyncGenerator<RingEvent, void, undefined> {
    return this.#dispatcher.events(options?.signal);
  }

  /** The same as `events()`. */
  [Symbol.asyncIterator](): AsyncGenerator<RingEvent, void, undefined> {
    return this.events();
  }

  /**
   * Replaces the member list while the ring runs. Do this on all members at about the same time. Nodes that
   * are no longer listed are cut off; if one of them is in the ring, the ring re-forms without it. New
   * nodes can join. Resolves when messages can be sent to the new members. Let a member `leave` before you remove it,
   * or the ring waits for it as for one that has died. The settings stay; default timeouts follow the list's length.
   * @throws RangeError for an invalid list, one in which this node is missing or has moved, or one whose default
   *   timeouts conflict with the settings; RingError when this node has left the ring; the transport's error when a
   *   new member cannot be sent to, in which case the ring still has the new list and its timeouts
   */
  async setMemberList(members: readonly Member[]): Promise<void> {
    if (this.#ended !== null) throw wasClosed();
    checkArgument("members", members, MEMBERS);
    requireDistinctAddresses(members);
    // The settings must suit the new length, and a refusal must come before any change.
    this.#configOf(this.#settings, members.length);
    try {
      await this.#applyIfValid(members).finally(() => this.#onMemberList());
    } catch (error) {
      // After any failure but an invalid list, the new list holds.
      if (!(error instanceof RangeError) && this.#ended === null) this.reconfigure({});
      throw error;
    }
    // An empty change recomputes the default timeouts.
    this.reconfigure({});
  }

  /**
   * Passes a list to the driver, which takes it before the transport has checked it. If the transport refuses it, the
   * former list is back before the ring's next turn, so that no member is dropped.
   */
  async #applyIfValid(members: readonly Member[]): Promise<void> {
    const driver = this.#driver;
    const before = driver.members;
    const applied = driver.setMemberList(members);
    const taken = driver.members;
    try {
      await applied;
    } catch (error) {
      if (!(error instanceof RangeError) || taken === before) throw error;
      const former = this.#formerOfRefused.get(before) ?? before;
      this.#formerOfRefused.set(taken, former);
      const isSuperseded = driver.members !== taken;
      if (!isSuperseded) await driver.setMemberList(former);
      throw error;
    }
  }

  /**
   * Changes the given settings of this node while the ring runs, and keeps the others. The value undefined returns a
   * setting to the default of `createRing`. Defaults that derive from a changed setting follow it, as `consensusMs`
   * follows `tokenTimeoutMs`. `netMtuBytes` never changes. A running timer keeps its old value until it is set again.
   * @throws RangeError for an invalid setting, and then nothing is changed; RingError when this node has left the ring
   */
  reconfigure(changes: SettingChanges): void {
    if (this.#ended !== null) throw wasClosed();
    checkArgument("settings", changes, OBJECT);
    const settings = changedSettings(this.#settings, changes);
    const config = this.#configOf(settings);
    this.#settings = settings;
    this.#config = config;
    // Deferred, because a listener may call this during a delivery, when the ring must not be reconfigured.
    queueMicrotask(() => this.#driver.totem.reconfigure(config));
  }

  #configOf(settings: TotemSettings, memberCount = this.#driver.members.length): TotemConfig {
    return ringConfig(memberCount, withScaledWindow(settings, this.#windowPacketBytes));
  }

  /** Drops packets from and to these nodes, to test partitions. Each call replaces the previous list. */
  block(nodeIds: readonly number[]): void {
    checkArgument("nodeIds", nodeIds, NODE_IDS);
    this.#driver.transport.block(nodeIds);
  }

  /**
   * Leaves the ring, and notifies the others so that they need not wait for a timeout. First waits until every member has
   * the messages whose `multicast` has resolved, or until `timeoutMs` have passed; with 0 it leaves at once and drops
   * what is still queued. Calls of `multicast` fail from now on. Events continue until the node has left.
   * @param options.timeoutMs default 5000, because nothing is delivered while a new ring forms
   * @throws RangeError for an invalid `timeoutMs`
   */
  async leave(options: { readonly timeoutMs?: number } = {}): Promise<void> {
    checkOptions(options, { timeoutMs: CHECKED_LATER });
    const timeoutMs = options.timeoutMs ?? LEAVE_TIMEOUT_MS;
    checkTimeout(timeoutMs);
    this.#multicasts.close(wasClosed());
    await whenMulticastsAreSafe(this.#driver.totem, this.closed, timeoutMs);
    await this.#end(null, "leave");
  }

  /** Stops at once without notifying the others, as if the process had died. Also works while `leave` waits. */
  close(): Promise<void> {
    return this.#end(null, "stop");
  }

  /** Leaves the ring at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  /**
   * Leaves the ring because of a fatal error, without waiting for queued messages. `closed` resolves with the error, and
   * listeners or the iteration get it. It may be called during a delivery, and does nothing if the ring has ended.
   */
  fail(error: RingError): void {
    void this.#end(error, "leaveLater");
  }

  #end(error: RingError | null, ending: Ending): Promise<void> {
    this.#ended ??= this.#finish(error, ending);
    return this.#ended;
  }

  async #finish(error: RingError | null, ending: Ending): Promise<void> {
    this.#multicasts.close(error ?? wasClosed());
    this.#dispatcher.end(error);
    this.#changes.resolve();
    for (const resolve of this.#safeWaits) resolve(false);
    if (ending === "leaveLater") await Promise.resolve();
    if (ending !== "stop") this.#driver.totem.leave();
    await this.#driver.close();
    this.#whenClosed.resolve(error);
  }

  #deliver(nodeId: number, message: ByteSpan): void {
    this.#push({ type: "message", nodeId, data: message.copy() });
  }

  #configurationChanged({ kind, members, joined, left, ringId }: ConfigurationChange): void {
    if (kind === "transitional") {
      this.#left = left;
      return;
    }
    this.#push({ type: "membership", members: [...members], joined, left: this.#left, ringId });
    this.#memberCount = members.length;
    this.#changes.resolve();
  }

  #push(event: RingEvent): void {
    if (this.#ended !== null) return;
    const isWithinLimit = this.#dispatcher.push(event);
    if (isWithinLimit) return;
    this.fail(
      new RingError(
        "CS_ERR_NO_MEMORY",
        "unread events exceed maxQueuedBytes; consume them faster or raise the limit",
      ),
    );
  }
}

function wasClosed(): RingError {
  return new RingError("CS_ERR_BAD_HANDLE", "this node has left the ring");
}

/** The longest delay that `setTimeout` accepts. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;

/** @throws RangeError when the timeout is outside the range of a timer */
function checkTimeout(timeoutMs: number): void {
  if (timeoutMs >= 0 && timeoutMs <= TIMEOUT_MAX_MS) return;
  throw new RangeError(`timeoutMs must be between 0 and ${TIMEOUT_MAX_MS}, but is ${timeoutMs}`);
}

/** Resolves when every member has this node's multicasts, the ring has ended, or the timeout expires. */
async function whenMulticastsAreSafe(
  totem: Totem,
  ended: Promise<unknown>,
  timeoutMs: number,
): Promise<void> {
  if (timeoutMs === 0 || totem.multicastsSafe) return;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let cancel: () => void = () => undefined;
  const safe = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, timeoutMs);
    cancel = totem.groups.afterToken(() => {
      if (totem.multicastsSafe) resolve();
      return totem.multicastsSafe;
    });
  });
  await Promise.race([safe, ended]);
  clearTimeout(timer);
  cancel();
}
