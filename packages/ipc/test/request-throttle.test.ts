import { setImmediate as nextTurn } from "node:timers/promises";
import { type ConnectionHandler, memoryTransport } from "@corosync/ipc";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { ACCEPTED } from "../src/protocol/connection.ts";
import { MessageHeader, REQUEST_HEADER_BYTES } from "../src/protocol/message.ts";

const EVENT_ID = 4;
const EVENT_BYTES = 50_000;
const LIMIT_BYTES = 1_000_000;

describe("a client whose requests cause events faster than it reads them", () => {
  it("is slowed down, not disconnected", async () => {
    // Time stands still, because the server stops slowing down a client that has read nothing for a second.
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    let handled = 0;
    const handler: ConnectionHandler = {
      accept: () => ACCEPTED,
      connectionOpened: () => undefined,
      connectionClosed: () => undefined,
      request: (connection) => {
        handled++;
        const event = connection.event(EVENT_BYTES);
        event.setI32(MessageHeader.idAt, EVENT_ID);
        event.setI32(MessageHeader.sizeAt, EVENT_BYTES);
        return "done";
      },
    };
    const { connect, server } = memoryTransport(handler, { limits: { queuedBytes: LIMIT_BYTES } });
    const client = await connect();
    let received = 0;
    client.onEvent = () => received++;
    client.pause();
    for (let i = 0; i < 200; i++) {
      const request = client.send(REQUEST_HEADER_BYTES);
      request.bytes.fill(0, request.offset, request.offset + REQUEST_HEADER_BYTES);
      request.setI32(MessageHeader.sizeAt, REQUEST_HEADER_BYTES);
    }
    for (let turns = 0; turns < 100; turns++) await nextTurn();
    const whilePaused = handled;
    expect(whilePaused).toBeGreaterThan(5);
    expect(whilePaused).toBeLessThan(150);
    client.resume();
    await waitFor(() => received === 200);
    expect(handled).toBe(200);
    await client.close();
    await server.close();
  });
});
