import { TestClient } from "@corosync/engine/testing";
import { csErrorCode } from "@corosync/ipc/internal";
import { beforeEach, describe, expect, it } from "vitest";
import { EVENT, type Format, MESSAGE, REQUEST } from "../src/protocol.ts";
import { LEASE_MS, LockCluster, type LockNode, stateMessage } from "./lock-cluster.ts";

const [OK, UNKNOWN] = [1, csErrorCode("CS_ERR_NOT_EXIST")];
const NAMES = [...Object.keys(EVENT), "refusal"];

let cluster: LockCluster;
let node: LockNode;
/** A program on node 1 that does only what the test says. It has been told to renew for its request 1. */
let client: TestClient;

const ask = <T>(format: Format<T>, request: T) => client.request(format.encode(request));
const events = () => client.takeEvents().map((event) => NAMES[event[0]!]);
const isFree = (name: string) => node.status(name).waiting === 0 && node.status(name).token === 0n;

function acquire(number: number, name: string): void {
  ask(REQUEST.acquire, { number, name, waits: true });
  cluster.settle();
}

function renew(askedAtMs: number): void {
  expect(ask(REQUEST.renew, { askedAtMs })).toBe(OK);
  cluster.settle();
}

function confirm(nodeId: number, askedAtMs: number): void {
  node.receive(
    nodeId,
    MESSAGE.confirm.id,
    MESSAGE.confirm.encode({ nodeId: 1, client: client.id, askedAtMs, durationMs: 900 }),
  );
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
  it.each([[[0xef, 0xbb, 0xbf, 0x61]], [[0xf0, 0x9f, 0x98, 0x61]]])(
    "refuses the name with the bytes %j, which decoding would change",
    (name) => {
      const request = REQUEST.acquire.encode({ number: 2, waits: true, name: "name" });
      request.set(name, request.length - name.length);
      expect(client.request(request)).toBe(csErrorCode("CS_ERR_INVALID_PARAM"));
    },
  );

  it("counts a renewal when each member has confirmed that very one", () => {
    ask(REQUEST.renew, { askedAtMs: 7 });
    for (const [nodeId, askedAtMs] of [[1, 7] as const, [1, 7] as const, [2, 6] as const, [3, 7] as const])
      confirm(nodeId, askedAtMs);
    expect(events()).toEqual([]);
    for (let times = 0; times < 2; times++) confirm(2, 7);
    expect(events()).toEqual(["renewed", "granted"]);
  });

  it("asks for one renewal at a time, and refuses one that it has not asked for", () => {
    acquire(2, "b");
    ask(REQUEST.renew, { askedAtMs: 7 });
    expect([events(), ask(REQUEST.renew, { askedAtMs: 8 })]).toEqual([[], UNKNOWN]);
  });

  it("begins a lock that was granted during a renewal with the next one, at once", () => {
    ask(REQUEST.acquire, { number: 2, name: "b", waits: true });
    renew(7);
    expect(events()).toEqual(["renewed", "granted", "due"]);
    renew(8);
    node.pass(LEASE_MS / 5 - 1);
    expect(events()).toEqual(["renewed", "granted"]);
    node.pass(1);
    expect(events()).toEqual(["due"]);
  });

  it("does not begin a lock that is released or lost during the renewal", () => {
    acquire(2, "b");
    ask(REQUEST.renew, { askedAtMs: 7 });
    expect([1, 1].map((number) => ask(REQUEST.release, { number }))).toEqual([OK, UNKNOWN]);
    node.receive(2, MESSAGE.state.id, stateMessage({ ring: node.ring!.id.sequence, isQuorate: false }));
    for (const nodeId of [1, 2]) confirm(nodeId, 7);
    expect(events()).toEqual(["refusal", "lost", "renewed"]);
  });

  it("asks again in a new ring, and sends no renewal for it before it is synchronized", () => {
    cluster.form([1, 2]);
    renew(7);
    expect(events()).toEqual(["due"]);
    expect(node.ring!.log.filter(({ message }) => message.fn === MESSAGE.renew.id)).toEqual([]);
  });

  it("does not blame the program for a ring that stands still", () => {
    ask(REQUEST.renew, { askedAtMs: 7 });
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
    renew(7);
    acquire(2, "b");
    node.pass(LEASE_MS - 1);
    expect(events()).toEqual(["renewed", "granted", "due"]);
    node.pass(1);
    expect(events()).toEqual(["lost", "lost"]);
  });

  it("asks for no renewal while the program only waits", () => {
    renew(7);
    const waiter = new TestClient(node.engine);
    waiter.request(REQUEST.acquire.encode({ number: 1, name: "a", waits: true }));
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
    expect(node.status("a")).toMatchObject({ waiting: 0, token: isOpen ? token : 0n });
    expect(node.timers).toEqual([]);
  });
});
