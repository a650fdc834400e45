import type { ByteSpan } from "@corosync/codec";
import { NOT_NEGATIVE, type OptionSchemas, POSITIVE } from "@corosync/support";
import type { ByteChannel, ByteSink, TaskScheduler } from "../protocol/byte-channel.ts";
import { type ClientConnection, FlowControl } from "../protocol/connection.ts";
import { CsError } from "../protocol/cs-error.ts";
import { FLOW_CONTROL_BYTES, FrameType, frameTypeName, ProtocolError } from "../protocol/frame.ts";
import type { FrameReader } from "../protocol/frame-reader.ts";
import { checkMessage, REQUEST_HEADER_BYTES, RESPONSE_HEADER_BYTES } from "../protocol/message.ts";
import { ChunkPool, OutputBuffer } from "../protocol/output-buffer.ts";
import { CoalescedTask, Timer } from "../protocol/scheduling.ts";
import type { HandshakeResult } from "./client-handshake.ts";
import { ClientOutbox } from "./outbox.ts";
import { HeldEvents, ResponseQueue } from "./queues.ts";

/** The buffer limits and timeouts of a client's connection to a server. */
export interface ClientLimits {
  /**
   * The low-water mark for backpressure: `drained` resolves when at most this many bytes are waiting to be sent.
   * Defaults to 256 KiB.
   */
  readonly lowWaterBytes: number;
  /**
   * The maximum number of bytes that may be waiting to be sent. A `send` or `request` that would exceed this limit
   * fails with CS_ERR_TRY_AGAIN. Defaults to 64 MiB.
   */
  readonly pendingBytes: number;
  /**
   * The maximum number of requests that may be waiting for a response. Further requests fail with CS_ERR_TRY_AGAIN.
   * Defaults to 65536.
   */
  readonly outstandingRequests: number;
  /**
   * The maximum number of bytes of events that a paused client buffers. A paused client still has to read events while
   * it is waiting for a response or for `drained`. Defaults to 64 MiB.
   */
  readonly heldBytes: number;
  /**
   * How long `close` waits for the server to disconnect after all data has been sent, in milliseconds. Defaults to
   * 2000.
   */
  readonly lingerMs: number;
  /**
   * How long the connection may stall before it is aborted, in milliseconds. Defaults to 30000. A connection is stalled
   * in either of these cases:
   *
   * - The server is reading none of the data that `close`, or a process that is exiting, is still sending.
   * - The program is waiting for a response, but is not reading the events that precede the response.
   */
  readonly stallTimeoutMs: number;
}

export const CLIENT_LIMITS: OptionSchemas<ClientLimits> = {
  lowWaterBytes: NOT_NEGATIVE,
  pendingBytes: POSITIVE,
  outstandingRequests: POSITIVE,
  heldBytes: NOT_NEGATIVE,
  lingerMs: NOT_NEGATIVE,
  stallTimeoutMs: NOT_NEGATIVE,
};

const DEFAULT_CLIENT_LIMITS: ClientLimits = {
  lowWaterBytes: 256 * 1024,
  pendingBytes: 64 * 1024 * 1024,
  outstandingRequests: 65_536,
  heldBytes: 64 * 1024 * 1024,
  lingerMs: 2000,
  stallTimeoutMs: 30_000,
};

/**
 * A server cannot tell a client whose socket is full why it disconnects it. To the client that looks the same as a node
 * that has stopped, so the advice names both causes.
 */
const LOST_ADVICE =
  "Either the node has stopped, or it has disconnected this program, for example because of a backlog of unread events. " +
  "The node's log shows the cause. If the cause was a backlog, read events faster, or raise system.ipc_backlog_limit.";
/** The errors of a socket whose other end has been closed. */
const CLOSED_BY_SERVER: readonly unknown[] = ["ECONNRESET", "EPIPE"];

interface DrainWaiter {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** `closing` lasts from `close`, or from a failure, until the channel is gone. */
type State = "open" | "closing" | "closed";

/** The client's end of a connection over any kind of channel. */
export class IpcClient implements ClientConnection, ByteSink {
  readonly maxMessageBytes: number;
  readonly closed: Promise<Error | null>;
  readonly outbox: ClientOutbox | undefined;
  onEvent: ((event: ByteSpan) => void) | null = null;
  #flowControl: number = FlowControl.open;
  readonly #channel: ByteChannel;
  readonly #loop: TaskScheduler;
  readonly #limits: ClientLimits;
  readonly #reader: FrameReader;
  readonly #output: OutputBuffer;
  readonly #held: HeldEvents;
  readonly #responses = new ResponseQueue();
  #drains: DrainWaiter[] = [];
  #state: State = "open";
  /** The number of completed writes. Unlike `pendingBytes`, it shows progress while the program still sends. */
  #writes = 0;
  /** Whether the program has paused the delivery of events. */
  #paused = false;
  /** Whether the server has disconnected. The remaining events are then delivered even while paused. */
  #serverGone = false;
  #channelPaused = false;
  /** Why the connection has failed; null while it works, and after an orderly close. */
  #error: Error | null = null;
  readonly #whenClosed = Promise.withResolvers<Error | null>();
  /** Resolves when the channel is gone. After a failure, that is later than `closed`. */
  readonly #whenGone = Promise.withResolvers<void>();
  /** Runs while a response is stuck behind events that the program does not read. */
  readonly #stallTimer: Timer;
  /** Runs after `close`, until the server has read the remaining data and disconnected. */
  readonly #lingerTimer: Timer;
  /** Sends and receives in a later turn of the event loop. */
  readonly #nextTurn: CoalescedTask;
  /** Does the same as soon as the program yields, so that the messages it has sent leave in one batch. */
  readonly #afterSend: CoalescedTask;

  constructor(
    channel: ByteChannel,
    handshake: HandshakeResult,
    loop: TaskScheduler,
    limits?: Partial<ClientLimits>,
  ) {
    this.#channel = channel;
    this.#loop = loop;
    this.#limits = { ...DEFAULT_CLIENT_LIMITS, ...limits };
    this.maxMessageBytes = handshake.maxMessageBytes;
    this.#reader = handshake.reader;
    this.#output = new OutputBuffer(new ChunkPool(), (bytes) => channel.write(bytes));
    this.#held = new HeldEvents(this.#limits.heldBytes);
    this.#stallTimer = new Timer(loop);
    this.#lingerTimer = new Timer(loop);
    const work = () => this.#work();
    const soon = loop.soon?.bind(loop);
    this.#nextTurn = new CoalescedTask((run) => loop.schedule(run), work);
    this.#afterSend = soon === undefined ? this.#nextTurn : new CoalescedTask(soon, work);
    this.outbox =
      channel.flushNow &&
      new ClientOutbox(this.#output, channel, () => this.#afterSend.request(), this.#limits.stallTimeoutMs);
    this.closed = this.#whenClosed.promise;
    if (handshake.reader.bufferedBytes > 0) this.#wake();
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  get flowControl(): number {
    return this.#channel.flowControl ?? this.#flowControl;
  }

  get pendingBytes(): number {
    return this.#output.pendingBytes;
  }

  /** @throws CsError when the length is out of bounds, too much is pending or the connection is gone */
  send(length: number): ByteSpan {
    this.#checkOpen("send");
    if (length > this.maxMessageBytes)
      throw new CsError("CS_ERR_TOO_BIG", `send of ${length} bytes (the limit is ${this.maxMessageBytes})`);
    if (length < REQUEST_HEADER_BYTES)
      throw new CsError(
        "CS_ERR_INVALID_PARAM",
        `send of ${length} bytes (the minimum is ${REQUEST_HEADER_BYTES})`,
      );
    if (this.#output.pendingBytes + length > this.#limits.pendingBytes)
      throw new CsError("CS_ERR_TRY_AGAIN", "send");
    this.#afterSend.request();
    return this.#output.reserve(FrameType.request, length);
  }

  request(bytes: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      if (this.#responses.length >= this.#limits.outstandingRequests)
        throw new CsError("CS_ERR_TRY_AGAIN", "request");
      this.send(bytes.length).write(0, bytes);
      this.#responses.push(resolve, reject);
      this.#channel.expectResponse?.();
    });
  }

  /** Passes all buffered requests to the channel now, instead of at the end of the turn. */
  flush(): void {
    if (this.#state === "open") this.#output.flushAll();
  }

  async drained(): Promise<void> {
    this.#checkOpen("drained");
    if (this.pendingBytes <= this.#limits.lowWaterBytes) return;
    await new Promise<void>((resolve, reject) => {
      this.#drains.push({ resolve, reject });
      this.#wake();
    });
  }

  pause(): void {
    this.#paused = true;
    this.#wake();
  }

  resume(): void {
    this.#paused = false;
    this.#stallTimer.cancel();
    this.#wake();
  }

  /** Reads the remaining data even while paused, so that the end of the connection is reached. */
  peerDisconnected(): void {
    this.#serverGone = true;
    this.#wake();
  }

  async close(lastRequest?: Uint8Array | Promise<Uint8Array>): Promise<void> {
    if (lastRequest !== undefined) await this.#sendLastRequest(lastRequest);
    if (this.#state === "open") {
      this.#state = "closing";
      this.#output.flushAll();
      this.#rejectAll(new CsError("CS_ERR_LIBRARY", "the connection was closed"));
      this.#channel.end();
      this.#setChannelPaused(false);
      this.#linger();
    }
    await this.#whenGone.promise;
  }

  /** Sends a last request and waits for the response. Aborts the connection if the server stalls for too long. */
  async #sendLastRequest(request: Uint8Array | Promise<Uint8Array>): Promise<void> {
    const response = "then" in request ? request.then((bytes) => this.request(bytes)) : this.request(request);
    const timer = new Timer(this.#loop);
    const watch = (before: number): void => {
      timer.start(this.#limits.stallTimeoutMs, () => {
        if (this.#writes > before) {
          watch(this.#writes);
          return;
        }
        this.#state = "closing";
        this.#rejectAll(new CsError("CS_ERR_LIBRARY", "the server did not respond in time"));
        this.#channel.destroy();
      });
    };
    watch(this.#writes);
    // The connection is closed whether or not the request succeeds.
    await response.catch(() => undefined);
    timer.cancel();
  }

  /** Aborts a closing connection when the server neither reads the remaining data nor disconnects in time. */
  #linger(): void {
    const before = this.pendingBytes;
    const { lingerMs, stallTimeoutMs } = this.#limits;
    this.#stallTimer.cancel();
    this.#lingerTimer.start(before === 0 ? lingerMs : stallTimeoutMs, () => {
      if (this.pendingBytes < before) this.#linger();
      else this.#channel.destroy();
    });
  }

  received(bytes: Uint8Array): void {
    if (this.#state !== "open") return;
    this.#reader.push(bytes);
    this.#handleInput();
  }

  written(): void {
    this.#output.written();
    this.outbox?.written();
    this.#writes++;
    if (this.#state === "closing" && this.#error === null && this.pendingBytes === 0) this.#linger();
    if (this.#state !== "open") return;
    if (this.#output.queuedBytes > 0) this.#wake();
    if (this.#drains.length === 0 || this.pendingBytes > this.#limits.lowWaterBytes) return;
    const drains = this.#drains;
    this.#drains = [];
    for (const drain of drains) drain.resolve();
  }

  ended(error: Error | null): void {
    if (this.#state !== "open") this.#channel.destroy();
    else if (error === null) this.#lost(new Error("the server closed the connection"));
    else if ("code" in error && CLOSED_BY_SERVER.includes(error.code)) this.#lost(error);
    else this.#fail(error);
  }

  gone(): void {
    this.#stallTimer.cancel();
    this.#lingerTimer.cancel();
    if (this.#state === "open") this.#lost(new Error("the connection broke"));
    this.#state = "closed";
    this.#output.drop();
    this.outbox?.fail(this.#error ?? new CsError("CS_ERR_LIBRARY", "the connection was closed"));
    this.#whenClosed.resolve(this.#error);
    this.#whenGone.resolve();
  }

  #checkOpen(operation: string): void {
    if (this.#state === "open") return;
    throw new CsError("CS_ERR_LIBRARY", operation, {
      cause: this.#error ?? new Error("the connection was closed"),
    });
  }

  #wake(): void {
    if (this.#state === "open") this.#nextTurn.request();
  }

  #work(): void {
    if (this.#state !== "open") return;
    this.#output.flush();
    this.outbox?.batchEnded();
    this.#handleInput();
  }

  #handleInput(): void {
    try {
      let mayHaveMore = true;
      while (mayHaveMore && this.#state === "open") mayHaveMore = this.#handleNext();
    } catch (error) {
      this.#fail(error instanceof Error ? error : new Error(String(error)));
    }
  }

  get #isHoldingEvents(): boolean {
    return this.#paused && !this.#serverGone;
  }

  /** The client keeps reading meanwhile, because the server may not read requests until its events have been read. */
  get #isWaitingToSend(): boolean {
    return this.#drains.length > 0 || this.outbox?.isBlocked === true;
  }

  /** Handles the next held event or received frame. Returns false if none can be handled now. */
  #handleNext(): boolean {
    if (!this.#isHoldingEvents) {
      const held = this.#held.take();
      if (held !== null) {
        this.onEvent?.(held);
        return true;
      }
    }
    const wanted = !this.#isHoldingEvents || this.#responses.length > 0 || this.#isWaitingToSend;
    if (wanted && this.#reader.peek()) {
      const isConsumed = this.#consumeFrame();
      if (!isConsumed) this.#setChannelPaused(true);
      return isConsumed;
    }
    this.#setChannelPaused(!wanted);
    return false;
  }

  /** Consumes the reader's current frame. Returns false if the frame must wait until `resume`. */
  #consumeFrame(): boolean {
    const { type, body } = this.#reader;
    if (type === FrameType.event) {
      checkMessage("event", body, RESPONSE_HEADER_BYTES);
      if (this.#isHoldingEvents) {
        const isKept = this.#held.keep(body);
        if (!isKept) {
          this.#startStallTimer();
          return false;
        }
      }
      this.#reader.advance();
      if (!this.#isHoldingEvents) this.onEvent?.(body);
    } else if (type === FrameType.response) {
      checkMessage("response", body, RESPONSE_HEADER_BYTES);
      const wasAwaited = this.#responses.resolveNext(body.copy());
      if (!wasAwaited)
        throw new ProtocolError("the server sent a response, but no request was waiting for one");
      this.#reader.advance();
    } else if (type === FrameType.flowControl && body.length === FLOW_CONTROL_BYTES) {
      this.#flowControl = body.u32(0);
      this.#reader.advance();
    } else
      throw new ProtocolError(
        `unexpected ${frameTypeName(type)} frame of ${body.length} bytes from the server`,
      );
    return true;
  }

  /** Starts the timeout for a program whose event buffer is full while more events precede its response. */
  #startStallTimer(): void {
    if (this.#stallTimer.isRunning) return;
    this.#stallTimer.start(this.#limits.stallTimeoutMs, () => {
      if (this.#responses.length > 0)
        this.#fail(
          new Error(
            "timed out waiting for a response: the response is queued behind events that the program is not reading",
          ),
        );
    });
  }

  #setChannelPaused(paused: boolean): void {
    if (this.#channelPaused === paused) return;
    this.#channelPaused = paused;
    if (paused) this.#channel.pause();
    else this.#channel.resume();
  }

  /** The server has ended the connection. */
  #lost(cause: Error): void {
    this.#fail(new CsError("CS_ERR_LIBRARY", "connection lost", { cause, advice: LOST_ADVICE }));
  }

  /**
   * Ends a connection that has failed. Its owner hears of that before the callers do, and without a turn of the event
   * loop. Otherwise a caller that retries at once would get this connection again, and the loop would never turn.
   */
  #fail(cause: Error): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#error =
      cause instanceof CsError
        ? cause
        : new CsError("CS_ERR_LIBRARY", "connection lost", { cause, advice: `Caused by ${cause}` });
    this.#whenClosed.resolve(this.#error);
    this.#rejectAll(this.#error);
    this.outbox?.fail(this.#error);
    this.#channel.destroy();
  }

  #rejectAll(error: Error): void {
    this.#responses.rejectAll(error);
    const drains = this.#drains;
    this.#drains = [];
    for (const drain of drains) drain.reject(error);
  }
}
