import { type ByteChannel, type ByteSink, NO_SINK, type TaskScheduler } from "../../protocol/byte-channel.ts";
import { FlowControl } from "../../protocol/connection.ts";
import { FrameType } from "../../protocol/frame.ts";
import { CoalescedTask } from "../../protocol/scheduling.ts";
import {
  type ReadableRingBuffer,
  RingBufferReader,
  RingBufferWriter,
  type WritableRingBuffer,
} from "./ring-buffer.ts";

/** The request ring buffer, with the state that the daemon publishes in its header. */
export interface OutgoingRingBuffer extends WritableRingBuffer {
  /** Messages that the daemon has not taken yet. More may be written only while this is 0 (spec ipc 10.4). */
  readonly messageCount: number;
  /** The flow-control word (spec ipc 5.6). */
  readonly flowControl: number;
}

/** The response ring buffer. Responses are not announced on the socket. */
export interface ResponseRingBuffer extends ReadableRingBuffer {
  /** Whether a complete message starts at `atWord`, which must be the position of the next message. */
  holdsMessage(atWord: number): boolean;
}

/** The ring buffers that a C daemon made for this client. */
export interface ClientRingBuffers {
  readonly request: OutgoingRingBuffer;
  readonly response: ResponseRingBuffer;
  readonly event: ReadableRingBuffer;
  close(): void;
}

/** The most requests in flight. All their responses must fit into the ring buffer, or a C daemon drops some. */
const MAX_REQUESTS = 12;
const NOTIFICATIONS = new Uint8Array(MAX_REQUESTS);
/**
 * The daemon does not signal its progress, so the ring buffers are polled: first this many times in consecutive turns,
 * then every millisecond, and less often after about a second.
 */
const IMMEDIATE_POLLS = 100;
const FAST_POLLS = 1000;
const FAST_POLL_MS = 1;
const SLOW_POLL_MS = 10;

/** `ending` lasts from `end` until the daemon has read all requests and the socket has closed. */
type State = "open" | "ending" | "gone";

/** Presents the ring buffers of a C daemon to our client as a channel of frames (spec ipc 10.4). */
export class LibqbClientChannel implements ByteChannel, ByteSink {
  sink: ByteSink = NO_SINK;
  readonly #socket: ByteChannel;
  readonly #buffers: ClientRingBuffers;
  readonly #loop: TaskScheduler;
  readonly #requests: RingBufferWriter;
  readonly #responses: RingBufferReader;
  readonly #events: RingBufferReader;
  /** The requests that the daemon has not read yet, as they were passed to `write`. */
  readonly #chunks: Uint8Array[] = [];
  /** How many bytes of the first chunk have been written to the ring buffer. */
  #chunkAt = 0;
  /** The number of responses still expected. */
  #pendingResponses = 0;
  /** The number of announced events that have not been read yet. */
  #unreadEvents = 0;
  #paused = false;
  #state: State = "open";
  /** The number of polls since the last progress. */
  #idlePolls = 0;
  readonly #nextPoll = new CoalescedTask(
    (run) => this.#afterPollDelay(run),
    () => this.#poll(),
  );

  constructor(socket: ByteChannel, buffers: ClientRingBuffers, maxMessageBytes: number, loop: TaskScheduler) {
    this.#socket = socket;
    this.#buffers = buffers;
    this.#loop = loop;
    this.#requests = new RingBufferWriter(buffers.request);
    this.#responses = new RingBufferReader(buffers.response, FrameType.response, maxMessageBytes);
    this.#events = new RingBufferReader(buffers.event, FrameType.event, maxMessageBytes);
    socket.sink = this;
  }

  get flowControl(): number {
    return this.#state === "gone" ? FlowControl.open : this.#buffers.request.flowControl;
  }

  write(bytes: Uint8Array): void {
    this.#chunks.push(bytes);
    this.#pollSoon();
  }

  flushNow(): number {
    this.#send();
    // The ring buffer does not show that the daemon is gone.
    if (this.#chunks.length > 0) this.#socket.checkPeer?.();
    return this.#chunks.reduce((bytes, chunk) => bytes + chunk.length, 0);
  }

  expectResponse(): void {
    this.#pendingResponses++;
    this.#pollSoon();
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#pollSoon();
  }

  /** Closes once the daemon has read all requests, because a C daemon drops unread ones when the socket closes. */
  end(): void {
    if (this.#state === "open") this.#state = "ending";
    this.#pollSoon();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  received(bytes: Uint8Array): void {
    this.#unreadEvents += bytes.length;
    this.#poll();
  }

  written(): void {}

  ended(error: Error | null): void {
    this.sink.peerDisconnected?.();
    this.#paused = false;
    this.#poll();
    this.sink.ended(error);
  }

  gone(): void {
    this.#state = "gone";
    this.#buffers.close();
    this.sink.gone();
  }

  /** Schedules a poll, and returns to the fastest polling rate. */
  #pollSoon(): void {
    this.#idlePolls = 0;
    this.#schedulePoll();
  }

  #schedulePoll(): void {
    if (this.#state !== "gone") this.#nextPoll.request();
  }

  #afterPollDelay(poll: () => void): void {
    const polls = this.#idlePolls++;
    if (polls < IMMEDIATE_POLLS) this.#loop.schedule(poll);
    else this.#loop.setTimer(polls < FAST_POLLS ? FAST_POLL_MS : SLOW_POLL_MS, poll);
  }

  /** Reads and sends as much as possible, and polls again if work remains. */
  #poll(): void {
    if (this.#state === "gone") return;
    try {
      const responses = this.#takeResponses();
      const events = this.#takeEvents();
      const requests = this.#send();
      if (responses + events + requests > 0) this.#idlePolls = 0;
    } catch (error) {
      this.sink.ended(error instanceof Error ? error : new Error(String(error)));
      return;
    }
    const awaitsResponse = this.#pendingResponses > 0 && this.#state === "open";
    if (this.#chunks.length > 0 || awaitsResponse) this.#schedulePoll();
    else if (this.#state === "ending") this.#socket.destroy();
  }

  #takeResponses(): number {
    let taken = 0;
    while (this.#pendingResponses > 0 && this.#buffers.response.holdsMessage(this.#responses.readWord)) {
      const { frames } = this.#responses.take(1);
      this.#responses.release();
      this.#pendingResponses--;
      taken++;
      this.sink.received(frames);
    }
    return taken;
  }

  #takeEvents(): number {
    let taken = 0;
    while (this.#unreadEvents > 0 && !this.#paused) {
      const { count, frames } = this.#events.take(this.#unreadEvents);
      this.#events.release();
      this.#unreadEvents -= count;
      taken += count;
      this.sink.received(frames);
    }
    return taken;
  }

  /** Sends more requests once the daemon has read the previous ones, which only then count as written. */
  #send(): number {
    const { request } = this.#buffers;
    if (this.#chunks.length === 0 || request.messageCount > 0) return 0;
    if (this.#chunkAt === this.#chunks[0]!.length) {
      this.#chunks.shift();
      this.#chunkAt = 0;
      this.sink.written();
    }
    const chunk = this.#chunks[0];
    if (chunk === undefined || request.flowControl !== FlowControl.open) return 0;
    const { count, next } = this.#requests.write(chunk, this.#chunkAt, MAX_REQUESTS);
    this.#chunkAt = next;
    if (count > 0) this.#socket.write(NOTIFICATIONS.subarray(0, count));
    return count;
  }
}
