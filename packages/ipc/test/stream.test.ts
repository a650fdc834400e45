import { once } from "node:events";
import {
  existsSync,
  linkSync,
  mkdtempSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { connectStream, listenStream, serviceAddress, type TransportServer } from "../src/index.ts";
import { ACCEPTED } from "../src/protocol/connection.ts";
import { Errno } from "../src/protocol/errno.ts";
import { encodeFrame, FRAME_TYPE_AT, FrameType } from "../src/protocol/frame.ts";
import {
  AnswerAt,
  AUTHENTICATE,
  encodeConnectionRequest,
  HeadAt,
  LIBQB_REPLY_BYTES,
  NO_FEATURES,
  PathAt,
  SHARED_MEMORY_CONNECTION_TYPE,
} from "../src/protocol/handshake.ts";
import { BacklogLimit } from "../src/server/backlog-limit.ts";
import { UNKNOWN_PID } from "../src/transports/stream/identity.ts";
import { AddressInUseError } from "../src/transports/stream/listen.ts";
import { connectSocket, isAddressServed, listenSocket } from "../src/transports/stream/open-socket.ts";
import { SocketChannel } from "../src/transports/stream/socket-channel.ts";
import type { GetPeerCredentials } from "../src/transports/stream/socket-descriptor.ts";
import { Echo, POST, shortRequest } from "./echo.ts";
import { EVENT_ID, fillReply, isReply, REPLY_NUMBER_AT, range, request } from "./messages.ts";

const SOCKET_CONNECTION_TYPE = 0;
const PERMISSION_BITS = 0o777;

describe("service addresses", () => {
  it("are abstract names of the full 108 bytes", () => {
    expect(serviceAddress("cmap")).toBe(`\0cmap${"\0".repeat(103)}`);
    expect(serviceAddress("x".repeat(107)).length).toBe(108);
  });

  it("are paths when a directory is given", () => {
    expect(serviceAddress("cpg", "/run/corosync")).toBe("/run/corosync/cpg");
  });

  it("must fit a unix address", () => {
    expect(() => serviceAddress("x".repeat(108))).toThrow(RangeError);
    expect(() => serviceAddress("")).toThrow(RangeError);
    expect(() => serviceAddress("a\0b")).toThrow(RangeError);
    expect(() => serviceAddress("cpg", "/".padEnd(105, "x"))).toThrow(RangeError);
  });
});

it("names the address when nothing is listening, and gives advice", async () => {
  const name = `nobody-${process.pid}`;
  const error = await connectStream({ address: serviceAddress(name) }).catch((reason: Error) => reason);
  const { message, cause } = error as Error;
  expect(message).toContain(
    `connect to @${name}: CS_ERR_LIBRARY. Nothing is listening on @${name}. Start the server`,
  );
  expect(cause).toMatchObject({ message: `connect ECONNREFUSED @${name}`, code: "ECONNREFUSED" });
  expect(inspect(error)).not.toContain("x00");
});

describe("stream transport", () => {
  let directory: string;
  let abstract: string;
  let path: string;
  const servers: (TransportServer | Server)[] = [];
  const listen = async (
    address: string,
    handler = new Echo(),
    getPeerCredentials: GetPeerCredentials | null = null,
  ): Promise<TransportServer> => {
    const server = await listenStream({ service: "test", address, handler, getPeerCredentials });
    servers.push(server);
    return server;
  };

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "corosync-ipc-"));
    abstract = serviceAddress(directory.replaceAll("/", "_"));
    path = serviceAddress("test", directory);
  });
  afterEach(async () => {
    for (const server of servers.splice(0)) await server.close();
    rmSync(directory, { recursive: true, force: true });
  });

  async function expectAddressInUse(address: string, shownAs: string): Promise<void> {
    await listen(address);
    const second = listen(address);
    await expect(second).rejects.toBeInstanceOf(AddressInUseError);
    await expect(second).rejects.toThrow(shownAs);
    const client = await connectStream({ address });
    const answer = await client.request(shortRequest(1));
    expect(isReply(answer, 1)).toBe(true);
  }

  it("reports which address is in use: abstract", async () => {
    await expectAddressInUse(abstract, `@${directory.replaceAll("/", "_")}`);
  });

  it("reports which address is in use: path", async () => {
    await expectAddressInUse(path, path);
  });

  it("sends a request's output in the same turn of the event loop", async () => {
    const echo = new Echo();
    await listen(path, echo);
    const client = await connectStream({ address: path });
    await client.request(shortRequest());
    const waitingInNextTurn = Promise.withResolvers<number>();
    echo.before = (connection) => {
      setImmediate(() => waitingInNextTurn.resolve(connection.counters!.eventsWaiting));
      fillReply(connection.event(64), EVENT_ID, 0);
      return "done";
    };
    await client.request(shortRequest());
    expect(await waitingInNextTurn.promise).toBe(0);
  });

  it("sends the events that a request causes in another service before its response", async () => {
    const [asked, other] = [new Echo(), new Echo()];
    await listen(path, asked);
    await listen(abstract, other);
    const asker = await connectStream({ address: path });
    const listener = await connectStream({ address: abstract });
    await listener.request(shortRequest());
    asked.before = () => {
      fillReply(other.opened[0]!.event(64), EVENT_ID, 0);
      return "done";
    };
    const realWrite = SocketChannel.prototype.write;
    const types: number[] = [];
    const write = vi.spyOn(SocketChannel.prototype, "write").mockImplementation(function (
      this: SocketChannel,
      bytes,
    ) {
      types.push(bytes[FRAME_TYPE_AT]!);
      realWrite.call(this, bytes);
    });
    await asker.request(shortRequest());
    write.mockRestore();
    expect(types).toEqual([FrameType.request, FrameType.event, FrameType.response]);
  });

  it("counts the events of all services against a shared backlog limit", async () => {
    const backlogLimit = new BacklogLimit(1_000_000);
    const echo = new Echo();
    for (const address of [abstract, path]) {
      servers.push(await listenStream({ service: "test", address, handler: echo, backlogLimit }));
      const client = await connectStream({ address });
      await client.request(shortRequest(0));
    }
    fillReply(echo.opened[0]!.event(700_000), EVENT_ID, 0);
    fillReply(echo.opened[1]!.event(400_000), EVENT_ID, 0);
    expect(echo.opened.map(({ open }) => open)).toEqual([false, true]);
    for (const server of servers.splice(0)) await server.close();
    expect(backlogLimit.bytes).toBe(0);
    expect(backlogLimit.readers.size).toBe(0);
  });

  it.for([
    { reader: "has paused", isPaused: true },
    { reader: "is too slow", isPaused: false },
  ])(
    "mentions the backlog to a client that $reader and is disconnected for it",
    { tags: "slow" },
    async ({ isPaused }) => {
      const echo = new Echo();
      const backlogLimit = new BacklogLimit(2_000_000);
      servers.push(await listenStream({ service: "test", address: path, handler: echo, backlogLimit }));
      const [client, other] = [
        await connectStream({ address: path }),
        await connectStream({ address: path }),
      ];
      for (const one of [client, other]) await one.request(shortRequest(0));
      if (isPaused) client.pause();
      const sendEvent = () => fillReply(echo.opened[0]!.event(900_000), EVENT_ID, 0);
      sendEvent();
      // The server fills the socket in its next turn.
      await new Promise(setImmediate);
      while (echo.opened[0]!.open) sendEvent();
      expect((await client.closed)?.message).toMatch(/^connection lost.*backlog.*ipc_backlog_limit/);
      await servers.pop()!.close();
      expect((await other.closed)?.message).toMatch(/^connection lost.*the node has stopped/);
    },
  );

  describe("a stream that ends between two frames", () => {
    const LIMIT_BYTES = 100_000;

    async function subscribe() {
      const echo = new Echo();
      const backlogLimit = new BacklogLimit(LIMIT_BYTES);
      servers.push(await listenStream({ service: "test", address: path, handler: echo, backlogLimit }));
      const client = await connectStream({ address: path });
      await client.request(shortRequest(0));
      const served = echo.opened[0]!;
      const send = (count: number) => {
        for (const number of range(0, count)) fillReply(served.event(100), EVENT_ID, number);
      };
      const exceedLimit = () => {
        while (served.open) send(1);
      };
      return { client, send, exceedLimit };
    }

    it("names the backlog as a cause if the client was still catching up", async () => {
      const { client, send, exceedLimit } = await subscribe();
      client.onEvent = exceedLimit;
      send(100);
      expect((await client.closed)?.message).toMatch(/^connection lost.*backlog/);
    });

    it("names the backlog as a cause if the client has just resumed", async () => {
      const { client, send, exceedLimit } = await subscribe();
      client.pause();
      send(1);
      await new Promise(setImmediate);
      exceedLimit();
      client.resume();
      expect((await client.closed)?.message).toMatch(/^connection lost.*backlog/);
    });
  });

  it("detects whether an address has a listener", async () => {
    for (const address of [abstract, path]) {
      expect(await isAddressServed(address)).toBe(false);
      await listen(address);
      expect(await isAddressServed(address)).toBe(true);
    }
    expect(await isAddressServed(join(directory, "none", "test"))).toBe(false);
    writeFileSync(join(directory, "file"), "");
    expect(await isAddressServed(join(directory, "file"))).toBe(false);
    expect(await isAddressServed(join(directory, "file", "test"))).toBe(false);
  });

  it("notifies a paused client within seconds that the server closed, after all data", {
    tags: "slow",
  }, async () => {
    const echo = new Echo();
    const server = await listen(path, echo);
    const client = await connectStream({ address: path });
    const numbers: number[] = [];
    client.onEvent = (event) => numbers.push(event.u32(REPLY_NUMBER_AT));
    client.pause();
    await waitFor(() => expect(echo.opened).toHaveLength(1));
    for (const number of range(0, 10)) fillReply(echo.opened[0]!.event(1000), EVENT_ID, number);
    await server.close();
    expect(numbers).toEqual([]);
    expect(await client.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
    expect(numbers).toEqual(range(0, 10));
  });

  it("makes its socket file accessible to all users", async () => {
    await listen(path);
    expect(statSync(path).mode & PERMISSION_BITS).toBe(0o777);
  });

  it("replaces a stale socket file, after which Node still resolves links to modules", async () => {
    const dead = createServer().listen(path);
    await once(dead, "listening");
    // Closing the server removes its file, so a hard link preserves the socket.
    const kept = join(directory, "kept");
    linkSync(path, kept);
    await new Promise((resolve) => dead.close(resolve));
    renameSync(kept, path);
    expect(existsSync(path)).toBe(true);
    writeFileSync(join(directory, "module.js"), "");
    symlinkSync("module.js", join(directory, "link.js"));
    const require = createRequire(path);
    const module = require.resolve(join(directory, "module.js"));
    await listen(path);
    expect(require.resolve(join(directory, "link.js"))).toBe(module);
    const client = await connectStream({ address: path });
    await client.close();
  });

  it("does not remove a file that is not a socket", async () => {
    writeFileSync(path, "precious");
    await expect(listen(path)).rejects.toBeInstanceOf(AddressInUseError);
    expect(existsSync(path)).toBe(true);
  });

  it("reports why it cannot connect", async () => {
    const operation = "join cpg";
    await expect(connectStream({ address: abstract, operation })).rejects.toMatchObject({
      code: "CS_ERR_LIBRARY",
      message: expect.stringMatching(/^join cpg: CS_ERR_LIBRARY\. Nothing is listening on @/),
    });
    await expect(connectStream({ address: path })).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
  });

  it.each<[what: string, answer: Buffer, code: string]>([
    ["closes at once", Buffer.alloc(0), "CS_ERR_LIBRARY"],
    ["is not an executive", Buffer.from("HTTP".repeat(10)), "CS_ERR_LIBRARY"],
    ["uses libqb's socket transport", libqbReply(ACCEPTED, SOCKET_CONNECTION_TYPE), "CS_ERR_NOT_SUPPORTED"],
    [
      "names ring buffers that do not exist",
      libqbReply(ACCEPTED, SHARED_MEMORY_CONNECTION_TYPE, "/dev/shm/qb-1-x"),
      "CS_ERR_NOT_EXIST",
    ],
    [
      "names ring buffers outside /dev/shm",
      libqbReply(ACCEPTED, SHARED_MEMORY_CONNECTION_TYPE, "/etc"),
      "CS_ERR_LIBRARY",
    ],
    ["refuses as libqb does", libqbReply(-Errno.EAGAIN, SOCKET_CONNECTION_TYPE), "CS_ERR_TRY_AGAIN"],
  ])("fails to connect to a daemon that %s", async (_, answer, code) => {
    const daemon = createServer((socket) => {
      socket.once("data", () => socket.end(answer));
    });
    servers.push(daemon);
    await listenSocket(daemon, abstract);
    await expect(connectStream({ address: abstract })).rejects.toMatchObject({ name: "CsError", code });
  });

  it("stops connecting when the signal aborts", async () => {
    const silent = createServer();
    servers.push(silent);
    await listenSocket(silent, abstract);
    const abort = new AbortController();
    const connecting = connectStream({ address: abstract, signal: abort.signal });
    silent.once("connection", () => abort.abort(new Error("no longer needed")));
    await expect(connecting).rejects.toThrow("no longer needed");
    await expect(connectStream({ address: abstract, signal: abort.signal })).rejects.toThrow(
      "no longer needed",
    );
  });

  it("tells a peer why it is refused, and reads nothing more from it", async () => {
    await listen(path, Object.assign(new Echo(), { verdict: -Errno.EACCES }));
    const socket = (await connectSocket(path)).on("error", () => undefined);
    socket.write(encodeConnectionRequest(65_536, NO_FEATURES));
    const [answer] = await once(socket, "data");
    expect(answer.readInt32LE(AnswerAt.error)).toBe(-Errno.EACCES);
    expect(await new Promise((resolve) => socket.write("more", resolve))).toMatchObject({ code: "EPIPE" });
  });

  it.each(["abstract name", "file"])("does not take a proof that was made for another %s", async (kind) => {
    const other = kind === "file" ? serviceAddress("other", directory) : abstract.replace("_", "-");
    const address = kind === "file" ? path : abstract;
    const handler = new Echo();
    await listen(address, handler);
    const onward = await connectSocket(address);
    const proxy = createServer((socket) => socket.pipe(onward).pipe(socket));
    servers.push(proxy);
    await listenSocket(proxy, other);
    await (await connectStream({ address: other })).close();
    expect(handler.opened.map(({ credentials }) => credentials)).toEqual([null]);
  });

  it("takes the proof of a client that reaches the socket's directory by another path", async () => {
    const handler = new Echo();
    await listen(path, handler);
    symlinkSync(".", join(directory, "link"));
    await connectStream({ address: serviceAddress("test", join(directory, "link")) });
    expect(handler.opened[0]!.credentials).toMatchObject({ uid: process.getuid!() });
  });

  it("knows the user and group of its clients", async () => {
    const echo = new Echo();
    await listen(abstract, echo);
    const client = await connectStream({ address: abstract });
    const { uid, gid } = statSync(directory);
    expect(echo.opened[0]!.credentials).toEqual({ pid: UNKNOWN_PID, uid, gid });
    await client.close();
  });

  it("takes a client's credentials from the kernel where possible, without a proof", async () => {
    const echo = new Echo();
    const peer = { pid: 7, uid: 8, gid: 9 };
    const asked: string[] = [];
    await listen(abstract, echo, (descriptor) => {
      asked.push(readlinkSync(`/proc/self/fd/${descriptor}`));
      return peer;
    });
    const socket = await connectSocket(abstract);
    socket.write(encodeConnectionRequest(1_048_576, NO_FEATURES));
    await once(socket, "data");
    socket.destroy();
    const client = await connectStream({ address: abstract });
    await client.close();
    expect(echo.opened.map(({ credentials }) => credentials)).toEqual([peer, peer]);
    expect(asked).toEqual([expect.stringMatching(/^socket:/), expect.stringMatching(/^socket:/)]);
  });

  it("asks clients for a proof when the kernel gives no credentials", async () => {
    const echo = new Echo();
    await listen(abstract, echo, () => {
      throw new Error("ENOPROTOOPT");
    });
    const client = await connectStream({ address: abstract });
    await client.close();
    const { uid, gid } = statSync(directory);
    expect(echo.opened[0]!.credentials).toEqual({ pid: UNKNOWN_PID, uid, gid });
  });

  it("handles a dead client's remaining requests, including deferred ones", async () => {
    const echo = new Echo();
    const server = await listen(abstract, echo);
    let open = false;
    let deferred = false;
    echo.before = () => {
      deferred ||= !open;
      return open ? "done" : "later";
    };
    const socket = await connectSocket(abstract);
    socket.write(encodeConnectionRequest(1_048_576, NO_FEATURES));
    await once(socket, "data");
    const count = 2000;
    const frames = Array.from({ length: count }, (_, n) =>
      encodeFrame(FrameType.request, request(POST, 64, n)),
    );
    await new Promise<void>((resolve) => {
      socket.write(Buffer.concat(frames), () => resolve());
    });
    await echo.until(() => deferred);
    socket.destroy();
    await once(socket, "close");
    open = true;
    server.resume();
    await echo.until(() => echo.closed.length === 1);
    expect(echo.taken).toEqual(range(0, count));
  });
});

function libqbReply(error: number, connectionType: number, folder = ""): Buffer {
  const reply = Buffer.alloc(LIBQB_REPLY_BYTES);
  reply.writeInt32LE(AUTHENTICATE, HeadAt.id);
  reply.writeInt32LE(LIBQB_REPLY_BYTES, HeadAt.size);
  reply.writeInt32LE(error, AnswerAt.error);
  reply.writeInt32LE(connectionType, AnswerAt.connectionType);
  reply.writeInt32LE(1_048_576, AnswerAt.maxMessageBytes);
  for (const [ring, at] of Object.entries(PathAt)) reply.write(`${folder}/qb-${ring}-cmap`, at);
  return reply;
}
