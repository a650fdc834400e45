import type { ByteSpan } from "@corosync/codec";
import {
  CHECKED_LATER,
  checkArgument,
  checkOptions,
  FUNCTION,
  NUMBER,
  OBJECT,
  SIGNAL,
  signalOf,
  Waiters,
} from "@corosync/support";
import type { ConfigurationChange, RingId } from "@corosync/virtual-synchrony";
import type { TotemDriver } from "../driver.ts";
import { requireDistinctAddresses } from "../member-list.ts";
import type { RingCounters } from "../ring/counters.ts";
import { NO_FAILURE_TIMEOUT, type TotemConfig, type TotemSettings } from "../ring/totem-config.ts";
import type { Member } from "../transport/transport.ts";
import { sameRing } from "../wire/ring-id-field.ts";
import { EventDispatcher } from "./event-dispatcher.ts";
import type { RingEvent, RingEvents } from "./event-queue.ts";
import { checkTimeout, leaveTimeoutMs, waitForTokens } from "./leave-wait.ts";
import { MulticastQueue } from "./multicast-queue.ts";
import { checkMembers, NODE_IDS } from "./option-schemas.ts";
import { RingError } from "./ring-error.ts";
import { changedSettings, ringConfig, type SettingChanges } from "./ring-settings.ts";
import { withScaledWindow } from "./scaled-window.ts";

const DEFAULT_QUEUED_BYTES = 64 * 1024 * 1024;

/**
 * - "leave": the node notifies the others at once
 * - "leaveLater": it does so in a microtask, because the protocol is in the middle of a call, such as a token visit
 * - "stop": it notifies nobody, as if its process had died
 */
type Ending = "leave" | "leaveLater" | "stop";

/**
 * This node's connection to a ring, as returned by `createRing`. To receive messages and membership changes, either
 * iterate over the object with `for await`, or add listeners with `on`. All members receive the events in the same
 * order. The first event is the membership event of the first ring.
 *
 * When the membership changes, every node that moves to the new ring receives all messages of the old ring before the
 * membership event. Messages that are still queued, or only partly sent, are sent in the new ring, and are delivered to
 * all members of the new ring after the membership event. Members that stay together therefore see the same events, and
 * a new member misses nothing that follows its first event.
 */
export class JoinedRing implements AsyncIterable<RingEvent>, AsyncDisposable {
  readonly nodeId: number;
  /**
   * A promise that resolves when this node has left the ring. The value is the error that made the node leave, or null
   * after `leave` or `close`. The promise never rejects.
   */
  readonly closed: Promise<RingError | null>;
  readonly #driver: TotemDriver;
  /** Whether the ring carries only the messages of an executive, for which no call of `multicast` has resolved. */
  readonly #forExecutive: boolean;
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
  readonly #whenClosed = Promise.withResolvers<RingError | null>();

  /** The packet length by which the default window is scaled. */
  readonly #windowPacketBytes: number;
  #settings: TotemSettings;
  #config: TotemConfig;

  /** Do not call this constructor directly. Use `createRing` instead. */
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
    this.#forExecutive = forExecutive;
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
   * Waits until the ring has at least `count` members, including this node. Those members then receive every message
   * that this node multicasts, unless they leave. The method consumes no events, so it can be combined with listeners
   * or with iteration.
   * @throws RangeError if `count` is less than 1, or greater than the length of the member list
   * @throws RingError if this node leaves the ring while waiting
   * @throws the signal's reason if the signal aborts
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

  /**
   * The node ids of the current ring's members, in ascending order. The list can be newer than the last membership
   * event that your program has read.
   */
  get members(): readonly number[] {
    return this.#driver.totem.members;
  }

  /**
   * The id of the current ring. During a membership change, this can already be the id of the ring that is being
   * formed.
   */
  get ringId(): RingId {
    return this.#driver.totem.ringId;
  }

  /** This node's protocol statistics, such as the numbers of packets sent, received and retransmitted. */
  get counters(): Readonly<RingCounters> {
    return this.#driver.totem.counters;
  }

  /**
   * Multicasts a message to every member, including this node. The promise resolves when the message is in the send
   * queue. The queue holds 4 MiB. Once 3 MiB are in use, further calls wait until some of the queued messages have been
   * sent.
   *
   * A queued message is delivered unless this node is closed first, or its process ends; `leave` waits for queued
   * messages. Do not modify `bytes` before the promise has resolved.
   * @param bytes the message, at most 1 MiB long
   * @throws RingError if the message is too long, if this node has left the ring, or if 10,000 calls are already
   *   waiting
   * @throws TypeError if `bytes` is not a Uint8Array
   * @throws the signal's reason if the signal aborts; the message is then not sent
   */
  multicast(bytes: Uint8Array, options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.#multicasts.send(bytes, options);
  }

  /**
   * Multicasts a message without waiting. The message is queued only if the send queue has room and no call of
   * `multicast` is waiting.
   * @returns true if the message was queued. The result is always false after `leave` or `close` has been called.
   * @throws RingError if the message is too long, or if the ring has ended with an error
   */
  tryMulticast(bytes: Uint8Array): boolean {
    return this.#multicasts.trySend(bytes);
  }

  /**
   * Waits until the messages that this node has received so far are safe. A message is safe when every member of the
   * ring has a copy, and will therefore deliver it unless that member crashes.
   *
   * A node that has just been cut off from the other nodes can still receive its own messages. Wait for this method
   * before you act on a message in a way that cannot be undone.
   * @param ringId the `ringId` of the membership event that preceded those messages
   * @returns true if the messages are safe, or false if that ring has ended first. After false, it is unknown whether
   *   the members that left have received the messages.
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
   * Adds a listener for the event "message", "membership" or "error". Listeners run synchronously during delivery, so
   * they should return quickly.
   *
   * Events are queued until the first "message" or "membership" listener is added. That listener receives the queued
   * events, and so do the listeners that are added right after it, with no `await` in between. If a ring with listeners
   * fails and has no "error" listener, the error is thrown as an uncaught exception.
   * @returns a function that removes the listener
   * @throws RingError if a "message" or "membership" listener is added to a ring that is being iterated; use either
   *   these listeners or iteration, but not both
   */
  on<T extends keyof RingEvents>(type: T, listener: (event: RingEvents[T]) => void): () => void {
    checkArgument("listener", listener, FUNCTION);
    return this.#dispatcher.on(type, listener);
  }

  /**
   * Returns an async iterator over the ring's events. The iterator continues where the previous iteration stopped, so
   * each event is yielded only once.
   * @throws the signal's reason if the signal aborts
   * @throws RingError if the ring has ended with an error, or has listeners. The code is CS_ERR_BUSY if another
   *   iterator is already waiting for the next event.
   */
  events(options?: { readonly signal?: AbortSignal }): AsyncGenerator<RingEvent, void, undefined> {
    return this.#dispatcher.events(signalOf(options));
  }

  /** Returns an async iterator over the ring's events, as `events()` does. */
  [Symbol.asyncIterator](): AsyncGenerator<RingEvent, void, undefined> {
    return this.events();
  }

  /**
   * Replaces the member list while the ring is running. Call this method on all members at about the same time. The
   * promise resolves when messages can be sent to the new members.
   *
   * Newly listed nodes can join. Nodes that are no longer listed are cut off, and if such a node is in the ring, a new
   * ring forms without it. Let a member `leave` before you remove it from the list. Otherwise the ring waits for the
   * member as if it had crashed.
   *
   * Explicit settings are kept. Default timeouts are recomputed for the length of the new list.
   * @throws RangeError if the list is invalid, omits this node, changes this node's address, or results in default
   *   timeouts that conflict with the explicit settings; or if it adds a non-loopback address to a ring that has
   *   neither a secret nor `insecure`
   * @throws RingError if this node has left the ring
   * @throws the transport's error if the transport cannot send to a new member. The new list and its timeouts are in
   *   effect nevertheless.
   */
  async setMemberList(members: readonly Member[]): Promise<void> {
    if (this.#ended !== null) throw wasClosed();
    checkMembers(members);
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
   * Changes the given settings on this node while the ring is running. All other settings keep their values. Pass
   * `undefined` to reset a setting to the default that `createRing` uses.
   *
   * Defaults that are derived from a changed setting are recomputed. For example, the default of `consensusMs` follows
   * `tokenTimeoutMs`. A new value of `netMtuBytes` has no effect. A timer that is already running keeps its old timeout
   * until it is restarted.
   * @throws RangeError if a setting is invalid; nothing is changed then
   * @throws RingError if this node has left the ring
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

  /**
   * Simulates a network partition for tests, by dropping all packets from and to the given nodes. Each call replaces
   * the previous list, so `block([])` ends the partition.
   */
  block(nodeIds: readonly number[]): void {
    checkArgument("nodeIds", nodeIds, NODE_IDS);
    this.#driver.transport.block(nodeIds);
  }

  /**
   * Leaves the ring gracefully, and notifies the other members so that they do not have to wait for a timeout.
   *
   * The method first waits until every member has the messages whose `multicast` call has resolved, or until
   * `timeoutMs` have passed. Further calls of `multicast` fail. Events continue to arrive until the node has left.
   * @param options.timeoutMs the maximum wait in milliseconds. The default outlasts a membership change, during which
   *   nothing is delivered. It is twice the sum of `tokenTimeoutMs` and `consensusMs`, and at least 5000. With three
   *   members and default settings, that is 16 s.
   * @throws RingError if some members may lack a message. The node has left in that case too. The code is CS_ERR_TIMEOUT,
   *   or CS_ERR_LIBRARY if `close` or an error ended the wait.
   * @throws RangeError if `timeoutMs` is invalid
   */
  async leave(options: { readonly timeoutMs?: number } = {}): Promise<void> {
    checkOptions(options, { timeoutMs: CHECKED_LATER });
    const timeoutMs = options.timeoutMs ?? leaveTimeoutMs(this.#config);
    checkTimeout(timeoutMs);
    if (this.#ended !== null) return await this.#ended;
    this.#multicasts.close(wasClosed());
    const { totem } = this.#driver;
    const isSafe = await waitForTokens(totem, () => totem.multicastsSafe, timeoutMs, this.closed);
    const wasStopped = this.#ended !== null;
    await this.#end(null, "leave");
    if (isSafe || this.#forExecutive) return;
    const loss = "leave: the last messages of this node may be lost, because";
    if (wasStopped)
      throw new RingError("CS_ERR_LIBRARY", `${loss} the node was stopped while it was sending them`);
    throw new RingError(
      "CS_ERR_TIMEOUT",
      `${loss} the other members did not confirm them within ${timeoutMs} ms`,
    );
  }

  /**
   * Stops this node immediately without notifying the other members, as if the process had crashed. The method can also
   * be called while `leave` is waiting.
   */
  close(): Promise<void> {
    return this.#end(null, "stop");
  }

  /** Leaves the ring at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  /**
   * Leaves the ring because of a fatal error, without waiting for queued messages. `closed` resolves with the error,
   * and the "error" listeners or the iterator receive the error too. The method may be called while a message is being
   * delivered, and does nothing if this node has already left.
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
