import { type ByteChannel, type ByteSink, type EventLoop, NO_SINK } from "../../protocol/byte-channel.ts";
import { FrameType } from "../../protocol/frame.ts";
import type { ReadableRingBuffer, WritableRingBuffer } from "./ring-buffer.ts";
import { RingBufferReader, RingBufferWriter } from "./ring-buffer.ts";

/** The request ring, with the state that the daemon publishes in its header. */
export interface OutgoingRingBuffer extends WritableRingBuffer {
  /** Messages that the daemon has not taken yet. */
  readonly messageCount: number;
  /** The flow-control word (spec ipc 5.6). */
  readonly flowControl: number;
}

/** The response ring. Responses are not announced on the socket. */
export interface ResponseRingBuffer extends ReadableRingBuffer {
  /** Whether a complete message starts at `atWord`, which must be the position of the next message. */
  holdsMessage(atWord: number): boolean;
}

/** The rings that a C daemon made for this client. */
export interface ClientRingBuffers {
  readonly request: OutgoingRingBuffer;
  readonly response: ResponseRingBuffer;
  readonly event: ReadableRingBuffer;
  close(): void;
}

/** The most requests in flight. All their responses must fit into the ring, or a C daemon drops some. */
const REQUESTS_MOST = 12;
const NOTICES = new Uint8Array(REQUESTS_MOST);
/**
 * The daemon does not signal its progress, so the rings are polled: first this many times in consecutive turns, then
 * every millisecond, and less often after about a second.
 */
const LOOKS_AT_ONCE = 100;
const FREQUENT_LOOKS = 1000;
const LOOK_MS = 1;
const SELDOM_LOOK_MS = 10;

/** Presents the rings of a C daemon to our client as a channel of frames (spec ipc 10.4). */
export class LibqbClientChannel implements ByteChannel, ByteSink {
  sink: ByteSink = NO_SINK;
  readonly #socket: ByteChannel;
  readonly #rings: ClientRingBuffers;
  readonly #loop: EventLoop;
  readonly #requests: RingBufferWriter;
  readonly #responses: RingBufferReader;
  readonly #events: RingBufferReader;
  readonly #chunks: Uint8Array[] = [];
  #chunkAt = 0;
  /** The number of responses still expected. */
  #due = 0;
  /** The number of announced events that have not been read yet. */
  #waiting = 0;
  #paused = false;
  #ending = false;
  #gone = false;
  #looking = false;
  #looks = 0;
  readonly #look = (): void => {
    this.#looking = false;
    this.#attempt();
  };

  constructor(socket: ByteChannel, rings: ClientRingBuffers, maxMessageBytes: number, loop: EventLoop) {
    this.#socket = socket;
    this.#rings = rings;
    this.#loop = loop;
    this.#requests = new RingBufferWriter(rings.request);
    this.#responses = new RingBufferReader(rings.response, FrameType.response, maxMessageBytes);
    this.#events = new RingBufferReader(rings.event, FrameType.event, maxMessageBytes);
    socket.sink = this;
  }

  get flowControl(): number {
    return this.#gone ? 0 : this.#rings.request.flowControl;
  }

  write(bytes: Uint8Array): void {
    this.#chunks.push(bytes);
    this.#lookSoon();
  }

  expectResponse(): void {
    this.#due++;
    this.#lookSoon();
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#lookSoon();
  }

  /** Closes once the daemon has read all requests, because a C daemon drops unread ones when the socket closes. */
  end(): void {
    this.#ending = true;
    this.#lookSoon();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  received(bytes: Uint8Array): void {
    this.#waiting += bytes.length;
    this.#attempt();
  }

  written(): void {}

  ended(error: Error | null): void {
    this.sink.readOn?.();
    this.#paused = false;
    this.#attempt();
    this.sink.ended(error);
  }

  gone(): void {
    this.#gone = true;
    this.#rings.close();
    this.sink.gone();
  }

  /** Schedules a poll, and returns to the fastest polling rate. */
  #lookSoon(): void {
    this.#looks = 0;
    this.#lookLater();
  }

  #lookLater(): void {
    if (this.#looking || this.#gone) return;
    this.#looking = true;
    const looks = this.#looks++;
    if (looks < LOOKS_AT_ONCE) this.#loop.schedule(this.#look);
    else this.#loop.setTimer(looks < FREQUENT_LOOKS ? LOOK_MS : SELDOM_LOOK_MS, this.#look);
  }

  /** Reads and sends as much as possible, and polls again if work remains. */
  #attempt(): void {
    if (this.#gone) return;
    try {
      const moved = this.#takeAnswers() + this.#takeEvents() + this.#send();
      if (moved > 0) this.#looks = 0;
    } catch (error) {
      this.sink.ended(error instanceof Error ? error : new Error(String(error)));
      return;
    }
    if (this.#chunks.length > 0 || (this.#due > 0 && !this.#ending)) this.#lookLater();
    else if (this.#ending) this.#socket.destroy();
  }

  #takeAnswers(): number {
    let taken = 0;
    while (this.#due > 0 && this.#rings.response.holdsMessage(this.#responses.readWord)) {
      const { frames } = this.#responses.take(1);
      this.#responses.release();
      this.#due--;
      taken++;
      this.sink.received(frames);
    }
    return taken;
  }

  #takeEvents(): number {
    let taken = 0;
    while (this.#waiting > 0 && !this.#paused) {
      const { count, frames } = this.#events.take(this.#waiting);
      this.#events.release();
      this.#waiting -= count;
      taken += count;
      this.sink.received(frames);
    }
    return taken;
  }

  /** Sends more requests once the daemon has read the previous ones, which only then count as written. */
  #send(): number {
    const { request } = this.#rings;
    if (this.#chunks.length === 0 || request.messageCount > 0) return 0;
    if (this.#chunkAt === this.#chunks[0]!.length) {
      this.#chunks.shift();
      this.#chunkAt = 0;
      this.sink.written();
    }
    const chunk = this.#chunks[0];
    if (chunk === undefined || request.flowControl !== 0) return 0;
    const { count, next } = this.#requests.write(chunk, this.#chunkAt, REQUESTS_MOST);
    this.#chunkAt = next;
    if (count > 0) this.#socket.write(NOTICES.subarray(0, count));
    return count;
  }
}
