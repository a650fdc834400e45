import { InvariantError } from "@corosync/support";
import {
  type ByteChannel,
  type ByteSink,
  NO_SINK,
  type PauseReason,
  type TaskScheduler,
} from "../../protocol/byte-channel.ts";
import { FlowControl } from "../../protocol/connection.ts";
import {
  FRAME_HEADER_BYTES,
  FRAME_TYPE_AT,
  FrameType,
  ProtocolError,
  rangeOf,
  wordAt,
} from "../../protocol/frame.ts";
import { CoalescedTask, Timer } from "../../protocol/scheduling.ts";
import { EventAnnouncer } from "./event-announcer.ts";
import { RequestPacing } from "./request-pacing.ts";
import {
  maxMessageCount,
  type ReadableRingBuffer,
  RingBufferReader,
  RingBufferWriter,
  recycle,
  type WritableRingBuffer,
} from "./ring-buffer.ts";
import { WriteQueue } from "./write-queue.ts";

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

/** The shortest and longest delay before checking a full ring buffer for room again, in ms. */
const MIN_POLL_MS = 1;
const MAX_POLL_MS = 64;
/** Restarts the back-off, so that the next delay is the shortest. */
const NO_BACKOFF_MS = 0;
/**
 * The share of its ring buffer that a client's requests may fill before it is slowed down. The rest of a ring buffer of
 * 1 MiB holds all that the client can still announce before its socket is full, if its requests have up to 2.6 KiB.
 */
const UNPACED_SHARE = 1 / 8;

/**
 * Presents shared-memory ring buffers, and the socket that announces their messages, as a channel of frames (spec ipc
 * 5). This lets the same code serve libqb clients and all others. The sink always receives whole frames, and may keep
 * them only if it pauses the channel before it returns.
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
  readonly #announcer: EventAnnouncer;
  /** False once the server has closed the channel, and the ring buffers with it. */
  #open = true;
  /** The channel outlives its socket, until the client's last requests have been passed on. */
  #socketState: "open" | "ended" | "gone" = "open";
  /** Whether the sink has been told that no more requests will come. */
  #endReported = false;
  /** Why the sink takes no requests, or null if it does. */
  #pause: PauseReason | null = null;
  #socketPaused = false;
  readonly #resumption = new CoalescedTask(
    (run) => this.#loop.schedule(run),
    () => this.#guard(() => this.#takeRequests()),
  );
  /** The number of announced requests not read yet. */
  #unreadRequests = 0;
  /** The mean length of the requests that were read last, as an estimate for those that follow. */
  #requestBytes = 0;
  /** The flow-control word that was last published to the client. */
  #flowControl: number = FlowControl.open;
  /** The latest delay of `#pollTimer`. The next one is twice as long. */
  #pollMs = MIN_POLL_MS;
  readonly #pollTimer: Timer;

  constructor(socket: ByteChannel, buffers: RingBuffers, maxMessageBytes: number, loop: TaskScheduler) {
    this.#socket = socket;
    this.#buffers = buffers;
    this.#loop = loop;
    this.#announcer = new EventAnnouncer(socket);
    this.#pollTimer = new Timer(loop);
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
    if (!this.#pollTimer.isRunning) this.#guard(() => this.#flushQueues());
  }

  writeResponses(bytes: Uint8Array): void {
    // A client that has left reads no responses, and queued ones would hold up its last requests forever.
    if (this.#socketState === "open") this.#guard(() => this.#respond(bytes));
  }

  pause(reason: PauseReason = "blocked"): void {
    this.#pause = reason;
    this.#paceSocket();
  }

  resume(): void {
    this.#pause = null;
    this.#resumption.request();
  }

  end(): void {
    this.destroy();
  }

  /** Closes the channel. Unread messages stay in the client's memory, but libqb no longer reads them. */
  destroy(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#pollTimer.cancel();
    this.#announcer.close();
    this.#events.drop();
    this.#responses.drop();
    this.#buffers.close();
    this.#socket.destroy();
    if (this.#socketState === "gone") this.#loop.schedule(() => this.sink.gone());
  }

  received(bytes: Uint8Array): void {
    this.#unreadRequests += bytes.length;
    this.#guard(() => {
      if (this.#unreadRequests > maxMessageCount(this.#buffers.request.wordCount))
        throw new ProtocolError(
          `the client announced ${this.#unreadRequests} requests, more than its ring buffer can hold`,
        );
      // Many clients alternate between reading and sending, so the event ring buffer may have room now.
      if (!this.#events.isEmpty) this.#pollNow();
      this.#takeRequests();
    });
  }

  written(): void {
    this.#announcer.written();
  }

  ended(error: Error | null): void {
    this.#socketState = "ended";
    this.#responses.drop();
    this.#guard(() => {
      // A write to a client that has exited breaks the socket, and Node discards the notifications that it still held.
      // So the requests are counted in the ring buffer instead.
      if (error !== null) {
        this.#requests.release();
        const { request } = this.#buffers;
        const written = Math.min(request.messageCount(), maxMessageCount(request.wordCount));
        this.#unreadRequests = Math.max(this.#unreadRequests, written);
      }
      this.#takeRequests();
    });
  }

  /** The sink's `gone` must be its last call, so `#reportEnd` or `destroy` makes it later if requests remain. */
  gone(): void {
    this.#socketState = "gone";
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
      const requests = this.#requests.take(this.#unreadRequests);
      const { count, frames } = requests;
      this.#unreadRequests -= count;
      taken += count;
      this.#requestBytes = frames.length / count;
      this.sink.received(frames);
      // A sink that has paused still holds requests.
      if (this.#pause === null) recycle(requests);
    }
    if (!this.#open) return;
    // While events are queued, the pacing decides when the client gets space for more large requests. With small ones
    // it cannot fall behind, because each of its reads takes many events.
    const isSmall = this.#requestBytes < this.#unpacedBytes;
    const pacingAllows = this.#pacing.chargeRequests(taken);
    if (this.#events.isEmpty || isSmall || pacingAllows) this.#requests.release();
    this.#paceSocket();
    if (this.#socketState !== "open" && this.#unreadRequests === 0) this.#reportEnd(null);
  }

  /**
   * Stops reading the socket while many announced requests wait for their turn. That slows the client down gently,
   * because libqb waits at a full socket. At a full ring buffer it returns "try again" instead, after which a program
   * such as pmxcfs sleeps for 100 ms.
   *
   * libqb waits by spinning (spec ipc 5.4), so the socket is read anyway while requests are blocked for an unknown time.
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
    if (this.#socketState === "gone") this.sink.gone();
  }

  #respond(frames: Uint8Array): void {
    for (let at = 0; at < frames.length;) {
      const end = at + FRAME_HEADER_BYTES + wordAt(frames, at);
      const type = wordAt(frames, at + FRAME_TYPE_AT);
      if (type === FrameType.response) this.#responses.push(rangeOf(frames, at, end));
      else this.#publishFlowControl(wordAt(frames, at + FRAME_HEADER_BYTES));
      at = end;
    }
    this.#responses.move();
    this.#responses.copyQueued();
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
    this.#announcer.announce(events);
    if (events > 0) {
      this.#requests.release();
      this.#pacing.eventsWritten(this.#events.isEmpty, this.#buffers.request.messageCount());
    }
    this.#schedulePoll(responses + events);
  }

  #pollNow(): void {
    this.#pollTimer.cancel();
    this.#pollMs = NO_BACKOFF_MS;
    this.#flushQueues();
  }

  /** Schedules a check for room, which clients do not signal. @param moved the number of messages just written */
  #schedulePoll(moved: number): void {
    // Progress restarts the back-off even if the queues are empty now, because the connection may hand over more.
    if (moved > 0) this.#pollMs = NO_BACKOFF_MS;
    if (this.#pollTimer.isRunning || (this.#responses.isEmpty && this.#events.isEmpty)) return;
    const doubledMs = Math.max(2 * this.#pollMs, MIN_POLL_MS);
    this.#pollMs = Math.min(doubledMs, MAX_POLL_MS);
    this.#pollTimer.start(this.#pollMs, () => {
      this.#guard(() => {
        // Time under flow control does not count: the client is stuck sending, so it never gets to read.
        if (this.#flowControl === FlowControl.open) this.#pacing.waited(this.#pollMs);
        this.#flushQueues();
        this.#takeRequests();
      });
    });
  }
}
