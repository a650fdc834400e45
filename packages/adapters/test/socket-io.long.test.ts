import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { openTestCluster, type TestNode } from "@corosync/embedded/testing";
import { waitFor } from "@corosync/lab-process";
import { Server, type Socket } from "socket.io";
import { type Socket as Client, io as connectClient } from "socket.io-client";
import { describe, it, type TestContext } from "vitest";
import type { SocketIoAdapterOptions } from "../src/socket-io/adapter.ts";
import { socketIoAdapter } from "./patient-adapters.ts";
import type { Three } from "./sessions.ts";

/** A connection: its two ends, and the events that the client has received. */
interface Connection {
  readonly client: Client;
  readonly socket: Socket;
  readonly events: unknown[][];
}

async function serve(node: TestNode, { onTestFinished }: TestContext, options?: SocketIoAdapterOptions) {
  const http = createServer().listen(0, "127.0.0.1");
  await once(http, "listening");
  // A request that waited for a dead server would outlast the test.
  const adapter = await socketIoAdapter(node, options);
  const io = new Server(http).adapter(adapter);
  onTestFinished(() => io.close());
  const connect = async (namespace = "/"): Promise<Connection> => {
    const accepted = new Promise<Socket>((resolve) => io.of(namespace).once("connection", resolve));
    const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}${namespace}`;
    const client = connectClient(url, { transports: ["websocket"], forceNew: true, reconnection: false });
    onTestFinished(() => void client.close());
    const events: unknown[][] = [];
    client.onAny((...event) => event[0] === "barrier" || events.push(event));
    client.on("barrier", (done) => done());
    await new Promise<void>((resolve) => client.once("connect", resolve));
    return { client, socket: await accepted, events };
  };
  return { io, adapter, connect, ...(await connect()) };
}

type Instance = Awaited<ReturnType<typeof serve>>;

/** Starts three servers with one client each. */
async function start(context: TestContext, options?: SocketIoAdapterOptions) {
  const cluster = await openTestCluster(3);
  context.onTestFinished(() => cluster.close());
  const all = (await Promise.all(
    cluster.nodes.map((node) => serve(node, context, options)),
  )) as Three<Instance>;
  const [one, two, three] = all;
  const untilServers = (count: number, instances: readonly Instance[] = all) =>
    waitFor(async () => {
      for (const { io } of instances) context.expect(await io.sockets.adapter.serverCount()).toBe(count);
    });
  await untilServers(3);
  /** Returns the events of each client, once they have all that the first server has sent so far. */
  const received = async () => {
    await one.io.timeout(20_000).emitWithAck("barrier");
    return all.map(({ events }) => events.splice(0));
  };
  return { cluster, all, one, two, three, received, untilServers };
}

const idsOf = (sockets: readonly { readonly id: string }[]) => sockets.map(({ id }) => id).sort();

it("serves a server that has no `_opts`, as before Socket.IO 4.6", async ({ expect }) => {
  await using cluster = await openTestCluster(1);
  const io = Object.defineProperty(new Server(), "_opts", { value: undefined });
  expect(await io.adapter(await socketIoAdapter(cluster.nodes[0]!)).fetchSockets()).toEqual([]);
});

it("refuses a program's second server without a name while the first is open", async (context) => {
  await using cluster = await openTestCluster(1);
  const node = cluster.nodes[0]!;
  const add = async (options?: SocketIoAdapterOptions) =>
    new Server({ adapter: await socketIoAdapter(node, options) });
  await add({ name: "admin" });
  await (await serve(node, context)).io.close();
  await (await serve(node, context)).adapter.close();
  const first = await add();
  first.adapter(await socketIoAdapter(node));
  await context.expect(add()).rejects.toThrow("Give the second socketIoAdapter its own name");
  await add({ name: "default" });
  await waitFor(async () =>
    context.expect(await first.of("/later").adapter.serverCount()).toBeGreaterThan(1),
  );
});

describe.concurrent("broadcasts", () => {
  it("reach all clients once and in order, or all but the sender", async (context) => {
    const { one, received } = await start(context);
    one.io.emit("first", 1, "two", { three: [3] });
    one.socket.emit("direct");
    one.socket.broadcast.emit("others");
    const first = ["first", 1, "two", { three: [3] }];
    context.expect(await received()).toEqual([
      [first, ["direct"]],
      [first, ["others"]],
      [first, ["others"]],
    ]);
  });

  it("select by room, by exception, by socket id and by server", async (context) => {
    const { one, two, three, received } = await start(context);
    await two.socket.join(["red", "round"]);
    await three.socket.join("round");
    one.io.to("red").emit("room");
    one.io.to(["red", "round"]).emit("union");
    one.io.except("red").emit("except");
    one.io.to("round").except("red").emit("both");
    one.io.to(two.socket.id).emit("id");
    one.io.local.emit("local");
    context.expect((await received()).map((events) => events.flat())).toEqual([
      ["except", "local"],
      ["room", "union", "id"],
      ["union", "except", "both"],
    ]);
  });

  it("give remote clients the same values as local ones, binary included", async (context) => {
    const { one, received } = await start(context);
    const large = Buffer.alloc(2_000_000, 7);
    const view = new Uint8Array([0, 1, 2, 3]).subarray(1, 3);
    one.io.emit("values", {
      list: [view, new ArrayBuffer(1)],
      at: new Date(0),
      custom: { toJSON: () => "short" },
    });
    one.io.emit("large", large);
    for (const [values, [, bytes] = []] of await received()) {
      const list = [Buffer.from([1, 2]), Buffer.from([0])];
      context.expect(values).toEqual(["values", { list, at: "1970-01-01T00:00:00.000Z", custom: "short" }]);
      context.expect(large.equals(bytes as Buffer)).toBe(true);
    }
  });

  it("stay in their namespace, which need not exist on every server", async (context) => {
    const { one, two, received } = await start(context);
    const [near, far] = await Promise.all([one.connect("/admin"), two.connect("/admin")]);
    const admin = one.io.of("/admin");
    admin.emit("admin");
    one.io.emit("main");
    context.expect(await admin.timeout(20_000).emitWithAck("barrier")).toHaveLength(2);
    context.expect(await received()).toEqual([[["main"]], [["main"]], [["main"]]]);
    context.expect([near.events, far.events]).toEqual([[["admin"]], [["admin"]]]);
    context.expect(idsOf(await admin.fetchSockets())).toEqual(idsOf([near.socket, far.socket]));
    two.io.of("/admin").on("who", (answer) => answer("two"));
    context.expect(await admin.serverSideEmitWithAck("who")).toEqual(["two"]);
  });

  it("collect acknowledgements: of all, binary, of nobody, and of local clients", async (context) => {
    const { all, one } = await start(context);
    for (const [index, { client }] of all.entries())
      client.on("ask", (answer) => answer(Buffer.from([index])));
    const answers = await one.io.timeout(20_000).emitWithAck("ask");
    context.expect(answers.sort(Buffer.compare)).toEqual([0, 1, 2].map((index) => Buffer.from([index])));
    context.expect(await one.io.to("empty").timeout(20_000).emitWithAck("ask")).toEqual([]);
    context.expect(await one.io.local.timeout(20_000).emitWithAck("ask")).toEqual([Buffer.from([0])]);
  });

  it("time out with the acknowledgements so far when a client gives none", async (context) => {
    const { one, two } = await start(context);
    for (const { client } of [one, two]) client.on("ask", (answer) => answer("yes"));
    await context
      .expect(one.io.timeout(2000).emitWithAck("ask"))
      .rejects.toMatchObject({ responses: ["yes", "yes"] });
  });
});

describe.concurrent("sockets of other servers", () => {
  it("join and leave rooms: all, those of a room, one, or the local ones", async (context) => {
    const { all, one, two, three, received } = await start(context);
    const rooms = async () => {
      await received();
      return all.map(({ socket }) => [...socket.rooms].slice(1).join());
    };
    await three.socket.join("old");
    one.io.socketsJoin(["a", "b"]);
    one.io.in("old").socketsJoin("c");
    one.io.in(two.socket.id).socketsJoin("d");
    one.io.local.socketsJoin("e");
    context.expect(await rooms()).toEqual(["a,b,e", "a,b,d", "old,a,b,c"]);
    one.io.socketsLeave("a");
    one.io.in("old").socketsLeave(["b", "c"]);
    one.io.in(two.socket.id).socketsLeave("d");
    one.io.local.socketsLeave("b");
    context.expect(await rooms()).toEqual(["e", "b", "old"]);
  });

  it("are disconnected, after they got what was sent before", async (context) => {
    const { all, one, two, three } = await start(context);
    const reasons = all.map(({ client }) => new Promise((resolve) => client.once("disconnect", resolve)));
    one.io.in(two.socket.id).disconnectSockets();
    await reasons[1];
    context.expect(idsOf(await one.io.fetchSockets())).toEqual(idsOf([one.socket, three.socket]));
    one.io.emit("bye");
    one.io.disconnectSockets(true);
    context.expect(await Promise.all(reasons)).toEqual(all.map(() => "io server disconnect"));
    context.expect(three.events).toEqual([["bye"]]);
  });

  it("are fetched with their details, and can be spoken to", async (context) => {
    const { all, one, two } = await start(context);
    context.expect(idsOf(await one.io.fetchSockets())).toEqual(idsOf(all.map(({ socket }) => socket)));
    context.expect(await one.io.allSockets()).toEqual(new Set(all.map(({ socket }) => socket.id)));
    context.expect(idsOf(await one.io.local.fetchSockets())).toEqual([one.socket.id]);
    two.socket.data = { user: "ada" };
    Object.assign(two.socket.handshake, { sessionStore: two.socket });
    await two.socket.join("red");
    const fetched = await one.io.in("red").fetchSockets();
    const { headers, issued } = two.socket.handshake;
    context.expect(fetched).toMatchObject([
      {
        id: two.socket.id,
        data: { user: "ada" },
        rooms: new Set([two.socket.id, "red"]),
        handshake: { headers, issued },
      },
    ]);
    two.client.on("ask", (answer) => answer("yes"));
    context
      .expect(
        await new Promise((resolve) =>
          fetched[0]!.timeout(20_000).emit("ask", (...answer: unknown[]) => resolve(answer)),
        ),
      )
      .toEqual([null, "yes"]);
  });

  it("cannot be fetched while their data cannot be serialized, and the error says so", async (context) => {
    const { one, two } = await start(context);
    two.socket.data = { id: 1n };
    await context
      .expect(one.io.fetchSockets())
      .rejects.toThrow(/server 2\/\d+ cannot serialize its response.*BigInt/);
  });
});

describe.concurrent("serverSideEmit", () => {
  it("reaches the other servers, and collects their answers", async (context) => {
    const { all, one } = await start(context);
    const heard: unknown[] = [];
    for (const [index, { io }] of all.entries()) {
      io.on("news", (...values) => heard.push([index, ...values]));
      io.on("who", (answer) => answer(index));
    }
    one.io.serverSideEmit("news", "text", Buffer.from([1]));
    context.expect((await one.io.serverSideEmitWithAck("who")).sort()).toEqual([1, 2]);
    context.expect(heard.sort()).toEqual([1, 2].map((index) => [index, "text", Buffer.from([1])]));
  });

  it("names a server that is alive and does not answer", async (context) => {
    const { one, two } = await start(context, { waitMs: 2000 });
    two.io.on("who", (answer) => answer("two"));
    const error = await one.io.serverSideEmitWithAck("who").catch((error) => error);
    context.expect(error).toMatchObject({ code: "CS_ERR_TIMEOUT", responses: ["two"] });
    context.expect(error.message).toContain("these nodes: 3.");
  });
});

describe.concurrent("faults", () => {
  it("a server that dies during a request, or has died before, is not waited for", async (context) => {
    const { cluster, one, two } = await start(context);
    two.io.on("who", (answer) => answer("two"));
    const killing = cluster.kill(cluster.nodes[2]!);
    const ask = () =>
      Promise.all([
        one.io.fetchSockets().then(idsOf),
        one.io.serverSideEmitWithAck("who"),
        one.io
          .timeout(600_000)
          .emitWithAck("barrier")
          .then(({ length }) => length),
      ]);
    const expected = [idsOf([one.socket, two.socket]), ["two"], 2];
    context.expect(await one.io.sockets.adapter.serverCount()).toBe(3);
    context.expect(await ask()).toEqual(expected);
    await killing;
    context.expect(await ask()).toEqual(expected);
  });

  it("a server that dies after it got a request is not waited for", async (context) => {
    const { cluster, one, two, three } = await start(context);
    two.io.on("who", (answer) => answer("two"));
    three.io.on("who", () => void cluster.kill(cluster.nodes[2]!));
    context.expect(await one.io.serverSideEmitWithAck("who")).toEqual(["two"]);
  });

  it("each side of a cut serves its own clients, and all are reached again afterwards", async (context) => {
    const { cluster, one, two, three, received, untilServers } = await start(context);
    const cutting = cluster.cut(cluster.nodes[0]!);
    context.expect(idsOf(await one.io.fetchSockets())).toEqual([one.socket.id]);
    await cutting;
    one.io.emit("minority");
    two.io.emit("majority");
    context.expect(idsOf(await two.io.fetchSockets())).toEqual(idsOf([two.socket, three.socket]));
    await cluster.heal();
    await untilServers(3);
    one.io.emit("all");
    context.expect((await received()).map((events) => events.flat())).toEqual([
      ["minority", "all"],
      ["majority", "all"],
      ["majority", "all"],
    ]);
  });

  it("servers that close and start again are left out and included", async (context) => {
    const { cluster, one, two, three, untilServers } = await start(context);
    await two.io.close();
    three.io.emit("last words");
    const restarted = await cluster.restart(cluster.nodes[2]!);
    context.expect(idsOf(await one.io.fetchSockets())).toEqual([one.socket.id]);
    await waitFor(() => context.expect(one.events).toEqual([["last words"]]));
    await two.adapter.close();
    const again = await serve(restarted, context);
    await untilServers(2, [one, again]);
    context.expect(idsOf(await one.io.fetchSockets())).toEqual(idsOf([one.socket, again.socket]));
  });

  it("a full queue drops messages with a warning, serves local clients, and drains", async (context) => {
    const { one, received } = await start(context, { name: "flood", maxQueuedBytes: 100_000 });
    const warnings: string[] = [];
    const listener = ({ message }: Error) => message.startsWith("socket.io:flood") && warnings.push(message);
    process.on("warning", listener);
    context.onTestFinished(() => void process.off("warning", listener));
    for (let i = 0; i < 100; i++) one.io.emit("flood", "x".repeat(10_000));
    await context.expect(one.io.fetchSockets()).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
    await waitFor(async () => {
      await one.io.fetchSockets();
    });
    context.expect((await received()).map(({ length }) => length)).toEqual([100, 10, 10]);
    context.expect(warnings).toEqual([context.expect.stringContaining("raise maxQueuedBytes")]);
  });

  it("a message that is not valid is ignored", async (context) => {
    const { cluster, one, received } = await start(context);
    const stranger = await cluster.nodes[1]!.cpg.join("socket.io:default", { receiver: { message() {} } });
    await stranger.multicast(Buffer.from("not a message"));
    await stranger.close();
    one.io.emit("after");
    context.expect(await received()).toEqual([[["after"]], [["after"]], [["after"]]]);
  });

  it("a second server cannot use the same adapter", async (context) => {
    const { one } = await start(context);
    context.expect(() => new Server({ adapter: one.adapter })).toThrow("once for each server");
  });
});
