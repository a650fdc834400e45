import { randomUUID } from "node:crypto";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished } from "vitest";
import { type ConnectionHandler, listenStream, type ServerConnection, serviceAddress } from "../src/index.ts";
import { ACCEPTED } from "../src/protocol/connection.ts";
import { EVENT_ID, fillReply, fillRequest, REQUEST_NUMBER_AT, range } from "./messages.ts";
import { TRANSPORTS } from "./transports.ts";

/** Records the numbers of requests. While `isBlocked`, it takes none, as a daemon whose ring has stalled. */
class Recorder implements ConnectionHandler {
  readonly numbers: number[] = [];
  readonly closed = Promise.withResolvers<void>();
  connection: ServerConnection | undefined;
  isBlocked = true;

  accept = () => ACCEPTED;
  connectionOpened = (connection: ServerConnection) => {
    this.connection = connection;
  };
  connectionClosed = () => this.closed.resolve();
  request: ConnectionHandler["request"] = (_connection, request) => {
    if (this.isBlocked) return "later";
    this.numbers.push(request.u32(REQUEST_NUMBER_AT));
    return "done";
  };

  sendEvent(lengthBytes: number): void {
    fillReply(this.connection!.event(lengthBytes), EVENT_ID, 0);
  }
}

/** Makes the server break the connection. */
function fail(): never {
  throw new Error("the handler has failed");
}

describe("flushed", () => {
  async function blockedClient() {
    const recorder = new Recorder();
    const transport = await TRANSPORTS.find(({ name }) => name === "stream, socket file")!.open(recorder);
    onTestFinished(() => transport.dispose());
    const client = await transport.connect();
    for (const number of range(0, 20)) {
      const { view, offset, length } = client.send(100_000);
      fillRequest(view, offset, 1, length, number);
    }
    return { recorder, server: transport.server, client, flushed: client.outbox!.flushed() };
  }

  it("resolves only when the socket has taken every byte", async () => {
    const { recorder, server, client, flushed } = await blockedClient();
    recorder.isBlocked = false;
    server.resume();
    await flushed;
    expect(client.pendingBytes).toBe(0);
  });

  it("rejects when the server disconnects first, and afterwards", async () => {
    const { recorder, server, client, flushed } = await blockedClient();
    recorder.request = fail;
    server.resume();
    await expect(flushed).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
    await expect(client.outbox!.flushed()).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
  });

  it("keeps a paused client reading, because the server may be waiting for that", async () => {
    const { recorder, server, client, flushed } = await blockedClient();
    client.pause();
    for (const _ of range(0, 20)) recorder.sendEvent(100_000);
    await waitFor(() => recorder.connection!.counters!.eventsDelivered === 20);
    recorder.isBlocked = false;
    server.resume();
    await flushed;
  });
});

describe("a process that exits", { tags: "slow" }, () => {
  /** Starts a client that sends numbered requests, and then runs `ending`. */
  async function start(count: number, ending: string, limits = {}) {
    const name = randomUUID();
    const recorder = new Recorder();
    const server = await listenStream({ service: name, address: serviceAddress(name), handler: recorder });
    onTestFinished(() => server.close());
    const source = `
      import { connectStream, serviceAddress } from "@corosync/ipc";
      const client = await connectStream({ address: serviceAddress("${name}"), limits: ${JSON.stringify(limits)} });
      process.on("exit", () => console.log("exiting"));
      for (let number = 0; number < ${count}; number++) {
        const request = client.send(1000);
        request.setI32(8, request.length);
        request.setU32(${REQUEST_NUMBER_AT}, number);
      }
      ${ending}`;
    const child = new LabProcess([process.execPath, "--input-type=module", "--eval", source], {
      cwd: import.meta.dirname,
    });
    onTestFinished(async () => void (await child.kill()));
    await child.waitForLog(/exiting/);
    const readAll = async () => {
      recorder.isBlocked = false;
      server.resume();
      await recorder.closed.promise;
      return recorder.numbers;
    };
    return { child, recorder, server, readAll };
  }

  it.each([
    ["process.exit()", "process.exit()"],
    ["an uncaught exception, in the middle of a write", "setImmediate(() => { throw new Error() })"],
  ])("sends its last requests through a full socket at %s", async (_, ending) => {
    const { readAll } = await start(3000, `client.outbox.flushAtExit(); ${ending}`);
    expect(await readAll()).toEqual(range(0, 3000));
  });

  it("has its requests handled although a write to it fails", async () => {
    const { child, recorder, readAll } = await start(200, "client.outbox.flushAtExit(); process.exit()");
    await child.exited;
    recorder.sendEvent(100);
    await waitFor(() => !recorder.connection!.open);
    expect(await readAll()).toEqual(range(0, 200));
  });

  it("does not wait for requests whose caller is still waiting", async () => {
    const { child } = await start(3000, "client.outbox.flushed(); setImmediate(() => process.exit())");
    expect([await child.exited, child.errors.lines]).toEqual([{ code: 0, signal: null }, []]);
  });

  it("does not wait for a server in its own process", async () => {
    const source = `
      import { connectStream, listen, serviceAddress } from "@corosync/ipc";
      const name = "${randomUUID()}";
      await listen(name, { request: () => Buffer.alloc(0) });
      const client = await connectStream({ address: serviceAddress(name), limits: { stallTimeoutMs: 20 } });
      for (let number = 0; number < 3000; number++) client.send(1000).setI32(8, 1000);
      client.outbox.flushAtExit();
      process.exit();`;
    const child = new LabProcess([process.execPath, "--input-type=module", "--eval", source], {
      cwd: import.meta.dirname,
    });
    expect([await child.exited, child.errors.lines]).toEqual([{ code: 0, signal: null }, []]);
  });

  it("gives up with a warning when the server does not read", async () => {
    const { child } = await start(3000, "client.outbox.flushAtExit(); process.exit(7)", {
      stallTimeoutMs: 20,
    });
    expect(await child.exited).toEqual({ code: 7, signal: null });
    expect(child.errors.lines).toEqual([expect.stringMatching(/may be lost.*has not read them for 20 ms/)]);
  });

  it("gives up with a warning when the server disconnects", async () => {
    const { child, recorder, server } = await start(3000, "client.outbox.flushAtExit(); process.exit()");
    recorder.request = fail;
    server.resume();
    await child.exited;
    expect(child.errors.lines).toEqual([expect.stringMatching(/may be lost.*has disconnected/)]);
  });
});
