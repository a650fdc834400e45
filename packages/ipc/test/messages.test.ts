import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import {
  AddressInUseError,
  CsError,
  connect,
  type IpcMessage,
  listen,
  type MessageServerOptions,
} from "../src/index.ts";
import { DISCONNECT_ID } from "../src/protocol/message.ts";

async function serve(options: Partial<MessageServerOptions> = {}) {
  const name = randomUUID();
  const server = await listen(name, {
    request: ({ id, payload }) => Uint8Array.of(id, ...payload),
    ...options,
  });
  onTestFinished(() => server.close());
  return { name, server };
}

it("passes id and payload to the handler, and its result to the client", async () => {
  const { name } = await serve();
  const client = await connect(name);
  expect(await client.request(7, Uint8Array.of(8, 9))).toEqual(Uint8Array.of(7, 8, 9));
});

it("accepts a function as the option sharedMemory", async () => {
  await expect(serve({ sharedMemory: () => null })).resolves.toBeDefined();
});

it("holds back only the requests of the client whose handler is running", async () => {
  const gate = new EventEmitter();
  const begun: number[] = [];
  const { name } = await serve({
    async request({ id }) {
      begun.push(id);
      if (id === 1) await once(gate, "open");
      return Uint8Array.of(id);
    },
  });
  const slow = await connect(name);
  const responses = Promise.all([slow.request(1), slow.request(2)]);
  await waitFor(() => begun.length > 0);
  const other = await connect(name);
  await other.request(3);
  gate.emit("open");
  expect(await responses).toEqual([Uint8Array.of(1), Uint8Array.of(2)]);
  expect(begun).toEqual([1, 3, 2]);
});

it.each([
  { thrown: new CsError("CS_ERR_BUSY", "work"), code: "CS_ERR_BUSY", logged: [] },
  { thrown: new Error("a bug"), code: "CS_ERR_FAILED_OPERATION", logged: [expect.stringContaining("a bug")] },
])("answers $code when the handler throws $thrown.name", async ({ thrown, code, logged }) => {
  const lines: string[] = [];
  const { name } = await serve({
    request({ id }) {
      if (id === 1) throw thrown;
      return undefined;
    },
    log: (_level, text) => lines.push(text),
  });
  const client = await connect(name);
  await expect(client.request(1)).rejects.toMatchObject({ code });
  expect(await client.request(2)).toHaveLength(0);
  expect(lines).toEqual(logged);
});

it.each(["CS_ERR_ACCESS", "CS_ERR_TRY_AGAIN"] as const)("refuses a client with %s", async (code) => {
  const { name } = await serve({ accept: () => code });
  await expect(connect(name)).rejects.toMatchObject({ code });
});

it("delivers events", async () => {
  const { name, server } = await serve();
  const events: IpcMessage[] = [];
  await connect(name, { onEvent: (event) => events.push(event) });
  for (const client of server.clients) client.sendEvent(4, Uint8Array.of(5));
  await waitFor(() => expect(events).toEqual([{ id: 4, payload: Uint8Array.of(5) }]));
});

it("forgets a client that has left", async () => {
  const { name, server } = await serve();
  const client = await connect(name);
  await client.close();
  await waitFor(() => expect(server.clients).toEqual([]));
});

it.each([DISCONNECT_ID, 1.5, 2 ** 31])("does not send a request with the id %d", async (id) => {
  const { name } = await serve();
  const client = await connect(name);
  await expect(client.request(id)).rejects.toThrow(RangeError);
});

it("refuses a name that is in use", async () => {
  const { name } = await serve();
  await expect(listen(name, { request: () => undefined })).rejects.toThrow(AddressInUseError);
});

it("ends the wait for a request when its signal aborts, and gives the next request its own response", async () => {
  const gate = new EventEmitter();
  const handled: number[] = [];
  const { name } = await serve({
    async request({ id }) {
      handled.push(id);
      if (id === 1) await once(gate, "open");
      return Uint8Array.of(id);
    },
  });
  const client = await connect(name);
  const aborter = new AbortController();
  const { signal } = aborter;
  const slow = client.request(1, undefined, { signal });
  await waitFor(() => handled.length > 0);
  aborter.abort("too slow");
  await expect(slow).rejects.toBe("too slow");
  await expect(client.request(2, undefined, { signal })).rejects.toBe("too slow");
  gate.emit("open");
  expect(await client.request(3)).toEqual(Uint8Array.of(3));
  expect(handled).toEqual([1, 3]);
});
