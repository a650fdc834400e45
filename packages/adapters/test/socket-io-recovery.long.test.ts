import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { openTestCluster } from "@corosync/embedded/testing";
import { waitFor } from "@corosync/lab-process";
import { Server, type Socket } from "socket.io";
import { io as connectClient } from "socket.io-client";
import { describe, it, type TestContext } from "vitest";
import { socketIoAdapter } from "./patient-adapters.ts";
import type { Three } from "./sessions.ts";

/** Starts three servers, and a client that is connected to the first and has an offset. */
async function start({ expect, onTestFinished }: TestContext, maxDisconnectionDuration = 600_000) {
  const cluster = await openTestCluster(3);
  onTestFinished(() => cluster.close());
  const servers = (await Promise.all(
    cluster.nodes.map(async (node) => {
      const http = createServer().listen(0, "127.0.0.1");
      await once(http, "listening");
      const adapter = await socketIoAdapter(node);
      const io = new Server(http, { adapter, connectionStateRecovery: { maxDisconnectionDuration } });
      onTestFinished(() => io.close());
      return io;
    }),
  )) as Three<Server>;
  const untilJoined = () =>
    waitFor(async () => {
      for (const io of servers) expect(await io.sockets.adapter.serverCount()).toBe(3);
    });
  await untilJoined();
  // A server can recover only the clients that have had an event since its history began.
  await servers[0].fetchSockets();

  const options = { transports: ["websocket"], forceNew: true, reconnection: false, autoConnect: false };
  const client = connectClient("http://127.0.0.1", options);
  onTestFinished(() => void client.close());
  const events: unknown[] = [];
  client.on("event", (value) => events.push(value));
  client.on("barrier", (done) => done());
  const connect = async (io: Server): Promise<Socket> => {
    const accepted = new Promise<Socket>((resolve) => io.once("connection", resolve));
    Object.assign(client.io, { uri: `http://127.0.0.1:${(io.httpServer.address() as AddressInfo).port}` });
    await new Promise<void>((resolve) => client.connect().once("connect", resolve));
    return await accepted;
  };
  /** Breaks the connection, and waits until both ends have noticed. */
  const drop = (socket: Socket) => {
    const ends = [socket, client].map((end) => new Promise((resolve) => end.once("disconnect", resolve)));
    client.io.engine.close();
    return Promise.all(ends);
  };
  /** Returns the client's events, once it has all that the servers have sent so far. */
  const received = async () => {
    for (const io of servers) await io.timeout(20_000).emitWithAck("barrier");
    return events.splice(0);
  };
  const socket = await connect(servers[0]);
  socket.emit("event", "first");
  expect(await received()).toEqual(["first"]);
  return { cluster, servers, client, socket, connect, drop, received, untilJoined };
}

describe.concurrent("connection state recovery", () => {
  it.for([0, 1])("restores id, rooms, data and missed events on server %i", async (index, context) => {
    const { servers, client, socket, connect, drop, received } = await start(context);
    await socket.join("red");
    socket.data = { user: "ada" };
    await drop(socket);
    const [, , three] = servers;
    const changing = { bytes: Buffer.from([1]) };
    three.emit("event", changing);
    changing.bytes = Buffer.from([2]);
    three.to("red").emit("event", "room");
    three.to(socket.id).emit("event", "id");
    three.to("blue").emit("event", "other room");
    three.except("red").emit("event", "except");
    three.of("/other").emit("event", "other namespace");
    three.volatile.emit("event", "volatile");
    await three.fetchSockets();
    const again = await connect(servers[index]!);
    context.expect(again).toMatchObject({ recovered: true, id: socket.id, data: { user: "ada" } });
    context.expect([client.recovered, [...again.rooms]]).toEqual([true, [socket.id, "red"]]);
    context.expect(await received()).toEqual([{ bytes: Buffer.from([1]) }, "room", "id"]);
  });

  it("loses and repeats nothing while all servers send and the client moves between them", async (context) => {
    const { servers, socket, connect, drop, received } = await start(context);
    let count = 0;
    let sends = true;
    const sending = (async () => {
      for (; sends; await nextTurn()) servers[count % 3]!.emit("event", count++);
    })();
    let current = socket;
    for (let move = 1; move <= 12; move++) {
      await drop(current);
      current = await connect(servers[move % 3]!);
      context.expect.soft(current.recovered).toBe(true);
    }
    sends = false;
    await sending;
    const events = (await received()) as number[];
    const bySender = events.toSorted((a, b) => (a % 3) - (b % 3));
    context.expect(bySender).toEqual([...Array(count).keys()].sort((a, b) => (a % 3) - (b % 3)));
  });

  it("restores the clients of a server that was shut down", async (context) => {
    const { cluster, servers, client, connect } = await start(context);
    const disconnected = new Promise((resolve) => client.once("disconnect", resolve));
    await servers[0].close();
    await cluster.nodes[0]!.close();
    await disconnected;
    context.expect((await connect(servers[1])).recovered).toBe(true);
  });

  it("keeps the offset after a local event, and still gets acknowledgements", async (context) => {
    const { servers, socket, connect, drop } = await start(context);
    servers[0].local.emit("event", "ends with a string");
    await socket.timeout(20_000).emitWithAck("barrier");
    await drop(socket);
    context.expect((await connect(servers[1])).recovered).toBe(true);
  });

  it("does not restore a session after maxDisconnectionDuration", async (context) => {
    const { servers, socket, connect, drop } = await start(context, 0);
    await drop(socket);
    context.expect((await connect(servers[1])).recovered).toBe(false);
  });

  it("restores a session on the majority after an instance was killed", async (context) => {
    const { cluster, servers, socket, connect, drop } = await start(context);
    await drop(socket);
    await servers[0].fetchSockets();
    await cluster.kill(cluster.nodes[0]!);
    context.expect((await connect(servers[1])).recovered).toBe(true);
  });

  it("restores on a server that is cut off only the sessions that began after the cut", async (context) => {
    const { cluster, servers, socket, connect, drop } = await start(context);
    await drop(socket);
    await servers[0].fetchSockets();
    await cluster.cut(cluster.nodes[1]!);
    servers[2].emit("event", "not on the second server");
    const fresh = await connect(servers[1]);
    context.expect(fresh.recovered).toBe(false);
    fresh.emit("event", "gives an offset");
    await fresh.timeout(20_000).emitWithAck("barrier");
    await drop(fresh);
    context.expect((await connect(servers[1])).recovered).toBe(true);
  });

  it("does not restore a session on a server that has missed events in a partition", async (context) => {
    const { cluster, servers, socket, connect, drop, untilJoined } = await start(context);
    await drop(socket);
    await servers[0].fetchSockets();
    await cluster.cut(cluster.nodes[1]!);
    servers[2].emit("event", "not on the second server");
    await cluster.heal();
    await untilJoined();
    await servers[2].fetchSockets();
    context.expect((await connect(servers[1])).recovered).toBe(false);
  });
});
