import { ByteSpan, CodecError } from "@corosync/codec";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import { assert, describe, expect, it } from "vitest";
import { idleHost } from "../test/idle-host.ts";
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

const REQUEST_ID = 7;
const OTHER_REQUEST_ID = 8;
const EVENT_ID = 2;
/** Messages start at an odd offset of their buffer, to catch code that assumes 0 or an alignment. */
const ODD_OFFSET = 3;

const request = (id: number) => new ByteSpan(requestHeader.encode({ id, size: requestHeader.size }));

function answerOf(answer: () => RequestResult) {
  const server = idleHost().connect();
  const outcome = requestHandler(false, answer).handle(server, request(REQUEST_ID));
  const bytes = server.responses[0]?.copy();
  return { outcome, bytes, header: bytes === undefined ? null : responseHeader.decode(bytes) };
}

describe("requestHandler", () => {
  it("responds to success and errors with a bare header", () => {
    expect(answerOf(() => "CS_OK")).toMatchObject({
      outcome: "done",
      header: { id: REQUEST_ID, size: responseHeader.size, error: CS_OK },
    });
    expect(answerOf(() => "CS_ERR_EXIST").header).toEqual({
      id: REQUEST_ID,
      size: responseHeader.size,
      error: csErrorCode("CS_ERR_EXIST"),
    });
  });

  it("writes the header of a response and keeps its fields", () => {
    const { bytes, header } = answerOf(() => new Uint8Array(28).fill(5));
    expect(header).toEqual({ id: REQUEST_ID, size: 28, error: CS_OK });
    assert(bytes);
    expect([...bytes.subarray(responseHeader.size)]).toEqual([5, 5, 5, 5]);
  });

  it("defers a request without responding", () => {
    expect(answerOf(() => "later")).toEqual({ outcome: "later", bytes: undefined, header: null });
  });

  it("leaves a pending response to the engine, which sends it in the same format", () => {
    expect(answerOf(() => "pending")).toEqual({ outcome: "done", bytes: undefined, header: null });
    const server = idleHost().connect();
    sendResponse(server, REQUEST_ID, "CS_ERR_EXIST");
    sendResponse(server, OTHER_REQUEST_ID, new Uint8Array(28).fill(5));
    expect(server.responses.map((bytes) => responseHeader.decode(bytes.copy()))).toEqual([
      { id: REQUEST_ID, size: responseHeader.size, error: csErrorCode("CS_ERR_EXIST") },
      { id: OTHER_REQUEST_ID, size: 28, error: CS_OK },
    ]);
  });

  it("refuses undecodable bytes", () => {
    const malformed = () => {
      throw new CodecError("x", "y", "z");
    };
    expect(answerOf(malformed).header).toEqual({
      id: REQUEST_ID,
      size: responseHeader.size,
      error: csErrorCode("CS_ERR_INVALID_PARAM"),
    });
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
    handler(3, new ByteSpan(new Uint8Array(30), ODD_OFFSET, 17));
    handler(4, new ByteSpan(new Uint8Array(16)));
    expect(heard).toEqual(["3: 17"]);
    expect(logged).toEqual(["warning node 4: Ignoring a message from node 4: x.size: too short"]);
  });
});

describe("sendEvent", () => {
  it("writes the header into the first 24 bytes", () => {
    const server = idleHost().connect();
    sendEvent(server, EVENT_ID, new Uint8Array(32).fill(9));
    const [event] = server.events;
    assert(event);
    expect(responseHeader.decode(event.copy())).toEqual({ id: EVENT_ID, size: 32, error: CS_OK });
    expect([...event.copy(responseHeader.size)]).toEqual(new Array(8).fill(9));
  });
});
