import { ByteSpan, CodecError } from "@corosync/codec";
import type { ServerConnection } from "@corosync/ipc";
import { describe, expect, it } from "vitest";
import {
  messageHandler,
  type RequestResult,
  requestHandler,
  responseHeader,
  type ServiceHost,
  sendEvent,
  sendResponse,
} from "./index.ts";
import { requestHeader } from "./message-header.ts";

/** A connection that records its output, in memory that is filled with stale bytes. */
function connection() {
  const written: ByteSpan[] = [];
  const reserve = (length: number) => {
    written.push(new ByteSpan(new Uint8Array(length + 3).fill(0xee), 3, length));
    return written.at(-1)!;
  };
  const server: ServerConnection = {
    id: 1,
    credentials: null,
    open: true,
    respond: reserve,
    event: reserve,
    close: () => undefined,
  };
  return { server, written };
}

const request = (id: number) => new ByteSpan(requestHeader.encode({ id, size: requestHeader.size }));

function answerOf(answer: () => RequestResult) {
  const { server, written } = connection();
  const outcome = requestHandler(false, answer).handle(server, request(7));
  const bytes = written[0]?.copy();
  return { outcome, bytes, header: bytes === undefined ? null : responseHeader.decode(bytes) };
}

describe("requestHandler", () => {
  it("responds to success and errors with a bare header", () => {
    expect(answerOf(() => "CS_OK")).toMatchObject({ outcome: "done", header: { id: 7, size: 24, error: 1 } });
    expect(answerOf(() => "CS_ERR_EXIST").header).toEqual({ id: 7, size: 24, error: 14 });
  });

  it("writes the header of a response and keeps its fields", () => {
    const { bytes, header } = answerOf(() => new Uint8Array(28).fill(5));
    expect(header).toEqual({ id: 7, size: 28, error: 1 });
    expect([...bytes!.subarray(24)]).toEqual([5, 5, 5, 5]);
  });

  it("defers a request without responding", () => {
    expect(answerOf(() => "later")).toEqual({ outcome: "later", bytes: undefined, header: null });
  });

  it("leaves a pending response to the engine, which sends it in the same format", () => {
    expect(answerOf(() => "pending")).toEqual({ outcome: "done", bytes: undefined, header: null });
    const { server, written } = connection();
    sendResponse(server, 7, "CS_ERR_EXIST");
    sendResponse(server, 8, new Uint8Array(28).fill(5));
    expect(written.map((bytes) => responseHeader.decode(bytes.copy()))).toEqual([
      { id: 7, size: 24, error: 14 },
      { id: 8, size: 28, error: 1 },
    ]);
  });

  it("refuses undecodable bytes", () => {
    const malformed = () => {
      throw new CodecError("x", "y", "z");
    };
    expect(answerOf(malformed).header).toEqual({ id: 7, size: 24, error: 7 });
  });

  it("rethrows other errors", () => {
    const broken = () => {
      throw new TypeError("own fault");
    };
    expect(() => answerOf(broken)).toThrow("own fault");
  });
});

describe("messageHandler", () => {
  const logged: string[] = [];
  const host = {
    logRarely: (level: string, subject: string, text: string) => logged.push(`${level} ${subject}: ${text}`),
  } as unknown as ServiceHost;

  it("passes the bytes on, and logs undecodable ones with their sender", () => {
    const heard: string[] = [];
    const handler = messageHandler({ host }, (nodeId, message) => {
      if (message.length < 17) throw new CodecError("x", "size", "too short");
      heard.push(`${nodeId}: ${message.length}`);
    });
    handler(3, new ByteSpan(new Uint8Array(30), 3, 17));
    handler(4, new ByteSpan(new Uint8Array(16)));
    expect(heard).toEqual(["3: 17"]);
    expect(logged).toEqual(["warning node 4: from node 4: x.size: too short"]);
  });
});

describe("sendEvent", () => {
  it("writes the header into the first 24 bytes", () => {
    const { server, written } = connection();
    sendEvent(server, 2, new Uint8Array(32).fill(9));
    expect(responseHeader.decode(written[0]!.copy())).toEqual({ id: 2, size: 32, error: 1 });
    expect([...written[0]!.copy(24)]).toEqual(new Array(8).fill(9));
  });
});
