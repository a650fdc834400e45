import { expect, it } from "vitest";
import type { ByteChannel } from "../protocol/byte-channel.ts";
import { FRAME_HEADER_BYTES, FrameType } from "../protocol/frame.ts";
import { ChunkPool } from "../protocol/output-buffer.ts";
import { outputTo } from "./split-output.ts";

/** The body of each frame is one 32-bit number. */
const BODY_BYTES = 4;

/** A channel that records each write, and never reports an event as written. */
function channelOf(seen: string[]): ByteChannel {
  const take = (transport: string) => (bytes: Uint8Array) => {
    for (let at = 0; at < bytes.length; at += FRAME_HEADER_BYTES + BODY_BYTES)
      seen.push(`${transport} ${bytes[at + FRAME_HEADER_BYTES]}`);
  };
  const nothing = () => undefined;
  return {
    sink: { received: nothing, written: nothing, ended: nothing, gone: nothing },
    write: take("event"),
    writeResponses: take("answer"),
    pause: nothing,
    resume: nothing,
    end: nothing,
    destroy: nothing,
  };
}

// After a response, a C program checks for the related events without waiting for them.
it("writes events before responses, and responses even while events are queued", () => {
  const seen: string[] = [];
  const output = outputTo(channelOf(seen), new ChunkPool(), { bytes: 0 });
  const put = (type: FrameType, number: number) => output.reserve(type, BODY_BYTES).setU32(0, number);
  put(FrameType.event, 1);
  put(FrameType.response, 2);
  put(FrameType.event, 3);
  output.flush();
  expect(seen).toEqual(["event 1", "event 3", "answer 2"]);
  put(FrameType.response, 4);
  output.flush();
  expect(seen.slice(3)).toEqual(["answer 4"]);
});
