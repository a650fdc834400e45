import { InvariantError } from "@corosync/support";
import {
  type ByteChannel,
  type ByteSink,
  NO_SINK,
  type PauseReason,
  type TaskScheduler,
} from "../../protocol/byte-channel.ts";
import { FlowControl } from "../../protocol/connection.ts";
import { FRAME_HEADER_BYTES, FRAME_TYPE_AT, FrameType, ProtocolError } from "../../protocol/frame.ts";
import {
  maxMessageCount,
  type ReadableRingBuffer,
  RingBufferReader,
  RingBufferWriter,
  type WritableRingBuffer,
  WriteQueue,
} from "./ring-buffer.ts";

/** The ring buffer of requests. */
export interface IncomingRingBuffer extends ReadableRingBuffer {
  /** The number of messages not released yet, including those that the client has not announced. */
  messageCount(): number;
}

/** The three ring buffers of a client. */
export interface RingBuffers {
  readonly request: IncomingRingBuffer;
  readonly response: WritableRingBuffer;
  readonly event: WritableRingBuffer;
  /** Publishes the flow-control word (spec ipc 5.6). */
  setFlowControl(word: number): void;
  close(): void;
}

/** Each event is announced on the socket with one byte, whose value does not matter. */
const NOTIFICATIONS = new Uint8Array(64 * 1024);
/** The shortest and longest delay before checking a full ring buffer for room again, in ms. */
const MIN_POLL_MS = 1;
const MAX_POLL_MS = 64;
/** Restarts the back-off, so that the next delay is the shortest. */
const NO_BACKOFF_MS = 0;
/** The rest of a ring buffer of 1 MiB has room for a full socket and one more read, with requests of up to 2.6 KiB. */
const UNPACED_SHARE = 1 / 8;

/**
 * Presents shared-memory ring buffers, and the socket that announces their messages, as a channel of frames (spec ipc
 * 5). This lets the same code serve libqb clients and all others.
 */
export class LibqbServerChannel implements ByteChannel, ByteSink {
  sink: ByteSink = NO_SINK;
  readonly #socket: ByteChannel;
  readonly #buffers: RingBuffers;
  readonly #loop: TaskScheduler;
  readonly #requests: RingBufferReader;
  readonly #responses: WriteQueue;
  readonly #events: WriteQueue;
  /** Requests that take less of the ring buffer than this are not paced. */
  readonly #unpacedBytes: number;
  readonly #pacing = new RequestPacing();
  #open = true;
  #pause: PauseReason | null = null;
  #socketPaused = false;
  #scheduled = false;
  /** The number of announced requests not read yet. */
  #unreadRequests = 0;
  /** The mean length of the requests that were read last, as an estimate for those that follow. */
  #requestBytes = 0;
  /** The flow-control word that was last published to the client. */
  #flowControl: number = FlowControl.open;
  #pollMs = MIN_POLL_MS;
  #cancelPoll: (() => void) | null = null;
  /** The number of events not announced yet, because the previous write to the socket is still pending. */
  #unannounced = 0;
  #announcing = false;
  #socketEnded = false;
  #socketGone = false;
  #endReported = false;

  constructor(socket: ByteChannel, buffers: RingBuffers, maxMessageBytes: number, loop: TaskScheduler) {
    this.#socket = socket;
    this.#buffers = buffers;
    this.#loop = loop;
    this.#unpacedBytes = maxMessageBytes * UNPACED_SHARE;
    this.#requests = new RingBufferReader(buffers.request, FrameType.request, maxMessageBytes);
    this.#responses = new WriteQueue(new RingBufferWriter(buffers.response), () => undefined);
    this.#events = new WriteQueue(new RingBufferWriter(buffers.event), () => this.sink.written());
    socket.sink = this;
  }

  /** Writes events. Those that do not fit are queued, and `written` is called once they are in the ring buffer. */
  write(bytes: Uint8Array): void {
    if (!this.#open) return;
    this.#events.push(bytes);
    if (this.#cancelPoll === null) this.#guard(() => this.#flushQueues());
  }

  writeResponses(bytes: Uint8Array): void {
    // Nobody would read them, and queued responses would hold up the last requests forever.
    if (!this.#socketEnded) this.#guard(() => this.#respond(bytes));
  }

  pause(reason: PauseReason = "blocked"): void {
    this.#pause = reason;
    this.#paceSocket();
  }

  resume(): void {
    this.#pause = null;
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#loop.schedule(() => {
      this.#scheduled = false;
      this.#guard(() => this.#takeRequests());
    });
  }

  end(): void {
    this.destroy();
  }

  /** Closes the channel. Unread messages stay in the client's memory, but libqb no longer reads them. */
  destroy(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#cancelPoll?.();
    this.#events.drop();
    this.#responses.drop();
    this.#buffers.close();
    this.#socket.destroy();
    if (this.#socketGone) this.#loop.schedule(() => this.sink.gone());
  }

  received(bytes: Uint8Array): void {
    this.#unreadRequests += bytes.length;
    this.#guard(() => {
      if (this.#unreadRequests > maxMessageCount(this.#buffers.request.wordCount))
        throw new ProtocolError(
          `it announced ${this.#unreadRequests} requests, more than its ring buffer can hold`,
        );
      // Many clients alternate between reading and sending, so the event ring buffer may have room now.
      if (!this.#events.isEmpty) this.#pollNow();
      this.#takeRequests();
    });
  }

  written(): void {
    this.#announcing = false;
    this.#announce(0);
  }

  ended(error: Error | null): void {
    this.#socketEnded = true;
    this.#responses.drop();
    this.#guard(() => {
      // A write to a client that has exited breaks the socket, and Node discards the notifications that it still held.
      if (error !== null) {
        this.#requests.release();
        const { request } = this.#buffers;
        const written = Math.min(request.messageCount(), maxMessageCount(request.wordCount));
        this.#unreadRequests = Math.max(this.#unreadRequests, written);
      }
      this.#takeRequests();
    });
  }

  gone(): void {
    this.#socketGone = true;
    if (!this.#open || this.#endReported) this.sink.gone();
  }

  /** Runs `action`. If the client violates the protocol or truncates its files, only its own connection ends. */
  #guard(action: () => void): void {
    if (!this.#open) return;
    try {
      action();
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      const reason = error instanceof Error ? error.message : String(error);
      this.#reportEnd(error instanceof ProtocolError ? error : new ProtocolError(reason));
    }
  }

  /**
   * Passes the announced requests on, unless the channel is paused or responses are queued. No request is stranded:
   * `resume` calls this method again, and so does the timer of `#schedulePoll` as long as responses are queued.
   */
  #takeRequests(): void {
    let taken = 0;
    // Stop reading requests while the client does not read its responses.
    while (this.#unreadRequests > 0 && this.#pause === null && this.#open && this.#responses.isEmpty) {
      const { count, frames } = this.#requests.take(this.#unreadRequests);
      this.#unreadRequests -= count;
      taken += count;
      this.#requestBytes = frames.length / count;
      this.sink.received(frames);
    }
    if (!this.#open) return;
    // While events are queued, the pacing decides when the client gets space for more large requests. With small ones
    // it cannot fall behind, because each of its reads takes many events.
    const isSmall = this.#requestBytes < this.#unpacedBytes;
    if (this.#events.isEmpty || isSmall || this.#pacing.maySend) this.#requests.release();
    this.#pacing.sent(taken);
    this.#paceSocket();
    if (this.#socketEnded && this.#unreadRequests === 0) this.#reportEnd(null);
  }

  /**
   * Leaves notifications in the socket while many announced requests wait to be taken. libqb waits at a full socket, which
   * paces the client. At a full ring buffer it returns "try again" instead, after which pmxcfs sleeps for 100 ms. But
   * libqb waits by spinning (spec ipc 5.4), so the socket is read whenever requests wait for more than their turn.
   */
  #paceSocket(): void {
    const isBlocked = this.#pause === "blocked" || !this.#responses.isEmpty;
    const paused = this.#unreadRequests * this.#requestBytes > this.#unpacedBytes && !isBlocked;
    if (paused === this.#socketPaused) return;
    this.#socketPaused = paused;
    if (paused) this.#socket.pause();
    else this.#socket.resume();
  }

  #reportEnd(error: Error | null): void {
    if (this.#endReported) return;
    this.#endReported = true;
    this.sink.ended(error);
    if (this.#socketGone) this.sink.gone();
  }

  #respond(frames: Uint8Array): void {
    const view = new DataView(frames.buffer, frames.byteOffset, frames.byteLength);
    for (let at = 0; at < frames.length; ) {
      const end = at + FRAME_HEADER_BYTES + view.getUint32(at, true);
      const type = view.getUint32(at + FRAME_TYPE_AT, true);
      if (type === FrameType.response) this.#responses.push(frames.subarray(at, end));
      else this.#publishFlowControl(view.getUint32(at + FRAME_HEADER_BYTES, true));
      at = end;
    }
    this.#responses.move();
    this.#responses.detach();
    this.#schedulePoll(0);
  }

  #publishFlowControl(word: number): void {
    this.#flowControl = word;
    this.#buffers.setFlowControl(word);
  }

  /** Writes the queued messages that fit into the ring buffers, and only then releases space for requests. */
  #flushQueues(): void {
    const responses = this.#responses.move();
    const events = this.#events.move();
    this.#announce(events);
    if (events > 0) {
      this.#requests.release();
      this.#pacing.read(this.#events.isEmpty, this.#buffers.request.messageCount());
    }
    this.#schedulePoll(responses + events);
  }

  #pollNow(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = null;
    this.#pollMs = NO_BACKOFF_MS;
    this.#flushQueues();
  }

  /** Schedules a check for room, which clients do not signal. @param moved the number of messages just written */
  #schedulePoll(moved: number): void {
    // Progress restarts the back-off even if the queues are empty now, because the connection may hand over more.
    if (moved > 0) this.#pollMs = NO_BACKOFF_MS;
    if (this.#cancelPoll !== null || (this.#responses.isEmpty && this.#events.isEmpty)) return;
    const doubledMs = Math.max(2 * this.#pollMs, MIN_POLL_MS);
    this.#pollMs = Math.min(doubledMs, MAX_POLL_MS);
    this.#cancelPoll = this.#loop.setTimer(this.#pollMs, () => {
      this.#cancelPoll = null;
      this.#guard(() => {
        // Time under flow control does not count: the client is stuck sending, so it never gets to read.
        if (this.#flowControl === FlowControl.open) this.#pacing.waited(this.#pollMs);
        this.#flushQueues();
        this.#takeRequests();
      });
    });
  }

  /** Announces events in batches, because each unread write occupies a kernel buffer. */
  #announce(events: number): void {
    this.#unannounced += events;
    if (this.#announcing || this.#unannounced === 0 || !this.#open) return;
    const count = Math.min(this.#unannounced, NOTIFICATIONS.length);
    this.#unannounced -= count;
    this.#announcing = true;
    this.#socket.write(NOTIFICATIONS.subarray(0, count));
  }
}

/** The initial wait for a client to read. One that reads between requests usually does so at once. */
const MIN_TIMEOUT_MS = 10;
/** The longest wait, which allows for a client that gets little CPU time. */
const MAX_TIMEOUT_MS = 250;

/**
 * Decides when a client whose event ring buffer is full may send another large request. A client that alternates
 * between sending and reading, as a single-threaded program does, gets room for its next request once it has read.
 * Otherwise it would send twice for each read, and its event queue would grow until `RequestThrottle` stalls it. A
 * client that reads only after many requests may continue after a timeout.
 */
class RequestPacing {
  /** The number of requests sent before the latest events arrived, when the client may have found nothing to read. */
  #sentBefore = 0;
  #stallTimeoutMs = MIN_TIMEOUT_MS;
  #waitedMs = 0;

  /** Whether the client may send although it has not read. */
  get maySend(): boolean {
    return this.#sentBefore > 0 || this.#waitedMs >= this.#stallTimeoutMs;
  }

  /** Records that `count` requests were read, and their space released if the client was allowed to send. */
  sent(count: number): void {
    this.#sentBefore = Math.max(0, this.#sentBefore - count);
  }

  /** Records time in which the client read nothing, and only the lack of room kept it from sending. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  /**
   * Records that the client has read and was given new events. If the wait had timed out and events are still queued,
   * the next wait is longer.
   * @param all whether the event queue is now empty
   * @param requestCount the number of requests still in the ring buffer
   */
  read(all: boolean, requestCount: number): void {
    if (all) this.#stallTimeoutMs = MIN_TIMEOUT_MS;
    else if (this.#waitedMs >= this.#stallTimeoutMs)
      this.#stallTimeoutMs = Math.min(2 * this.#stallTimeoutMs, MAX_TIMEOUT_MS);
    this.#waitedMs = 0;
    this.#sentBefore = requestCount;
  }
}
