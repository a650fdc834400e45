import { slowdownAt } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { type ClientConnection, memoryTransport } from "../src/index.ts";
import { FlowControl } from "../src/protocol/connection.ts";
import { ASK, Echo, shortRequest } from "./echo.ts";
import { ManualLoop } from "./manual-loop.ts";
import { EVENT_ID, fillReply, REPLY_NUMBER_AT, REQUEST_NUMBER_AT, range, request } from "./messages.ts";

/** Lets promises settle, which an injected loop does not run. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await Promise.resolve();
}

async function connected(loop: ManualLoop, connecting: Promise<ClientConnection>): Promise<ClientConnection> {
  loop.run();
  await settle();
  return connecting;
}

async function echoClient(options: Parameters<typeof memoryTransport>[1] = {}) {
  const [loop, echo] = [new ManualLoop(), new Echo()];
  const transport = memoryTransport(echo, { ...options, loop });
  return { loop, echo, transport, client: await connected(loop, transport.connect()) };
}

describe("memory transport on an injected loop", () => {
  it("is deterministic, and runs only within the loop's turns", async () => {
    const traces: string[][] = [];
    for (let run = 0; run < 2; run++) {
      const loop = new ManualLoop();
      const echo = new Echo();
      const trace: string[] = [];
      let id = 0;
      const transport = memoryTransport(echo, { loop, nextConnectionId: () => ++id });
      const clients = [
        await connected(loop, transport.connect()),
        await connected(loop, transport.connect()),
      ];
      echo.before = (connection, message) => {
        trace.push(`request ${message.u32(REQUEST_NUMBER_AT)} of ${connection.id}`);
        for (const other of echo.opened) fillReply(other.event(64), EVENT_ID, message.u32(REQUEST_NUMBER_AT));
        return "done";
      };
      for (const [index, client] of clients.entries()) {
        client.onEvent = (event) => trace.push(`event ${event.u32(REPLY_NUMBER_AT)} at ${index}`);
        for (const number of range(0, 20)) void client.request(shortRequest(index * 100 + number));
      }
      expect(trace).toEqual([]);
      loop.run();
      await settle();
      const requestCount = 20 * clients.length;
      const eventCount = requestCount * clients.length;
      expect(trace.length).toBe(requestCount + eventCount);
      traces.push(trace);
    }
    expect(traces[0]).toEqual(traces[1]);
  });

  it("spreads the ends of many connections over several turns, and serves other clients meanwhile", async () => {
    const { loop, echo, transport, client } = await echoClient();
    const connecting = Array.from({ length: 600 }, () => transport.connect());
    loop.run();
    for (const other of await Promise.all(connecting)) void other.close();
    const closedCounts = new Set<number>();
    const observe = () => {
      closedCounts.add(echo.closed.length);
      if (echo.closed.length < 600) loop.schedule(observe);
    };
    loop.schedule(observe);
    void client.request(shortRequest(5));
    loop.run();
    expect([...closedCounts]).toEqual([0, 256, 512, 600]);
    expect(echo.taken).toEqual([5]);
  });

  it("offers deferred requests again about as fast with 1,000 idle clients as with none", () => {
    const slowdown = slowdownAt(1000, (size) => {
      const loop = new ManualLoop();
      const transport = memoryTransport(new Echo(), { loop });
      for (let n = 0; n < size; n++) void transport.connect();
      loop.run();
      return () => {
        for (let n = 0; n < 2000; n++) transport.server.resume();
      };
    });
    expect(slowdown).toBeLessThan(10);
  });

  it("passes the configured credentials to the handler", async () => {
    const credentials = { pid: 1, uid: 2, gid: 3 };
    const { echo } = await echoClient({ credentials });
    expect(echo.opened[0]!.credentials).toEqual(credentials);
  });

  it("serves clients while the flow-control word is not 0", async () => {
    const { loop, echo, transport, client } = await echoClient();
    transport.server.setFlowControl(FlowControl.offForBulk);
    void client.request(shortRequest(5));
    loop.run();
    expect(echo.taken).toEqual([5]);
    expect(client.flowControl).toBe(FlowControl.offForBulk);
  });

  it("times out a client that waits for a stalled server", async () => {
    const { loop, echo, transport, client } = await echoClient();
    const release = echo.hold(transport.server);
    client.send(64).write(0, request(ASK, 64));
    const closing = client.close();
    loop.run();
    loop.advance(1999);
    expect(echo.closed).toEqual([]);
    loop.advance(1);
    await closing;
    release();
    loop.run();
    expect(echo.taken).toEqual([0]);
    expect(echo.closed.length).toBe(1);
  });

  it("sends pending data before closing, however slow the server is", async () => {
    const { loop, echo, transport, client } = await echoClient();
    const release = echo.hold(transport.server);
    loop.run();
    for (const number of range(0, 10)) client.send(300_000).write(0, request(ASK, 300_000, number));
    loop.run();
    const closing = client.close();
    loop.advance(29_999);
    release();
    loop.run();
    await closing;
    expect(echo.taken).toEqual(range(0, 10));
  });

  it("waits for a promised last request as long as the server reads, and then rejects what waits", async () => {
    const { loop, echo, transport, client } = await echoClient();
    const sent = (async () => {
      await settle();
      for (const number of range(0, 3)) {
        const response = client.request(shortRequest(number));
        loop.run();
        loop.advance(30_000);
        await response;
      }
      echo.hold(transport.server);
      const stalled = client.request(shortRequest(3));
      loop.run();
      loop.advance(30_000);
      loop.advance(30_000);
      await stalled;
    })();
    const last = () => shortRequest(4);
    await client.close(sent.then(last, last));
    await expect(sent).rejects.toThrow("did not respond in time");
    expect(echo.taken).toEqual(range(0, 3));
  });

  it("aborts when the server reads nothing for 30 seconds", async () => {
    const { loop, echo, transport, client } = await echoClient();
    echo.hold(transport.server);
    loop.run();
    for (const number of range(0, 10)) client.send(300_000).write(0, request(ASK, 300_000, number));
    loop.run();
    let closed = false;
    void client.close().then(() => {
      closed = true;
    });
    loop.advance(29_999);
    await settle();
    expect(closed).toBe(false);
    loop.advance(1);
    await settle();
    expect(closed).toBe(true);
  });

  it("fails a request whose response is queued behind unread events", async () => {
    const { loop, echo, client } = await echoClient({ clientLimits: { heldBytes: 500 } });
    let events = 0;
    client.onEvent = () => events++;
    const ask = async ({ readsEvents }: { readsEvents: boolean }) => {
      client.pause();
      for (const number of range(0, 10)) fillReply(echo.opened[0]!.event(100), EVENT_ID, number);
      const answer = client.request(shortRequest());
      answer.catch(() => undefined);
      loop.run();
      if (readsEvents) client.resume();
      loop.advance(30_000);
      return await answer;
    };
    await ask({ readsEvents: true });
    expect(events).toBe(10);
    await expect(ask({ readsEvents: false })).rejects.toMatchObject({
      code: "CS_ERR_LIBRARY",
      cause: {
        message:
          "timed out waiting for a response: the response is queued behind events that the program is not reading",
      },
    });
  });

  it("refuses to connect once the server is closed", async () => {
    const transport = memoryTransport(new Echo());
    await transport.server.close();
    await expect(transport.connect()).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
  });
});
