import { describe, expect, it } from "vitest";
import { type ByteChannel, NO_SINK } from "../src/protocol/byte-channel.ts";
import { encodeFrame, FrameType } from "../src/protocol/frame.ts";
import { FrameReader } from "../src/protocol/frame-reader.ts";
import { REQUEST_HEADER_BYTES, RESPONSE_HEADER_BYTES } from "../src/protocol/message.ts";
import {
  dataFileBytes,
  RingBufferReader,
  RingBufferWriter,
  WORD_BYTES,
} from "../src/transports/libqb/ring-buffer.ts";
import { LibqbServerChannel } from "../src/transports/libqb/server-channel.ts";
import { ManualLoop } from "./manual-loop.ts";
import { MemoryRingBuffer } from "./memory-ring-buffer.ts";

/** A client announces each request with one byte on the socket. */
const ONE_NOTIFICATION = Uint8Array.of(0);
const PAGE_BYTES = 4096;
const MAX_BYTES = 10_000;
const WORDS = dataFileBytes(MAX_BYTES, PAGE_BYTES) / WORD_BYTES;

const QUIET: Omit<ByteChannel, "sink"> = {
  write: () => undefined,
  pause: () => undefined,
  resume: () => undefined,
  end: () => undefined,
  destroy: () => undefined,
};

/** A libqb client, and a service that answers each request 2 ms later with an event of the same length. */
class Program {
  sent = 0;
  read = 0;
  /** The number of requests that the service has received. */
  taken = 0;
  readonly loop = new ManualLoop();
  readonly #request = new MemoryRingBuffer(WORDS);
  readonly #event = new MemoryRingBuffer(WORDS);
  readonly #requests = new RingBufferWriter(this.#request);
  readonly #events = new RingBufferReader(this.#event, FrameType.event, MAX_BYTES);
  readonly #channel: LibqbServerChannel;
  readonly #frame: Uint8Array;
  #announced = 0;

  constructor(lengthBytes: number) {
    this.#frame = encodeFrame(FrameType.request, new Uint8Array(lengthBytes));
    const socket: ByteChannel = {
      ...QUIET,
      sink: NO_SINK,
      write: (notices) => {
        this.#announced += notices.length;
        this.loop.schedule(() => socket.sink.written());
      },
    };
    const buffers = {
      request: this.#request,
      response: new MemoryRingBuffer(WORDS),
      event: this.#event,
      setFlowControl: () => undefined,
      close: () => undefined,
    };
    this.#channel = new LibqbServerChannel(socket, buffers, MAX_BYTES, this.loop);
    const reader = new FrameReader(MAX_BYTES);
    const received = (frames: Uint8Array) => {
      reader.push(frames);
      for (; reader.peek(); reader.advance()) {
        this.taken++;
        const event = encodeFrame(FrameType.event, reader.body.copy());
        this.loop.setTimer(2, () => this.#channel.write(event));
      }
    };
    this.#channel.sink = { ...NO_SINK, received };
  }

  /** Sends one request if there is room. With `thenRead`, it then reads the available events. */
  send({ thenRead }: { thenRead: boolean }): void {
    const { count } = this.#requests.write(this.#frame.slice(), 0);
    if (count === 0) return;
    this.sent++;
    const available = thenRead ? this.#announced : 0;
    // The service sees the request while the program is still reading, before the event ring buffer has room again.
    this.#channel.received(ONE_NOTIFICATION);
    this.readEvents(available);
  }

  readEvents(count = this.#announced): void {
    this.#announced -= count;
    let left = count;
    while (left > 0) {
      const taken = this.#events.take(left).count;
      left -= taken;
      this.read += taken;
      this.#events.release();
    }
  }
}

describe("the ring buffers of a libqb client", () => {
  it.each([64, 1_200, 3_000, 6_000, 10_000])(
    "pace a program that alternates between sending and reading %i bytes",
    { tags: "slow" },
    (lengthBytes) => {
      const program = new Program(lengthBytes);
      let maxUnread = 0;
      for (let ms = 0; program.sent < 500 && ms < 5000; ms++) {
        for (let tries = 0; tries < 20; tries++) {
          program.send({ thenRead: true });
          program.loop.run();
        }
        program.loop.advance(1);
        maxUnread = Math.max(maxUnread, program.taken - program.read);
      }
      expect(program.sent).toBeGreaterThanOrEqual(500);
      expect(maxUnread).toBeLessThanOrEqual(50);
    },
  );

  it("do not stall a program that reads only after sending everything", () => {
    const program = new Program(10_000);
    for (let ms = 0; program.sent < 60 && ms < 500; ms++) {
      program.send({ thenRead: false });
      program.loop.run();
      program.loop.advance(1);
    }
    expect(program.sent).toBe(60);
    for (let ms = 0; program.read < 60 && ms < 5000; ms++) {
      program.readEvents();
      program.loop.advance(1);
    }
    expect(program.read).toBe(60);
  });

  it("are refilled at once when a program reads its backlog after a long pause", () => {
    const event = new MemoryRingBuffer(WORDS);
    const request = new MemoryRingBuffer(WORDS);
    const response = new MemoryRingBuffer(WORDS);
    const buffers = { request, response, event, setFlowControl: () => undefined, close: () => undefined };
    const loop = new ManualLoop();
    const channel = new LibqbServerChannel({ ...QUIET, sink: NO_SINK }, buffers, MAX_BYTES, loop);
    // Like a connection, the test hands over the next event only in the turn after the previous one was written.
    const write = () => channel.write(encodeFrame(FrameType.event, new Uint8Array(MAX_BYTES)));
    channel.sink = { ...NO_SINK, written: () => loop.schedule(write) };
    write();
    for (let ms = 0; ms < 1000; ms++) loop.advance(1);

    const events = new RingBufferReader(event, FrameType.event, MAX_BYTES);
    let read = 0;
    for (let ms = 0; ms < 200; ms++) {
      if (event.messageCount() > 0) read += events.take(1).count;
      events.release();
      loop.advance(1);
    }
    // The first check for room may take 64 ms, and each further one a millisecond.
    expect(read).toBeGreaterThan(130);
  });

  it.each([
    { trigger: "the timer", respondsAgain: false },
    { trigger: "another response", respondsAgain: true },
  ])(
    "resume reading requests without another notification when $trigger empties the response queue",
    ({ respondsAgain }) => {
      const request = new MemoryRingBuffer(WORDS);
      const response = new MemoryRingBuffer(WORDS);
      const event = new MemoryRingBuffer(WORDS);
      const buffers = { request, response, event, setFlowControl: () => undefined, close: () => undefined };
      const loop = new ManualLoop();
      const channel = new LibqbServerChannel({ ...QUIET, sink: NO_SINK }, buffers, MAX_BYTES, loop);
      let received = 0;
      channel.sink = { ...NO_SINK, received: () => void received++ };
      const respond = (bytes: number) =>
        channel.writeResponses(encodeFrame(FrameType.response, new Uint8Array(bytes)));
      respond(MAX_BYTES);
      respond(MAX_BYTES);
      const frame = encodeFrame(FrameType.request, new Uint8Array(REQUEST_HEADER_BYTES));
      new RingBufferWriter(request).write(frame, 0);
      channel.received(ONE_NOTIFICATION);
      loop.advance(1);
      expect(received).toBe(0);

      const responses = new RingBufferReader(response, FrameType.response, MAX_BYTES);
      responses.take(1);
      responses.release();
      if (respondsAgain) respond(RESPONSE_HEADER_BYTES);
      loop.advance(64);
      expect(received).toBe(1);
      expect(loop.timers).toBe(0);
    },
  );
});

it.each([
  { pauses: true, expected: [1, 2] },
  { pauses: false, expected: [2, 2] },
])("reuses a request's memory for another client unless the sink pauses: %j", ({ pauses, expected }) => {
  const kept = [1, 2].map((byte) => {
    const request = new MemoryRingBuffer(WORDS);
    const response = new MemoryRingBuffer(WORDS);
    const event = new MemoryRingBuffer(WORDS);
    const buffers = { request, response, event, setFlowControl: () => undefined, close: () => undefined };
    const channel = new LibqbServerChannel({ ...QUIET, sink: NO_SINK }, buffers, MAX_BYTES, new ManualLoop());
    let frames: Uint8Array = new Uint8Array(0);
    channel.sink = {
      ...NO_SINK,
      received: (bytes) => {
        frames = bytes;
        if (pauses) channel.pause();
      },
    };
    new RingBufferWriter(request).write(encodeFrame(FrameType.request, new Uint8Array(64).fill(byte)), 0);
    channel.received(ONE_NOTIFICATION);
    return frames;
  });
  expect(kept.map((frames) => frames.at(-1))).toEqual(expected);
});
