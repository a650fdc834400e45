import type { ByteSpan } from "@corosync/codec";
import type { ByteChannel } from "../protocol/byte-channel.ts";
import { FrameType } from "../protocol/frame.ts";
import { type Backlog, type ChunkPool, OutputBuffer } from "../protocol/output-buffer.ts";

/** The output of a connection. It either keeps all frames in order, or lets responses overtake events. */
export type Output = Pick<
  OutputBuffer,
  "queuedBytes" | "pendingBytes" | "reserve" | "flush" | "flushAll" | "written" | "drop"
>;

/** @param backlog a shared total to which the queued bytes are added */
export function outputTo(channel: ByteChannel, pool: ChunkPool, backlog: Backlog): Output {
  const events = new OutputBuffer(pool, (bytes) => channel.write(bytes), backlog);
  const writeResponses = channel.writeResponses?.bind(channel);
  if (writeResponses === undefined) return events;
  const responses = new OutputBuffer(pool, (bytes) => {
    // Flush events first, so that a client that has its response also finds the events that its request caused.
    events.flush();
    writeResponses(bytes);
    responses.written();
  });
  return new SplitOutput(events, responses);
}

/** Sends responses however many events are queued, because a client may await one without reading events. */
class SplitOutput implements Output {
  readonly #events: OutputBuffer;
  readonly #responses: OutputBuffer;

  constructor(events: OutputBuffer, responses: OutputBuffer) {
    this.#events = events;
    this.#responses = responses;
  }

  get queuedBytes(): number {
    return this.#events.queuedBytes;
  }

  get pendingBytes(): number {
    return this.#events.pendingBytes;
  }

  reserve(type: FrameType, lengthBytes: number): ByteSpan {
    const buffer = type === FrameType.event ? this.#events : this.#responses;
    return buffer.reserve(type, lengthBytes);
  }

  flush(): void {
    this.#responses.flushAll();
    this.#events.flush();
  }

  flushAll(): void {
    this.#events.flushAll();
    this.#responses.flushAll();
  }

  written(): void {
    this.#events.written();
  }

  drop(): void {
    this.#responses.drop();
    this.#events.drop();
  }
}
