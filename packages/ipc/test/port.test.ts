import { EventEmitter } from "node:events";
import type { MessagePort } from "node:worker_threads";
import { expect, it } from "vitest";
import type { ConnectionHandler } from "../src/index.ts";
import { Errno } from "../src/protocol/errno.ts";
import { connectPort, servePorts } from "../src/transports/port/port-transport.ts";
import { Echo, shortRequest } from "./echo.ts";
import { EVENT_ID, fillReply } from "./messages.ts";

/** A port that delivers its queued messages within `close`, as Bun's does. */
class FlushingPort extends EventEmitter {
  readonly other: FlushingPort;
  /** Whether the thread of this end is busy, so that messages wait. */
  isBlocked = false;
  readonly #queue: unknown[] = [];

  /** Without an argument, it creates the other end too. */
  constructor(other?: FlushingPort) {
    super();
    this.other = other ?? new FlushingPort(this);
  }

  postMessage(message: unknown): void {
    this.other.#queue.push(message);
    setImmediate(() => this.other.#flush());
  }

  close(): void {
    this.#flush();
    setImmediate(() => {
      this.emit("close");
      this.other.emit("close");
    });
  }

  #flush(): void {
    while (!this.isBlocked && this.#queue.length > 0) this.emit("message", this.#queue.shift());
  }
}

it("reports a refusal when the port delivers the end of the stream within close", async () => {
  const client = new FlushingPort();
  const served = client.other;
  const handler: ConnectionHandler = {
    accept: () => -Errno.EAGAIN,
    connectionOpened: () => undefined,
    request: () => "done",
    connectionClosed: () => undefined,
  };
  const { server, accept } = servePorts({ service: "test", handler });
  accept(served as unknown as MessagePort);
  await expect(connectPort(client as unknown as MessagePort, "test")).rejects.toMatchObject({
    code: "CS_ERR_TRY_AGAIN",
  });
  await server.close();
});

it("mentions the backlog to a client whose thread was blocked while short events arrived", async () => {
  const port = new FlushingPort();
  const echo = new Echo();
  const { server, accept } = servePorts({ service: "test", handler: echo, limits: { queuedBytes: 20_000 } });
  accept(port.other as unknown as MessagePort);
  const client = await connectPort(port as unknown as MessagePort, "test");
  await client.request(shortRequest(0));
  const served = echo.opened[0]!;
  port.isBlocked = true;
  while (served.open) {
    fillReply(served.event(100), EVENT_ID, 0);
    await new Promise(setImmediate);
  }
  port.isBlocked = false;
  expect((await client.closed)?.message).toMatch(/^connection lost.*backlog/);
  await server.close();
});
