import type { ServiceConnector } from "@corosync/engine";
import { TestClient, TestConnector } from "@corosync/engine/testing";
import { waitFor } from "@corosync/lab-process";
import { leader, service } from "@corosync/lock";
import { beforeEach, describe, expect, it } from "vitest";
import { REQUEST } from "../src/protocol.ts";
import { LockCluster } from "./lock-cluster.ts";

let cluster: LockCluster;
/** Whether messages of the ring are delivered. */
let delivering: boolean;
beforeEach(() => {
  cluster = new LockCluster(1);
  cluster.form([1]);
  cluster.settle();
  delivering = true;
});

const settle = () => delivering && cluster.settle();
const newConnector = () => new TestConnector(cluster.node(1).engine, settle);
const connect = async () => service.createClient(newConnector());

describe("Locks", () => {
  it("acquires, returns its token, and releases", async () => {
    const locks = await connect();
    const lock = await locks.acquire("a");
    expect([lock.name, lock.token > 0n, lock.signal.aborted]).toEqual(["a", true, false]);
    expect(await locks.status("a")).toEqual({ holder: { nodeId: 1, token: lock.token }, waiting: 0 });
    await lock.release();
    await lock.release();
    expect(await locks.status("a")).toEqual({ holder: null, waiting: 0 });
    expect(lock.signal.aborted).toBe(false);
  });

  it("names the node's limit when it refuses a request", { tags: "slow" }, async () => {
    const filler = new TestClient(cluster.node(1).engine);
    for (let number = 0; number < 16_384; number++) {
      filler.request(REQUEST.acquire.encode({ number, waits: true, name: `${number}` }));
      if (number % 64 === 0) settle();
    }
    await expect((await connect()).acquire("a")).rejects.toThrow(
      "lock a: CS_ERR_NO_RESOURCES. This node is at its limit of 16384 locks",
    );
  });

  it("refuses a list of names, a duration in place of the options, and an unknown option", async () => {
    const locks = await connect();
    const names = ["a", "b"] as never;
    const program = { connected: true, service: () => locks };
    for (const call of [
      locks.acquire(names),
      locks.tryAcquire(names),
      locks.status(names),
      leader(program, names),
    ])
      await expect(call).rejects.toThrow(new TypeError('name must be a string, but is ["a", "b"]'));
    await expect(locks.acquire("a", 5000 as never)).rejects.toThrow("options must be an object");
    await expect(leader(program, "a", { ttl: 1 } as never)).rejects.toThrow('"ttl" is not an option');
    await expect(locks.acquire("a", { waitMs: "1" as never })).rejects.toThrow("waitMs must be a number");
  });

  it("waits for others, of this program and of others, and is released with its scope", async () => {
    const [locks, others] = [await connect(), await connect()];
    const order: string[] = [];
    const first = await locks.acquire("a");
    const use = async (who: string, of: typeof locks) => {
      await using lock = await of.acquire("a");
      order.push(`${who} in`);
      await of.status(lock.name);
      order.push(`${who} out`);
    };
    const second = use("2", others);
    await waitFor(async () => expect((await locks.status("a")).waiting).toBe(1));
    const third = use("3", locks);
    await waitFor(async () => expect((await locks.status("a")).waiting).toBe(2));
    await first.release();
    await Promise.all([second, third]);
    expect(order).toEqual(["2 in", "2 out", "3 in", "3 out"]);
  });

  it("gives up when the signal aborts, and leaves nothing in the queue", async () => {
    const locks = await connect();
    const held = await locks.acquire("a");
    const abort = new AbortController();
    const waiting = locks.acquire("a", { signal: abort.signal });
    const reason = new Error("enough");
    setImmediate(() => abort.abort(reason));
    await expect(waiting).rejects.toBe(reason);
    expect((await locks.status("a")).waiting).toBe(0);
    await expect(locks.acquire("b", { signal: abort.signal })).rejects.toBe(reason);
    await held.release();
    expect(await locks.status("a")).toEqual({ holder: null, waiting: 0 });
    expect((await locks.status("b")).holder).toBeNull();
  });

  it("times out, and releases a grant that arrives too late", async () => {
    const locks = await connect();
    await locks.acquire("a");
    await expect(locks.acquire("a", { waitMs: 20 })).rejects.toMatchObject({
      code: "CS_ERR_TIMEOUT",
      message: expect.stringMatching(/^lock a/),
    });
    for (const waitMs of [2 ** 31, Number.POSITIVE_INFINITY])
      await (await locks.acquire(`free ${waitMs}`, { waitMs })).release();
    delivering = false;
    const late = locks.acquire("b", { waitMs: 20, signal: new AbortController().signal });
    await expect(late).rejects.toMatchObject({ code: "CS_ERR_TIMEOUT" });
    delivering = true;
    settle();
    expect(await locks.status("b")).toEqual({ holder: null, waiting: 0 });
  });

  it("returns null from tryAcquire while the lock is held", async () => {
    const [locks, others] = [await connect(), await connect()];
    const lock = await locks.tryAcquire("a");
    expect(lock?.token).toBeGreaterThan(0n);
    expect(await others.tryAcquire("a")).toBeNull();
    await lock?.release();
    expect(await others.tryAcquire("a")).not.toBeNull();
  });

  it.each([
    ["a\ud83d", "has a lone surrogate at index 1"],
    ["\ufeffa", "must not begin with a byte order mark"],
  ])("refuses the name %j, which would be confused with another", async (name, message) => {
    const locks = await connect();
    for (const call of ["acquire", "tryAcquire", "status"] as const)
      await expect(locks[call](name)).rejects.toThrow(message);
  });

  it("keeps names apart that differ only in unusual characters", async () => {
    const locks = await connect();
    for (const name of ["a", "a\0", "\0a", "a\ufeff", "a\ufffd", "a ", "A", "\u00e9", "e\u0301", "😀", "😁"])
      expect(await locks.tryAcquire(name), name).not.toBeNull();
  });

  it("explains why a name is invalid", async () => {
    const locks = await connect();
    for (const name of ["", "x".repeat(256)])
      await expect(locks.acquire(name)).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    await expect(locks.tryAcquire("")).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    await expect(locks.status("x".repeat(256))).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    await expect(locks.acquire("x".repeat(256))).rejects.toThrow(/^lock xxx/);
    await expect(locks.status("x".repeat(256))).rejects.toThrow(/^status of lock xxx/);
    await expect(locks.acquire("")).rejects.toThrow("The name is empty");
    const overLimit = "The name has 256 bytes, but the limit is 255 bytes";
    await expect(locks.acquire("é".repeat(128))).rejects.toThrow(overLimit);
    await expect(locks.status("é".repeat(128))).rejects.toThrow(overLimit);
    expect((await locks.acquire(`${"é".repeat(127)}x`)).token).toBeGreaterThan(0n);
  });

  it("reports when a lock is lost, and ignores a later release", async () => {
    const locks = await connect();
    const lock = await locks.acquire("a");
    const lost = new Promise((resolve) => lock.signal.addEventListener("abort", resolve));
    cluster.node(1).reportQuorum(false);
    settle();
    await lost;
    expect(lock.signal.reason).toMatchObject({
      code: "CS_ERR_INTERRUPT",
      message: expect.stringMatching(/^lock/),
    });
    await lock.release();
    expect(await locks.tryAcquire("a")).toBeNull();
    const waiting = locks.acquire("a");
    await locks.status("a");
    cluster.node(1).reportQuorum(true);
    settle();
    expect((await waiting).token).toBeGreaterThan(lock.token);
  });

  it("loses all locks with its connection, and the engine releases them", async () => {
    const [connector, others] = [newConnector(), await connect()];
    const locks = service.createClient(connector);
    const lock = await locks.acquire("a");
    const held = await others.acquire("b");
    const waiting = locks.acquire("b");
    waiting.catch(() => undefined);
    await locks.status("b");
    await connector.close();
    await expect(waiting).rejects.toMatchObject({ name: "CsError" });
    expect(lock.signal.aborted).toBe(true);
    await held.release();
    for (const name of ["a", "b"]) expect(await others.status(name)).toEqual({ holder: null, waiting: 0 });
  });

  it("continues on a new connection if the connector reconnects", async () => {
    const connector = newConnector();
    const locks = service.createClient(connector);
    const lock = await locks.acquire("a");
    const waiting = new Promise<Awaited<typeof lock>>((resolve) =>
      lock.signal.addEventListener("abort", () => resolve(locks.acquire("b"))),
    );
    await connector.break();
    expect((await waiting).name).toBe("b");
  });

  it("fails as the connector does, and tries again with the next request", async () => {
    let attempts = 0;
    const connector: ServiceConnector = {
      shared: () => Promise.reject(new Error("nobody there")),
      session: async (handler) => {
        if (++attempts === 1) {
          handler.ended(new Error("nobody there"));
          throw new Error("nobody there");
        }
        return newConnector().session(handler);
      },
    };
    const locks = service.createClient(connector);
    await expect(locks.acquire("a")).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
    expect((await locks.acquire("a")).name).toBe("a");
  });
});
