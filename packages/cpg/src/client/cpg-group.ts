import { setImmediate as nextTurn } from "node:timers/promises";
import type { ByteSpan } from "@corosync/codec";
import {
  abortable,
  ask,
  CsError,
  type Events,
  encodeRequest,
  type IterationOptions,
  type ListenOptions,
  type ServiceConnector,
  type Session,
} from "@corosync/engine";
import {
  EVENT_BYTES,
  type EventOf,
  EventStream,
  type EventType,
  encodeBareRequest,
} from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { FlowControl } from "@corosync/ipc/internal";
import {
  BOOLEAN,
  checkOptions,
  expecting,
  NUMBER,
  type OptionSchemas,
  SIGNAL,
  signalOf,
} from "@corosync/support";
import { MAX_MESSAGE_BYTES, REQUEST_ID } from "../protocol/message-ids.ts";
import { leaveRequest } from "../protocol/requests.ts";
import type { CpgEvent } from "./cpg-event.ts";
import { deliveryToReceiver, deliveryToStream, warnOfMissed } from "./delivery.ts";
import { EventReader, type GroupObserver } from "./event-reader.ts";
import type { JoinOptions } from "./group-options.ts";
import { type Member, noteLeaving, requestJoin } from "./join-request.ts";
import { type GroupName, groupNameBytes, readLocalNodeId } from "./queries.ts";
import { Sender } from "./sender.ts";

const DEFAULT_MAX_ASSEMBLY_BYTES = 4 * MAX_MESSAGE_BYTES;
const DEFAULT_MAX_PENDING_BYTES = 1024 * 1024;

export const JOIN_OPTIONS: OptionSchemas<JoinOptions> = {
  receiver: expecting(
    "an object with a function message",
    (value) => typeof Object(value).message === "function",
  ),
  maxQueuedBytes: NUMBER,
  maxPendingBytes: NUMBER,
  maxAssemblyBytes: NUMBER,
  initialConfiguration: BOOLEAN,
  pid: NUMBER,
  signal: SIGNAL,
};

/**
 * - `joining`: this process's first join has not been delivered yet.
 * - `joined`: events are delivered.
 * - `disconnected`: the connection was lost, and the join on a new one has not been delivered yet.
 * - `closed`: the events have ended, although the last messages may still be on their way to the executive.
 */
type State = "joining" | "joined" | "disconnected" | "closed";

/**
 * This process's membership in a closed process group (CPG), as returned by `joinGroup` or `cluster.cpg.join`.
 *
 * Iterate over the object to receive the group's events, starting with this process's own join. Every member sees the
 * same messages and membership changes in the same order. If this process could not receive a long message, a `missed`
 * event is delivered in its place.
 */
export class CpgGroup implements Events<CpgEvent>, AsyncDisposable {
  readonly name: Uint8Array;
  readonly pid: number;
  /**
   * Resolves with null when this process has left or closed the group, or with the error if the connection broke. Read
   * the pending events before you await this promise, because this process's own leave is the last of those events.
   */
  readonly closed: Promise<Error | null>;
  readonly #options: JoinOptions;
  readonly #stream: EventStream<CpgEvent>;
  #state: State = "joining";
  /** Whether `leave` was called. A lost connection is then not restored. */
  #leaving = false;
  #nodeId = 0;
  #connection: ClientConnection | null = null;
  #session: Session | null = null;
  #reader: EventReader | null = null;
  /** Null until the join is delivered, and while disconnected. */
  #sender: Sender | null = null;
  /** Malformed events of former connections. */
  #earlierMalformed = 0;
  /** Multicasts fail with this while there is no sender. */
  #refusal = new CsError("CS_ERR_BAD_HANDLE", "cpg multicast");
  /** Why an event could not be delivered. No further events are delivered, and the group ends with this error. */
  #failure: CsError | null = null;
  /** Resolves when the connection has closed. The finalize request is sent only once. */
  #finalizing: Promise<void> | undefined;
  readonly #whenClosed = Promise.withResolvers<Error | null>();

  private constructor(name: Uint8Array, options: JoinOptions) {
    this.name = name;
    this.pid = options.pid;
    this.#options = options;
    this.#stream = new EventStream({
      ...(options.maxQueuedBytes === undefined ? {} : { maxBytes: options.maxQueuedBytes }),
      sizeOf: (event) => EVENT_BYTES + (event.type === "message" ? event.data.length : 0),
      unhandled: (event) => event.type === "missed" && warnOfMissed(name, event),
    });
    this.closed = this.#whenClosed.promise;
  }

  /**
   * Joins a group on a dedicated connection, which is closed together with the group. Resolves when this process's own
   * join has been delivered. That join is the group's first event.
   *
   * @throws CsError CS_ERR_EXIST if the pid is already in the group on this node, CS_ERR_NAME_TOO_LONG if the name
   *   exceeds 128 bytes, or any error of the connector
   * @throws the signal's reason if `options.signal` aborts
   */
  static async join(connector: ServiceConnector, name: GroupName, options: JoinOptions): Promise<CpgGroup> {
    checkOptions(options, JOIN_OPTIONS);
    const group = new CpgGroup(groupNameBytes(name, "cpg join"), options);
    group.#session = await connector.session(
      {
        resume: (connection, signal) => group.#resume(connection, signal),
        disconnected: (error) => group.#disconnected(error),
        closing: () => (group.#sender?.needsConnection ? group.#drainAndFinalize() : undefined),
        ended: (error) => group.#sessionEnded(error),
      },
      options.signal,
    );
    if (options.receiver !== undefined) {
      // No iteration will throw the error. The delay lets the caller add a listener even if the group fails at once.
      void group.closed.then((error) => error && setImmediate(() => group.#stream.reportError()));
    }
    return group;
  }

  /**
   * The id of the node that this process is connected to. The id changes only if the daemon restarts with another id.
   */
  get nodeId(): number {
    return this.#nodeId;
  }

  /**
   * True while multicasts have to wait, because the services are synchronizing after a membership change or because the
   * daemon's send queue is nearly full. Also true while the daemon is unavailable, in which case multicasts are
   * refused.
   */
  get flowControlled(): boolean {
    return this.#connection === null || this.#connection.flowControl !== FlowControl.open;
  }

  /**
   * Sends a message to every member of the group, including this process. Resolves when the message has been written to
   * the daemon's connection, without waiting for delivery. The daemon then sends the message even if this process is
   * killed. Do not modify `bytes` until the promise resolves.
   *
   * A loop that awaits each call makes one system call for each message. Calls that do not wait for each other share a
   * write, and so do the messages of `multicastBatch`.
   *
   * With an embedded node, the call resolves when the message is buffered. The cluster's `close` sends such messages.
   * So does an exit, within 10 s, if the node was opened with `self` and `peers`.
   *
   * A message longer than 1 MiB minus 1024 bytes is sent in fragments. If the group's membership changes between two
   * fragments, the message is sent again from the beginning.
   *
   * @throws CsError if the group is closed, or with one of these codes:
   * - CS_ERR_TOO_BIG: the message is longer than 256 MiB.
   * - CS_ERR_LIBRARY: the connection was lost before the daemon had read the message.
   * - CS_ERR_TRY_AGAIN: the client is disconnected from the daemon.
   * - CS_ERR_INTERRUPT: membership changes interrupted 16 attempts to send a fragmented message.
   * @throws the signal's reason if `options.signal` aborts in time to stop the message. No member receives the message
   *   in that case. After a later abort, the call resolves at once, and the message leaves as with `tryMulticast`.
   * @throws TypeError if `bytes` is not a Uint8Array
   */
  multicast(bytes: Uint8Array, options?: { readonly signal?: AbortSignal }): Promise<void> {
    if (this.#sender === null) return this.#refuse();
    return this.#sender.send(bytes, options);
  }

  /**
   * Sends the messages of `list` in order, as `multicast` does, but with a single promise for all of them. If
   * `options.signal` aborts, some of the messages may already have been sent.
   */
  multicastBatch(list: readonly Uint8Array[], options?: { readonly signal?: AbortSignal }): Promise<void> {
    if (this.#sender === null) return this.#refuse();
    return this.#sender.sendAll(list, options);
  }

  /**
   * Sends a message to the group if that is possible without waiting. The message leaves this process later.
   * `process.exit()` and an uncaught exception wait for that, but a signal that kills the process loses the message.
   *
   * @returns true if the message was sent, or false if the caller would have had to wait
   * @throws CsError CS_ERR_TOO_BIG if the message is so long that it needs fragments. A CsError is also thrown if the
   *   group is closed or disconnected.
   */
  tryMulticast(bytes: Uint8Array): boolean {
    if (this.#sender === null) throw this.#refusal;
    return this.#sender.trySend(bytes);
  }

  /**
   * Adds a listener for one type of event, and returns a function that removes the listener.
   *
   * Unless a `for await` loop is reading the group's events, an `error` without a listener is thrown, and a `missed`
   * event without a listener emits a process warning.
   *
   * @throws CsError if the group was joined with the option `receiver` and `type` is not `error`
   */
  on<T extends EventType<CpgEvent> | "error">(
    type: T,
    listener: (event: EventOf<CpgEvent, T>) => void,
    options?: ListenOptions,
  ): () => void {
    return (type === "error" ? this.#stream : this.#eventQueue).on(type, listener, options);
  }

  /**
   * Iterates over the group's events in order.
   *
   * @throws CsError if the connection broke, or if the group was joined with the option `receiver`
   */
  async *events(options?: IterationOptions): AsyncGenerator<CpgEvent, void, undefined> {
    yield* this.#eventQueue.events(options);
  }

  /**
   * Iterates over the group's events in order. Each step yields an array of the events that have arrived.
   *
   * @throws CsError if the connection broke, or if the group was joined with the option `receiver`
   */
  async *batches(options?: IterationOptions): AsyncGenerator<CpgEvent[], void, undefined> {
    yield* this.#eventQueue.batches(options);
  }

  /** The same as `events()`. */
  [Symbol.asyncIterator](): AsyncGenerator<CpgEvent, void, undefined> {
    return this.events();
  }

  /** The number of events from the daemon that were dropped because they could not be decoded. */
  get malformedEvents(): number {
    return this.#earlierMalformed + (this.#reader?.malformed ?? 0);
  }

  /**
   * Leaves the group, and resolves when the daemon has accepted the request. Events continue to arrive up to this
   * process's own leave, and then the iteration ends. The process may join the group again at once. Aborting
   * `options.signal` only ends the wait: the process still leaves the group.
   */
  async leave(options?: { readonly signal?: AbortSignal }): Promise<void> {
    signalOf(options)?.throwIfAborted();
    const isFirstLeave = !this.#leaving;
    this.#leaving = true;
    const sender = this.#sender;
    const connection = this.#connection;
    if (sender === null || connection === null) return this.close();
    const request = encodeRequest(REQUEST_ID.leave, leaveRequest, { name: this.name, pid: this.pid });
    // After an earlier leave, the member with this pid may be a new one, which is staying.
    if (isFirstLeave) void this.closed.then(noteLeaving(this.#member));
    const leaving = sender
      .drain(new CsError("CS_ERR_NOT_EXIST", "cpg multicast after leave"))
      .then(() => ask(connection, request, "cpg leave"));
    await abortable(leaving, options?.signal);
  }

  /**
   * Leaves the group without waiting for the remaining events. The other members see this as if the process had died,
   * with the reason `procDown`.
   *
   * Messages that were multicast before this call are sent first. If the ring is stalled, `close` stops waiting for
   * those messages after 30 to 60 s, and the `multicast` calls that are still pending reject.
   */
  close(): Promise<void> {
    void this.#drainAndFinalize();
    return this.#endSession();
  }

  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #member(): Member {
    return { name: this.name, nodeId: this.#nodeId, pid: this.pid };
  }

  /** @throws CsError if the events go to a receiver instead */
  get #eventQueue(): EventStream<CpgEvent> {
    if (this.#options.receiver !== undefined)
      throw new CsError("CS_ERR_INVALID_PARAM", "cpg events", {
        advice: "The group was joined with a receiver, which gets all its events.",
      });
    return this.#stream;
  }

  /** Rejects a multicast. A program may retry at once while disconnected, and the reconnect needs the event loop. */
  async #refuse(): Promise<never> {
    const refusal = this.#refusal;
    if (this.#state === "disconnected") await nextTurn();
    throw refusal;
  }

  /** Joins the group on a new connection, initially or after a reconnect. */
  async #resume(connection: ClientConnection, signal: AbortSignal): Promise<void> {
    this.#connection = connection;
    this.#nodeId = await readLocalNodeId(connection, signal);
    const joined = Promise.withResolvers<void>();
    const observer = this.#observer(connection, joined.resolve);
    const { initialConfiguration = true } = this.#options;
    const reader = new EventReader(this.#member, observer, {
      maxAssemblyBytes: this.#options.maxAssemblyBytes ?? DEFAULT_MAX_ASSEMBLY_BYTES,
      initialConfiguration,
    });
    this.#earlierMalformed = this.malformedEvents;
    this.#reader = reader;
    void connection.closed.then((error) => joined.reject(error ?? new CsError("CS_ERR_LIBRARY", "cpg join")));
    // This is no unhandled rejection if the request fails first, because the request's error is thrown instead.
    joined.promise.catch(() => undefined);
    connection.onEvent = (event) => this.#take(reader, event);
    try {
      await requestJoin(connection, this.#member, initialConfiguration, signal);
      await abortable(joined.promise, signal);
    } catch (error) {
      // The join may have been delivered before its request failed. The session closes this connection in any case.
      if (this.#state === "joined")
        this.#disconnected(new CsError("CS_ERR_LIBRARY", "cpg join", { cause: error }));
      throw error;
    }
  }

  #observer(connection: ClientConnection, onJoined: () => void): GroupObserver {
    const { receiver } = this.#options;
    const delivery =
      receiver === undefined ? deliveryToStream(this.#stream) : deliveryToReceiver(receiver, this.name);
    return {
      ...delivery,
      ownJoin: () => {
        this.#ownJoin(connection);
        onJoined();
      },
      ownLeave: () => {
        this.#failMulticasts(new CsError("CS_ERR_NOT_EXIST", "cpg group was left"));
        this.#endEvents();
        void this.#endSession();
      },
      tooBig: () => this.#fail(new CsError("CS_ERR_NO_MEMORY", "cpg message assembly")),
    };
  }

  #take(reader: EventReader, event: ByteSpan): void {
    if (this.#state === "closed" || this.#failure !== null) return;
    try {
      reader.take(event);
    } catch (error) {
      this.#failure ??=
        error instanceof CsError ? error : new CsError("CS_ERR_LIBRARY", "cpg receiver", { cause: error });
      throw error;
    }
  }

  #ownJoin(connection: ClientConnection): void {
    if (this.#state === "disconnected") {
      this.#options.receiver?.reconnected?.();
      this.#stream.push({ type: "reconnected" });
    }
    this.#state = "joined";
    this.#stream.flow = connection;
    this.#sender = new Sender(connection, {
      maxPendingBytes: this.#options.maxPendingBytes ?? DEFAULT_MAX_PENDING_BYTES,
    });
  }

  #disconnected(error: CsError): void {
    // A group that has ended, or is about to, is not joined again.
    if (this.#state === "closed" || this.#leaving || this.#failure !== null) {
      void this.#session?.close();
      return;
    }
    this.#state = "disconnected";
    this.#sender?.fail(error);
    this.#sender = null;
    this.#connection = null;
    this.#refusal = new CsError("CS_ERR_TRY_AGAIN", "cpg multicast while disconnected", {
      cause: error,
    });
    this.#stream.flow = null;
    this.#options.receiver?.disconnected?.(error);
    this.#stream.push({ type: "disconnected", error });
  }

  #endEvents(): void {
    this.#state = "closed";
    this.#stream.end(null);
  }

  /** Ends the events, refuses further multicasts, and closes the connection after those that are queued. */
  #drainAndFinalize(): Promise<void> | undefined {
    this.#refusal = new CsError("CS_ERR_BAD_HANDLE", "cpg group was closed");
    const sent = this.#sender?.drainAndConfirm(this.#refusal);
    this.#endEvents();
    // On a paused connection, the last responses could be stuck behind events that nobody reads any more.
    this.#connection?.resume();
    return this.#finalize(sent);
  }

  #failMulticasts(error: CsError): void {
    this.#sender?.fail(error);
    if (this.#sender === null) this.#refusal = error;
  }

  async #endSession(): Promise<void> {
    await this.#finalize();
    await this.#session?.close();
  }

  /**
   * Closes the connection with a finalize request. Requests are handled in order, so its response confirms all earlier
   * multicasts.
   * @param after delays the request until it resolves
   */
  #finalize(after?: Promise<void>): Promise<void> | undefined {
    const request = encodeBareRequest(REQUEST_ID.finalize);
    this.#finalizing ??= this.#connection?.close(after?.then(() => request) ?? request);
    return this.#finalizing;
  }

  #sessionEnded(error: Error | null): void {
    const failure = this.#state === "closed" ? null : (this.#failure ?? error);
    const cause = failure === null ? {} : { cause: failure };
    if (failure instanceof CsError) this.#failMulticasts(failure);
    else this.#failMulticasts(new CsError("CS_ERR_LIBRARY", "cpg multicast", cause));
    this.#state = "closed";
    this.#stream.end(failure);
    this.#whenClosed.resolve(failure);
  }

  /** Ends the group when a message cannot be delivered, because continuing would leave a gap in the order. */
  #fail(error: CsError): void {
    this.#failure = error;
    this.#failMulticasts(error);
    this.#connection?.resume();
    // The group ends only when the executive has confirmed the leave, so that the program can join again at once.
    void this.#endSession();
  }
}
