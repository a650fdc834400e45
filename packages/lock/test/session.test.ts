import { csErrorCode } from "@corosync/service/internal";
import { TestClient } from "@corosync/service/testing";
import { beforeEach, describe, expect, it } from "vitest";
import { decode, EVENT, encode, type LockMessage, MESSAGE, REQUEST } from "../src/protocol.ts";
import { LEASE_MS, LockCluster, type LockNode } from "./lock-cluster.ts";

const [OK, UNKNOWN] = [1, csErrorCode("CS_ERR_NOT_EXIST")];
const NAMES = Object.keys(EVENT);

let cluster: LockCluster;
let node: LockNode;
/** A program on node 1 that does only what the test says. It has been told to renew for its request 1. */
let client: TestClient;

const ask = (id: number, fields: Partial<LockMessage>) => client.request(encode({ ...fields, id }));
const events = () => client.takeEvents().map((event) => NAMES[decode(event).id]);
const isFree = (name: string) => node.status(name).ticket + node.status(name).token === 0n;

function acquire(number: number, name: string): void {
  ask(REQUEST.acquire, { number, name, flag: 1 });
  cluster.settle();
}

function renew(ticket: bigint): void {
  expect(ask(REQUEST.renew, { ticket })).toBe(OK);
  cluster.settle();
}

function confirm(nodeId: number, ticket: bigint): void {
  node.receive(nodeId, MESSAGE.confirm, encode({ number: 1, client: client.id, ticket, durationMs: 900 }));
}

beforeEach(() => {
  cluster = new LockCluster(2);
  cluster.form([1, 2]);
  cluster.settle();
  node = cluster.node(1);
  client = new TestClient(node.engine);
  acquire(1, "a");
  expect(events()).toEqual(["due"]);
});

describe("the engine's session of a program", () => {
  it("counts a renewal when each member has confirmed that very one", () => {
    ask(REQUEST.renew, { ticket: 7n });
    for (const [nodeId, ticket] of [[1, 7n] as const, [1, 7n] as const, [2, 6n] as const, [3, 7n] as const])
      confirm(nodeId, ticket);
    expect(events()).toEqual([]);
    for (let times = 0; times < 2; times++) confirm(2, 7n);
    expect(events()).toEqual(["renewed", "granted"]);
  });

  it("asks for one renewal at a time, and refuses one that it has not asked for", () => {
    acquire(2, "b");
    ask(REQUEST.renew, { ticket: 7n });
    expect([events(), ask(REQUEST.renew, { ticket: 8n })]).toEqual([[], UNKNOWN]);
  });

  it("begins a lock that was granted during a renewal with the next one, at once", () => {
    ask(REQUEST.acquire, { number: 2, name: "b", flag: 1 });
    renew(7n);
    expect(events()).toEqual(["renewed", "granted", "due"]);
    renew(8n);
    node.pass(LEASE_MS / 5 - 1);
    expect(events()).toEqual(["renewed", "granted"]);
    node.pass(1);
    expect(events()).toEqual(["due"]);
  });

  it("does not begin a lock that is released or lost during the renewal", () => {
    acquire(2, "b");
    ask(REQUEST.renew, { ticket: 7n });
    expect([1, 1].map((number) => ask(REQUEST.release, { number }))).toEqual([OK, UNKNOWN]);
    node.receive(2, MESSAGE.state, encode({ ring: BigInt(node.ring!.id.sequence) }));
    for (const nodeId of [1, 2]) confirm(nodeId, 7n);
    expect(events()).toEqual(["lost", "renewed"]);
  });

  it("asks again in a new ring, and sends no renewal for it before it is synchronized", () => {
    cluster.form([1, 2]);
    renew(7n);
    expect(events()).toEqual(["due"]);
    expect(node.ring!.log.filter(({ message }) => message.fn === MESSAGE.renew)).toEqual([]);
  });

  it("does not blame the program for a ring that stands still", () => {
    ask(REQUEST.renew, { ticket: 7n });
    node.pass(2 * LEASE_MS);
    expect(events()).toEqual([]);
  });

  it("takes the locks of a program that does not answer, and leaves its other requests waiting", () => {
    const other = cluster.node(2).connect();
    const held = other.acquire("b");
    cluster.settle();
    acquire(2, "b");
    node.pass(0.8 * LEASE_MS - 1);
    expect(events()).toEqual([]);
    node.pass(1);
    cluster.settle();
    expect([events(), isFree("a")]).toEqual([["lost"], true]);
    other.release(held);
    cluster.settle();
    expect(events()).toEqual(["due"]);
  });

  it("does not take them before the end of the lease", () => {
    renew(7n);
    acquire(2, "b");
    node.pass(LEASE_MS - 1);
    expect(events()).toEqual(["renewed", "granted", "due"]);
    node.pass(1);
    expect(events()).toEqual(["lost", "lost"]);
  });

  it("asks for no renewal while the program only waits", () => {
    renew(7n);
    const waiter = new TestClient(node.engine);
    waiter.request(encode({ id: REQUEST.acquire, number: 1, name: "a", flag: 1 }));
    cluster.settle();
    cluster.form([1, 2]);
    cluster.settle();
    expect(waiter.takeEvents()).toEqual([]);
  });

  it.each([
    { by: "the program", isOpen: false },
    { by: "a shutdown, only what waits", isOpen: true },
  ])("releases when the connection is closed by $by", ({ isOpen }) => {
    acquire(2, "a");
    const { token } = node.status("a");
    client.open = isOpen;
    node.engine.connectionClosed!(client);
    cluster.settle();
    expect(node.status("a")).toMatchObject({ ticket: 0n, token: isOpen ? token : 0n });
    expect(node.timers).toEqual([]);
  });
});
