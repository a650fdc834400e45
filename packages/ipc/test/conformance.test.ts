import { setImmediate as nextTurn } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { ClientConnection } from "../src/index.ts";
import { ACCEPTED, FlowControl } from "../src/protocol/connection.ts";
import { CsError } from "../src/protocol/cs-error.ts";
import { Errno } from "../src/protocol/errno.ts";
import { FRAME_HEADER_BYTES } from "../src/protocol/frame.ts";
import { REQUEST_HEADER_BYTES } from "../src/protocol/message.ts";
import { ASK, Echo, EXTRA_RESPONSE_BYTES, POST, shortRequest } from "./echo.ts";
import {
  EVENT_ID,
  fillReply,
  fillRequest,
  isReply,
  REPLY_NUMBER_AT,
  REQUEST_NUMBER_AT,
  range,
  request,
} from "./messages.ts";
import { type OpenOptions, TRANSPORTS, type TransportUnderTest } from "./transports.ts";

function post(client: ClientConnection, from: number, to: number, length = 64): void {
  for (let number = from; number < to; number++) {
    const span = client.send(length);
    fillRequest(span.view, span.offset, POST, length, number);
  }
}

/** Resolves with the numbers of the next `count` events. */
function events(client: ClientConnection, count: number): Promise<number[]> {
  return new Promise((resolve) => {
    const numbers: number[] = [];
    client.onEvent = (event) => {
      numbers.push(event.u32(REPLY_NUMBER_AT));
      if (numbers.length === count) resolve(numbers);
    };
  });
}

/** Waits enough turns of the event loop for any pending work to finish. */
async function someTurns(): Promise<void> {
  for (let turn = 0; turn < 30; turn++) await nextTurn();
}

describe.each(TRANSPORTS)("transport: $name", (kind) => {
  let echo = new Echo();
  const running: TransportUnderTest[] = [];
  const lines: string[] = [];
  const start = async (options: OpenOptions = {}): Promise<TransportUnderTest> => {
    const transport = await kind.open(echo, {
      log: (level, text) => lines.push(`${level} ${text}`),
      ...options,
    });
    running.push(transport);
    return transport;
  };
  beforeEach(() => {
    echo = new Echo();
    lines.length = 0;
  });
  afterEach(async () => {
    for (const transport of running.splice(0)) await transport.dispose();
  });

  describe("requests", () => {
    it("are answered in order, whatever their size", async () => {
      const { connect } = await start();
      const client = await connect();
      const lengths = [20, 25, 51, 1000, 32_760, 32_768, 65_528, 65_536, 200_000, 1_048_568, 24, 99];
      const requests = lengths.map((length, n) => request(ASK, length, n));
      const answers = await Promise.all(requests.map((bytes) => client.request(bytes)));
      answers.forEach((answer, n) => {
        expect(answer.length).toBe(lengths[n]! + EXTRA_RESPONSE_BYTES);
        expect(isReply(answer, n)).toBe(true);
      });
      await client.close();
      expect(await client.closed).toBeNull();
    });

    it("sent before the client closes are handled before the connection ends", { tags: "slow" }, async () => {
      const { connect } = await start();
      const client = await connect();
      post(client, 0, 30_000);
      await client.close();
      expect(echo.taken).toEqual(range(0, 30_000));
      await echo.until(() => echo.closed.length > 0);
      expect(echo.closed).toEqual(echo.opened);
      expect(echo.closed[0]!.open).toBe(false);
      expect(lines).toEqual([]);
    });

    it("of invalid size are rejected by the client", async () => {
      const { connect } = await start({ limits: { maxMessageBytes: 20_000 } });
      const client = await connect();
      expect(client.maxMessageBytes).toBe(20_000);
      expect(() => client.send(20_001)).toThrow(/CS_ERR_TOO_BIG/);
      expect(() => client.send(REQUEST_HEADER_BYTES - 1)).toThrow(/CS_ERR_INVALID_PARAM/);
      await expect(client.request(new Uint8Array(20_001))).rejects.toThrow(/CS_ERR_TOO_BIG/);
      const longest = request(ASK, 20_000 - EXTRA_RESPONSE_BYTES, 5);
      const answer = await client.request(longest);
      expect(isReply(answer, 5)).toBe(true);
    });

    it("that make a handler throw close only that client's connection", async () => {
      const { connect } = await start();
      echo.before = (_, message) => {
        if (message.u32(REQUEST_NUMBER_AT) === 13) throw new Error("unlucky");
        return "done";
      };
      const client = await connect();
      const other = await connect();
      await expect(client.request(shortRequest(13))).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
      expect(await client.closed).toBeInstanceOf(CsError);
      const answer = await other.request(shortRequest(14));
      expect(isReply(answer, 14)).toBe(true);
      expect(echo.closed).toEqual([echo.opened[0]]);
      expect(lines).toEqual([expect.stringMatching(/^warning ipc .*client \d+ disconnected: unlucky$/)]);
    });
  });

  describe("flow control", () => {
    it("holds a deferred request and those behind it until resume", async () => {
      const { connect, server } = await start();
      const client = await connect();
      let room = 3;
      echo.before = () => {
        room--;
        return room >= 0 ? "done" : "later";
      };
      post(client, 0, 2000);
      await echo.until(() => room < 0);
      await someTurns();
      expect(echo.taken).toEqual([0, 1, 2]);
      room = 2;
      server.resume();
      await echo.until(() => room < 0);
      expect(echo.taken).toEqual(range(0, 5));
      room = Number.POSITIVE_INFINITY;
      server.resume();
      await echo.until(() => echo.taken.length === 2000);
      expect(echo.taken).toEqual(range(0, 2000));
    });

    it("notifies all clients of each change of its state", async () => {
      const { connect, server } = await start();
      const client = await connect();
      const other = await connect();
      await client.request(shortRequest(0));
      server.setFlowControl(FlowControl.offForBulk);
      post(client, 1, 500);
      const answer = other.request(shortRequest(500));
      const late = await connect();
      for (const each of [client, other, late])
        await waitFor(() => expect(each.flowControl).toBe(FlowControl.offForBulk));
      server.setFlowControl(FlowControl.open);
      expect(isReply(await answer, 500)).toBe(true);
      await echo.until(() => echo.taken.length === 501);
      expect(echo.taken.filter((number) => number < 500)).toEqual(range(0, 500));
      await client.request(shortRequest(501));
      await waitFor(() => expect(client.flowControl).toBe(FlowControl.open));
    });

    it("handles a disconnected client's remaining requests when they are no longer deferred", async () => {
      const { connect, server } = await start();
      const client = await connect();
      await client.request(shortRequest(0));
      const release = echo.hold(server);
      post(client, 1, 300);
      const closing = client.close();
      await someTurns();
      expect(echo.closed).toEqual([]);
      release();
      await closing;
      expect(echo.taken).toEqual(range(0, 300));
      await echo.until(() => echo.closed.length === 1);
    });

    it("does not let one client use a whole turn", async () => {
      const { connect } = await start({ limits: { requestsPerTurn: 10 } });
      const greedy = await connect();
      const modest = await connect();
      post(greedy, 0, 20_000);
      await echo.until(() => echo.taken.length > 0);
      const answer = await modest.request(shortRequest(1_000_000));
      expect(isReply(answer, 1_000_000)).toBe(true);
      expect(echo.taken.length).toBeLessThan(20_000);
      await echo.until(() => echo.taken.length === 20_001);
    });
  });

  describe("the turn share", () => {
    it("limits each client, but allows at least one request", async () => {
      const { connect, server } = await start({ limits: { requestsPerTurn: 10 } });
      const client = await connect();
      /** The most requests that were taken in one turn of the event loop. */
      const longestTurn = async (share: number): Promise<number> => {
        server.setTurnShare(share);
        const before = echo.taken.length;
        let longest = 0;
        let last = before;
        post(client, before, before + 500);
        while (echo.taken.length < before + 500) {
          await nextTurn();
          longest = Math.max(longest, echo.taken.length - last);
          last = echo.taken.length;
        }
        return longest;
      };
      const whole = await longestTurn(1);
      expect(await longestTurn(0.25)).toBeLessThan(whole);
      expect(await longestTurn(0.001)).toBeGreaterThan(0);
    });
  });

  describe("events", () => {
    it("arrive complete and in order", async () => {
      const { connect } = await start();
      echo.before = (connection, message) => {
        const number = message.u32(REQUEST_NUMBER_AT);
        const eventBytes = number % 100 === 0 ? 50_000 : 64;
        fillReply(connection.event(eventBytes), EVENT_ID, number);
        return "done";
      };
      const client = await connect();
      const received = events(client, 10_000);
      post(client, 0, 10_000);
      expect(await received).toEqual(range(0, 10_000));
    });

    it("wait while the client pauses, but responses do not", async () => {
      const { connect } = await start();
      const client = await connect();
      await client.request(shortRequest(0));
      const numbers: number[] = [];
      const received = new Promise<void>((resolve) => {
        client.onEvent = (event) => {
          numbers.push(event.u32(REPLY_NUMBER_AT));
          if (numbers.length === 500) resolve();
        };
      });
      client.pause();
      for (const number of range(0, 250)) fillReply(echo.opened[0]!.event(4000), EVENT_ID, number);
      await someTurns();
      const answer = client.request(shortRequest(1));
      expect(isReply(await answer, 1)).toBe(true);
      for (const number of range(250, 500)) fillReply(echo.opened[0]!.event(4000), EVENT_ID, number);
      await someTurns();
      expect(numbers).toEqual([]);
      client.resume();
      await received;
      expect(numbers).toEqual(range(0, 500));
    });

    it("that a client does not read close its connection at the limit", async () => {
      const { connect } = await start({ limits: { queuedBytes: 8 * 1024 * 1024 } });
      const client = await connect();
      const other = await connect();
      await client.request(shortRequest(0));
      client.pause();
      const connection = echo.opened[0]!;
      let handedOut = 0;
      while (connection.open && handedOut < 100) {
        fillReply(connection.event(1_000_000), EVENT_ID, handedOut);
        handedOut++;
        if (handedOut % 8 === 0) await someTurns();
      }
      expect(handedOut).toBeLessThan(16);
      fillReply(connection.event(100), EVENT_ID, 0);
      await echo.until(() => echo.closed.length === 1);
      expect(lines).toEqual([
        expect.stringMatching(/is not reading its events fast enough: \d+ bytes .* is 8388608 bytes$/),
      ]);
      const answer = await other.request(shortRequest(7));
      expect(isReply(answer, 7)).toBe(true);
      client.resume();
      expect(await client.closed).toBeInstanceOf(CsError);
    });

    it("handlers that throw close the connection with their error", async () => {
      const { connect } = await start();
      const client = await connect();
      await client.request(shortRequest(0));
      client.onEvent = () => {
        throw new Error("cannot take it");
      };
      fillReply(echo.opened[0]!.event(100), EVENT_ID, 0);
      expect(await client.closed).toMatchObject({ cause: { message: "cannot take it" } });
      await echo.until(() => echo.closed.length === 1);
    });
  });

  describe("connections", () => {
    it.each<[errno: number, code: string]>([
      [-Errno.EAGAIN, "CS_ERR_TRY_AGAIN"],
      [-Errno.EACCES, "CS_ERR_ACCESS"],
      [-Errno.ENOSYS, "CS_ERR_NOT_SUPPORTED"],
    ])("that the handler refuses with %i fail with %s", async (errno, code) => {
      const { connect } = await start();
      echo.verdict = errno;
      await expect(connect()).rejects.toMatchObject({ name: "CsError", code });
      expect(echo.opened).toEqual([]);
      echo.verdict = ACCEPTED;
      const client = await connect();
      await client.close();
    });

    it("close after the response to a last request", async () => {
      const { connect } = await start();
      const client = await connect();
      post(client, 0, 50, 1000);
      await client.close(shortRequest(50));
      expect(echo.taken).toEqual(range(0, 51));
      expect(await client.closed).toBeNull();
    });

    it("close without that response when the server stalls", { tags: "slow" }, async () => {
      const { connect } = await start({ clientLimits: { stallTimeoutMs: 100 } });
      const client = await connect();
      echo.before = () => "later";
      await client.close(shortRequest(0));
      expect(await client.closed).toBeNull();
    });

    it("have unique ids", async () => {
      const { connect } = await start();
      await Promise.all(range(0, 20).map(() => connect()));
      const ids = new Set(echo.opened.map(({ id }) => id));
      expect(ids.size).toBe(20);
    });

    if (kind.readsAfterTheEnd)
      it("that the service closes still receive the buffered output", async () => {
        const { connect } = await start();
        const client = await connect();
        await client.request(shortRequest(0));
        const received = events(client, 3000);
        const connection = echo.opened[0]!;
        for (const number of range(0, 3000)) fillReply(connection.event(1000), EVENT_ID, number);
        connection.close("enough");
        expect(connection.open).toBe(false);
        expect(echo.closed).toEqual([]);
        expect(await received).toEqual(range(0, 3000));
        expect(await client.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
        expect(echo.closed).toEqual([connection]);
        expect(() => client.send(64)).toThrow(CsError);
        await expect(client.request(shortRequest())).rejects.toThrow(CsError);
        await expect(client.drained()).rejects.toThrow(CsError);
      });

    it("reject pending requests and drains when the server closes", async () => {
      const { connect, server } = await start({ clientLimits: { lowWaterBytes: 0 } });
      const client = await connect();
      await client.request(shortRequest(0));
      echo.hold(server);
      post(client, 1, 200, 100_000);
      const drained = client.drained();
      const answer = client.request(shortRequest(1));
      const lost = Promise.all([
        expect(drained).rejects.toBeInstanceOf(CsError),
        expect(answer).rejects.toBeInstanceOf(CsError),
      ]);
      await server.close();
      await lost;
      expect(echo.closed).toEqual(echo.opened);
      await expect(connect()).rejects.toBeInstanceOf(CsError);
    });

    it("that fail tell their owner before a caller can retry", async () => {
      const { connect, server } = await start();
      const client = await connect();
      await client.request(shortRequest(0));
      echo.hold(server);
      const order: string[] = [];
      const answer = client.request(shortRequest(1)).catch(() => order.push("rejected"));
      const closed = client.closed.then(() => order.push("closed"));
      await Promise.all([answer, closed, server.close()]);
      expect(order).toEqual(["closed", "rejected"]);
      expect(client.isOpen).toBe(false);
    });

    it("above the limit are refused", async () => {
      const { connect } = await start({ limits: { connections: 2 } });
      const first = await connect();
      await connect();
      await expect(connect()).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
      expect(lines).toEqual([
        expect.stringMatching(/connection refused: too many connections \(\d+ files are open\)/),
      ]);
      await first.close();
      await waitFor(async () => (await connect()).close());
    });
  });

  it("reports the pending bytes to the client, and when they have drained", { tags: "slow" }, async () => {
    const { connect, server } = await start({ clientLimits: { pendingBytes: 30_000_000 } });
    const client = await connect();
    await client.request(shortRequest(0));
    await client.drained();
    const release = echo.hold(server);
    post(client, 1, 201, 100_000);
    expect(client.pendingBytes).toBe(200 * (FRAME_HEADER_BYTES + 100_000));
    expect(() => post(client, 201, 400, 100_000)).toThrow(/CS_ERR_TRY_AGAIN/);
    let drained = false;
    const draining = client.drained().then(() => {
      drained = true;
    });
    await someTurns();
    expect(drained).toBe(false);
    release();
    await draining;
    expect(client.pendingBytes).toBeLessThanOrEqual(256 * 1024);
  });
});
