import { expect, it } from "vitest";
import { ConnectionLimit, ROOT_RESERVE } from "./connection-limit.ts";

const USER = { pid: 1, uid: 1000, gid: 1000 };
const STRANGER = { pid: 3, uid: 65_534, gid: 65_534 };
const ROOT = { pid: 2, uid: 0, gid: 0 };

/** Connects peers under a limit, and records the names of those that were evicted. */
function limitedTo(limit: number) {
  const connections = new ConnectionLimit(limit);
  const evicted: string[] = [];
  const connect = (name: string, credentials: typeof USER | null = USER) => {
    const pending = {
      isAuthorized: credentials === USER || credentials === ROOT,
      evict: () => evicted.push(name),
    };
    return { pending, accepted: connections.take(pending, credentials) };
  };
  return { connections, evicted, connect };
}

it("a new connection evicts the oldest pending one, but never an established one", () => {
  const { connections, evicted, connect } = limitedTo(3);
  const { pending } = connect("a");
  const client = {};
  connections.establish(pending, client);
  for (const name of ["b", "c", "d", "e"]) expect(connect(name).accepted).toBe(true);
  expect(evicted).toEqual(["b", "c"]);
  connections.release(client);
  expect(connect("f").accepted).toBe(true);
  expect(evicted).toEqual(["b", "c"]);
});

it("a connection keeps its extra files once established, and releases all of them", () => {
  const { connections, connect } = limitedTo(8);
  const { pending } = connect("a");
  expect(connections.takeMore(pending, 6, USER)).toBe(true);
  const client = {};
  connections.establish(pending, client);
  const next = connect("b");
  expect(next.accepted).toBe(true);
  expect(connections.takeMore(next.pending, 1, USER)).toBe(false);
  expect(connections.takeMore(next.pending, 1, ROOT)).toBe(true);
  connections.release(client);
  expect(connections.takeMore(next.pending, 6, USER)).toBe(true);
  expect(connections.takeMore(next.pending, 1, USER)).toBe(false);
});

it("at the limit only root can connect, with up to 64 further connections", () => {
  const { connections, connect } = limitedTo(2);
  const clients = ["a", "b"].map((name) => {
    const client = { name };
    connections.establish(connect(name).pending, client);
    return client;
  });
  expect(connect("c").accepted).toBe(false);
  expect(connect("c", null).accepted).toBe(false);
  for (let i = 0; i < ROOT_RESERVE; i++) {
    const { pending, accepted } = connect("tool", ROOT);
    expect(accepted).toBe(true);
    connections.establish(pending, {});
  }
  expect(connect("tool", ROOT).accepted).toBe(false);
  connections.release(clients[0]!);
  expect(connect("tool", ROOT).accepted).toBe(true);
});

it("peers that are not authorized make room for a client's extra files, also beyond root's reserve", () => {
  const { connections, evicted, connect } = limitedTo(10);
  const { pending } = connect("client");
  for (const name of "abcdefghi") connect(name, STRANGER);
  connect("tool", ROOT);
  expect(connections.takeMore(pending, 6, USER)).toBe(true);
  expect([evicted.join(""), connections.taken]).toEqual(["abcdefg", 10]);
});
