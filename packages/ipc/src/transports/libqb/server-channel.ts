import { type ByteChannel, type ByteSink, type EventLoop, NO_SINK } from "../../protocol/byte-channel.ts";
import { FRAME_HEADER_BYTES, FrameType, ProtocolError } from "../../protocol/frame.ts";
import {
  maxMessageCount,
  type ReadableRingBuffer,
  RingBufferReader,
  RingBufferWriter,
  type WritableRingBuffer,
  WriteQueue,
} from "./ring-buffer.ts";

/** The ring of requests. */
export interface IncomingRingBuffer extends ReadableRingBuffer {
  /** The number of messages not released yet, including those that the client has not announced. */
  messageCount(): number;
}

/** The three rings of a client. */
export interface RingBuffers {
  readonly request: IncomingRingBuffer;
  readonly response: WritableRingBuffer;
  readonly event: WritableRingBuffer;
  /** Tells the client the flow-control word (spec ipc 5.6). */
  setFlowControl(word: number): void;
  close(): void;
}

/** Each event is announced on the socket with one byte, whose value does not matter. */
const NOTICES = new Uint8Array(64 * 1024);
/** The shortest and longest delay before checking a full ring for room again, in ms. */
const FIRST_LOOK_MS = 1;
const LAST_LOOK_MS = 64;

/**
 * Presents shared-memory rings, and the socket that announces their messages, as a channel of frames (spec ipc 5). This
 * lets the same code serve libqb clients and all others.
 */
export class LibqbServerChannel implements ByteChannel, ByteSink {
  sink: ByteSink = NO_SINK;
  readonly #socket: ByteChannel;
  readonly #rings: RingBuffers;
  readonly #loop: EventLoop;
  readonly #requests: RingBufferReader;
  readonly #responses: WriteQueue;
  readonly #events: WriteQueue;
  readonly #turns = new RequestPacing();
  #open = true;
  #paused = false;
  #scheduled = false;
  /** The number of announced requests not read yet. */
  #waiting = 0;
  /** The flow-control word that was last published to the client. */
  #flowControl = 0;
  #lookMs = FIRST_LOOK_MS;
  #cancelLook: (() => void) | null = null;
  /** The number of events not announced yet, because the previous write to the socket is still pending. */
  #untold = 0;
  #telling = false;
  #socketEnded = false;
  #socketGone = false;
  #endTold = false;

  constructor(socket: ByteChannel, rings: RingBuffers, maxMessageBytes: number, loop: EventLoop) {
    this.#socket = socket;
    this.#rings = rings;
    this.#loop = loop;
    this.#requests = new RingBufferReader(rings.request, FrameType.request, maxMessageBytes);
    this.#responses = new WriteQueue(new RingBufferWriter(rings.response), () => undefined);
    this.#events = new WriteQueue(new RingBufferWriter(rings.event), () => this.sink.written());
    socket.sink = this;
  }

  /** Writes events. Those that do not fit are queued, and `written` is called once they are in the ring. */
  write(bytes: Uint8Array): void {
    if (!this.#open) return;
    this.#events.push(bytes);
    if (this.#cancelLook === null) this.#attempt(() => this.#fill());
  }

  writeResponses(bytes: Uint8Array): void {
    if (this.#open) this.#attempt(() => this.#answer(bytes));
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#loop.schedule(() => {
      this.#scheduled = false;
      this.#attempt(() => this.#takeRequests());
    });
  }

  end(): void {
    this.destroy();
  }

  /** Closes the channel. Unread messages stay in the client's memory, but libqb no longer reads them. */
  destroy(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#cancelLook?.();
    this.#events.drop();
    this.#responses.drop();
    this.#rings.close();
    this.#socket.destroy();
    if (this.#socketGone) this.#loop.schedule(() => this.sink.gone());
  }

  received(bytes: Uint8Array): void {
    this.#waiting += bytes.length;
    this.#attempt(() => {
      if (this.#waiting > maxMessageCount(this.#rings.request.wordCount))
        throw new ProtocolError(`it told of ${this.#waiting} requests, more than its ring can hold`);
      // Many clients alternate between reading and sending, so the event ring may have room now.
      if (!this.#events.isEmpty) this.#lookSoon();
      this.#takeRequests();
    });
  }

  written(): void {
    this.#telling = false;
    this.#tell(0);
  }

  ended(): void {
    this.#socketEnded = true;
    this.#attempt(() => this.#takeRequests());
  }

  gone(): void {
    this.#socketGone = true;
    if (!this.#open || this.#endTold) this.sink.gone();
  }

  /** Runs `action`. If the client violates the protocol or truncates its files, only its own connection ends. */
  #attempt(action: () => void): void {
    if (!this.#open) return;
    try {
      action();
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.#tellEnd(error instanceof ProtocolError ? error : new ProtocolError(reason));
    }
  }

  /**
   * Passes the announced requests on. Whatever stops it leads to another call: `resume` ends a pause, and the timer of
   * `#lookLater` runs as long as responses are queued.
   */
  #takeRequests(): void {
    let taken = 0;
    // Stop reading requests while the client does not read its responses.
    while (this.#waiting > 0 && !this.#paused && this.#open && this.#responses.isEmpty) {
      const { count, frames } = this.#requests.take(this.#waiting);
      this.#waiting -= count;
      taken += count;
      this.sink.received(frames);
    }
    if (!this.#open) return;
    // While events are queued, the pacing decides when the client gets space for more requests.
    if (this.#events.isEmpty || this.#turns.maySend) this.#requests.release();
    this.#turns.sent(taken);
    if (this.#socketEnded && this.#waiting === 0) this.#tellEnd(null);
  }

  #tellEnd(error: Error | null): void {
    if (this.#endTold) return;
    this.#endTold = true;
    this.sink.ended(error);
    if (this.#socketGone) this.sink.gone();
  }

  #answer(frames: Uint8Array): void {
    const view = new DataView(frames.buffer, frames.byteOffset, frames.byteLength);
    for (let at = 0; at < frames.length; ) {
      const end = at + FRAME_HEADER_BYTES + view.getUint32(at, true);
      if (view.getUint32(at + 4, true) === FrameType.response) this.#responses.push(frames.subarray(at, end));
      else this.#tellFlowControl(view.getUint32(at + FRAME_HEADER_BYTES, true));
      at = end;
    }
    this.#responses.move();
    this.#responses.detach();
    this.#lookLater(0);
  }

  #tellFlowControl(word: number): void {
    this.#flowControl = word;
    this.#rings.setFlowControl(word);
  }

  /** Writes the queued messages that fit into the rings, and only then releases space for requests. */
  #fill(): void {
    const answers = this.#responses.move();
    const events = this.#events.move();
    this.#tell(events);
    if (events > 0) {
      this.#requests.release();
      this.#turns.read(this.#events.isEmpty, this.#rings.request.messageCount());
    }
    this.#lookLater(answers + events);
  }

  #lookSoon(): void {
    this.#cancelLook?.();
    this.#cancelLook = null;
    this.#lookMs = 0;
    this.#fill();
  }

  /** Schedules a check for room, which clients do not signal. @param moved the number of messages just written */
  #lookLater(moved: number): void {
    if (this.#cancelLook !== null || (this.#responses.isEmpty && this.#events.isEmpty)) return;
    this.#lookMs = moved > 0 ? FIRST_LOOK_MS : Math.min(2 * this.#lookMs || FIRST_LOOK_MS, LAST_LOOK_MS);
    this.#cancelLook = this.#loop.setTimer(this.#lookMs, () => {
      this.#cancelLook = null;
      this.#attempt(() => {
        // Time under flow control does not count: the client is stuck sending, so it never gets to read.
        if (this.#flowControl === 0) this.#turns.waited(this.#lookMs);
        this.#fill();
        this.#takeRequests();
      });
    });
  }

  /** Announces events in batches, because each unread write occupies a kernel buffer. */
  #tell(events: number): void {
    this.#untold += events;
    if (this.#telling || this.#untold === 0 || !this.#open) return;
    const count = Math.min(this.#untold, NOTICES.length);
    this.#untold -= count;
    this.#telling = true;
    this.#socket.write(NOTICES.subarray(0, count));
  }
}

/** The initial wait for a client to read. One that reads between requests usually does so at once. */
const SHORT_PATIENCE_MS = 10;
/** The longest wait, which allows for a client that gets little CPU time. */
const LONG_PATIENCE_MS = 250;

/**
 * Decides when a client whose event ring is full may send again. A client that alternates between sending and reading,
 * as a single-threaded program does, gets room for its next request once it has read. Otherwise it would send twice for
 * each read, and its event queue would grow until it is disconnected. A client that reads only after many requests may
 * continue after a timeout.
 */
export class RequestPacing {
  /** The number of requests sent before the latest events arrived, when the client may have found nothing to read. */
  #sentBefore = 0;
  #stallTimeoutMs = SHORT_PATIENCE_MS;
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
   * @param requestCount the number of requests still in the ring
   */
  read(all: boolean, requestCount: number): void {
    if (all) this.#stallTimeoutMs = SHORT_PATIENCE_MS;
    else if (this.#waitedMs >= this.#stallTimeoutMs)
      this.#stallTimeoutMs = Math.min(2 * this.#stallTimeoutMs, LONG_PATIENCE_MS);
    this.#waitedMs = 0;
    this.#sentBefore = requestCount;
  }
}
