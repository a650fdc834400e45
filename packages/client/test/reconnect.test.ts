import { setImmediate as nextTurn } from "node:timers/promises";
import { type Cluster, CsError, connect, type ServiceClient } from "@corosync/client";
import { ask, responseHeader, type Subscription, type SubscriptionEvent, subscribe } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { Errno } from "@corosync/ipc/internal";
import { waitFor } from "@corosync/lab-process";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { FakeExecutive } from "./fake-executive.ts";

const START_REQUEST_ID = 0;
const FAST = { initialMs: 1, maxMs: 4 };

interface NumberEvent {
  readonly type: "number";
  readonly value: number;
}

/** A subscription to the numbers that the executive sends. */
const numbers: ServiceClient<ReturnType<typeof subscribe<NumberEvent>>> = {
  ipcName: "numbers",
  createClient: (connector) =>
    subscribe<NumberEvent>(connector, {
      start: async (connection, signal) => {
        await ask(connection, encodeBareRequest(START_REQUEST_ID), "numbers start", signal);
      },
      decode: (event) => ({ type: "number", value: event.u32(responseHeader.size) }),
    }),
};

const clusters: Cluster[] = [];
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.close();
});

async function connected(executive: FakeExecutive, { reconnect }: { reconnect: boolean }): Promise<Cluster> {
  const cluster = await connect({ open: executive.open, reconnect: reconnect ? FAST : false });
  clusters.push(cluster);
  return cluster;
}

/** Resolves when the cluster emits an event of that type. */
function nextEvent(cluster: Cluster, type: "disconnected" | "reconnected"): Promise<void> {
  return new Promise((resolve) => {
    const off = cluster.on(type, () => {
      off();
      resolve();
    });
  });
}

async function take(
  subscription: Subscription<SubscriptionEvent<NumberEvent>>,
  count: number,
): Promise<unknown[]> {
  const seen: unknown[] = [];
  for await (const event of subscription) {
    seen.push(event.type === "number" ? event.value : event.type);
    if (seen.length === count) break;
  }
  return seen;
}

describe("a cluster that reconnects", () => {
  it("emits disconnected and reconnected, and serves requests again", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    expect(await cluster.cpg.localNodeId()).toBe(1);
    expect(cluster.connected).toBe(true);
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    expect(cluster.connected).toBe(false);
    await executive.attempts(3);
    const back = nextEvent(cluster, "reconnected");
    executive.start();
    await back;
    expect(await cluster.cpg.localNodeId()).toBe(2);
    expect(cluster.connected).toBe(true);
  });

  it("holds a request until the executive is back or the signal aborts", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    const abort = new AbortController();
    const given = cluster.cpg.localNodeId(abort.signal);
    const waiting = cluster.cpg.localNodeId();
    abort.abort(new Error("enough"));
    await expect(given).rejects.toThrow("enough");
    executive.start();
    expect(await waiting).toBe(2);
  });

  it("holds a request that is made at `disconnected`, when its own connection has not noticed the loss", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    await cluster.cpg.localNodeId();
    await using _subscription = await cluster.service(numbers);
    const answer = new Promise((resolve) =>
      cluster.on("disconnected", () => resolve(cluster.cpg.localNodeId())),
    );
    await executive.stop();
    await executive.attempts(2);
    executive.start();
    expect(await answer).toBe(2);
  });

  it.each([
    ["its service stays away", FAST, () => undefined],
    [
      "it is closed",
      { initialMs: 3_600_000, maxMs: 3_600_000 },
      (lost: AsyncDisposable) => lost[Symbol.asyncDispose](),
    ],
  ])(
    "answers requests on other connections after a subscription is lost and %s",
    async (_name, reconnect, act) => {
      const executive = new FakeExecutive(["cpg", "numbers"]);
      const cluster = await connect({ open: executive.open, reconnect });
      clusters.push(cluster);
      await cluster.cpg.localNodeId();
      const subscription = await cluster.service(numbers);
      executive.names = ["cpg"];
      await Promise.all([nextEvent(cluster, "disconnected"), executive.drop(1)]);
      const answer = cluster.cpg.localNodeId();
      await act(subscription);
      expect(await answer).toBe(1);
    },
  );

  it.each([
    ["accepts", []],
    ["refuses", [-Errno.EACCES]],
  ])(
    "does not make requests wait for the reconnect of another connection, if the executive %s new ones",
    async (_name, refusals) => {
      const executive = new FakeExecutive();
      const cluster = await connect({ open: executive.open, reconnect: { initialMs: 3_600_000 } });
      clusters.push(cluster);
      await using _subscription = await cluster.service(numbers);
      executive.refusals.push(...refusals);
      await Promise.all([nextEvent(cluster, "disconnected"), executive.drop(1)]);
      expect(await Promise.all([cluster.cpg.localNodeId(), cluster.cpg.localNodeId()])).toEqual([1, 1]);
      expect(await cluster.cpg.localNodeId()).toBe(1);
      expect(cluster.connected).toBe(false);
      // The requests share one check, whose connection is closed again.
      expect(executive.opened).toBe(3 - refusals.length);
      await waitFor(() => executive.opened - executive.closed === 1);
    },
  );

  it("resumes a subscription and marks the gap with events", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    await using subscription = await cluster.service(numbers);
    executive.sendEvent(1);
    expect(await take(subscription, 1)).toEqual([1]);
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    await executive.attempts(2);
    const back = nextEvent(cluster, "reconnected");
    executive.start();
    await back;
    executive.sendEvent(2);
    expect(await take(subscription, 3)).toEqual(["disconnected", "reconnected", 2]);
  });

  it("yields an event that precedes the resume response after `reconnected`", async () => {
    const executive = new FakeExecutive();
    const answer = executive.request.bind(executive);
    executive.request = (connection) => {
      executive.sendEvent(7);
      return answer(connection);
    };
    const cluster = await connected(executive, { reconnect: true });
    await using subscription = await cluster.service(numbers);
    executive.drop();
    expect(await take(subscription, 4)).toEqual([7, "disconnected", "reconnected", 7]);
  });

  it("restores a single broken connection", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    const back = nextEvent(cluster, "reconnected");
    executive.drop();
    await back;
    expect(await cluster.cpg.localNodeId()).toBe(1);
    expect(executive.opened).toBe(2);
  });

  it("waits for a restarted executive that does not accept clients yet", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    const back = nextEvent(cluster, "reconnected");
    executive.refusals.push(-Errno.EAGAIN, -Errno.EAGAIN);
    executive.drop();
    await back;
    expect(executive.refusals).toEqual([]);
  });

  it("ends sessions that the restarted executive refuses permanently", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    const subscription = await cluster.service(numbers);
    executive.refusals.push(-Errno.EACCES, -Errno.EACCES);
    executive.drop();
    expect(await subscription.closed).toMatchObject({ code: "CS_ERR_ACCESS" });
    await expect(take(subscription, 2)).rejects.toThrow("CS_ERR_ACCESS");
  });

  it("is not connected while the executive refuses all connections, although it emits `reconnected`", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    executive.refusals.push(-Errno.EACCES, -Errno.EACCES);
    await Promise.all([nextEvent(cluster, "reconnected"), executive.drop()]);
    expect(cluster.connected).toBe(false);
    await expect(cluster.cpg.localNodeId()).rejects.toMatchObject({ code: "CS_ERR_ACCESS" });
    expect(cluster.connected).toBe(false);
    expect(await cluster.cpg.localNodeId()).toBe(1);
    expect(cluster.connected).toBe(true);
  });

  it("is connected again when its only lost session is closed and the others are intact", async () => {
    const executive = new FakeExecutive(["cpg", "numbers"]);
    const cluster = await connected(executive, { reconnect: true });
    const subscription = await cluster.service(numbers);
    executive.names = ["cpg"];
    await Promise.all([nextEvent(cluster, "disconnected"), executive.drop(1)]);
    await Promise.all([nextEvent(cluster, "reconnected"), subscription.close()]);
    expect(cluster.connected).toBe(true);
  });

  it("restores other services while one stays unavailable", async () => {
    const executive = new FakeExecutive(["cpg", "numbers", "quorum"]);
    const cluster = await connected(executive, { reconnect: true });
    await cluster.cpg.localNodeId();
    const subscription = await cluster.service(numbers);
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    const early = cluster.service({ ...numbers, ipcName: "quorum" });
    await executive.attempts(2);
    executive.names = ["cpg", "quorum"];
    executive.start();
    const openedWhileDown = await early;
    await openedWhileDown.close();
    const openedAfterRestart = await cluster.service({ ...numbers, ipcName: "quorum" });
    await openedAfterRestart.close();
    expect(await cluster.cpg.localNodeId()).toBe(2);
    await expect(cluster.service(numbers)).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
    await subscription.close();
  });

  it("restores all connections as soon as one reaches the executive", async () => {
    const executive = new FakeExecutive();
    const anHour = { initialMs: 3_600_000, maxMs: 3_600_000 };
    const cluster = await connect({ open: executive.open, reconnect: anHour });
    clusters.push(cluster);
    const subscriptions = [await cluster.service(numbers), await cluster.service(numbers)];
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    executive.start();
    const back = nextEvent(cluster, "reconnected");
    subscriptions.push(await cluster.service({ ...numbers, ipcName: "quorum" }));
    await back;
    for (const subscription of subscriptions) await subscription.close();
  });

  it("keeps backing off when the executive accepts connections but refuses their requests", async () => {
    const executive = new FakeExecutive();
    const cluster = await connect({ open: executive.open, reconnect: { initialMs: 100, maxMs: 100 } });
    clusters.push(cluster);
    let refuses = false;
    const stubborn: ServiceClient<ReturnType<typeof subscribe<NumberEvent>>> = {
      ipcName: "numbers",
      createClient: (connector) =>
        subscribe<NumberEvent>(connector, {
          start: () => (refuses ? Promise.reject(new CsError("CS_ERR_EXIST", "start")) : Promise.resolve()),
          decode: () => null,
        }),
    };
    const subscriptions = [await cluster.service(stubborn), await cluster.service(stubborn)];
    refuses = true;
    const before = executive.opened;
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    executive.drop();
    for (let ms = 0; ms < 500; ms++) {
      vi.advanceTimersByTime(1);
      await nextTurn();
    }
    // Two sessions are reconnecting, each every 50 to 100 ms.
    expect(executive.opened - before).toBeGreaterThan(5);
    expect(executive.opened - before).toBeLessThan(25);
    for (const subscription of subscriptions) await subscription.close();
  });

  it("stops retrying when it is closed", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: true });
    const subscription = await cluster.service(numbers);
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    const asking = cluster.cpg.localNodeId();
    await cluster.close();
    await expect(asking).rejects.toMatchObject({ code: "CS_ERR_BAD_HANDLE" });
    expect(await subscription.closed).toBeNull();
    expect(cluster.connected).toBe(false);
    await expect(cluster.service(numbers)).rejects.toMatchObject({ code: "CS_ERR_BAD_HANDLE" });
  });

  it("does not restore a subscription that was closed in the meantime", async () => {
    const executive = new FakeExecutive(["cpg", "numbers"]);
    const cluster = await connected(executive, { reconnect: true });
    const subscription: Subscription<{ readonly type: string }> = await cluster.service(numbers);
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    await subscription.close();
    const back = nextEvent(cluster, "reconnected");
    executive.start();
    await back;
    expect(executive.opened).toBe(3);
  });
});

describe("a cluster that does not reconnect", () => {
  it("emits disconnected, ends its streams with the error, and reconnects for the next request", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: false });
    const subscription = await cluster.service(numbers);
    await Promise.all([nextEvent(cluster, "disconnected"), executive.stop()]);
    expect(cluster.connected).toBe(false);
    await expect(take(subscription, 1)).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
    expect(await subscription.closed).toBeInstanceOf(CsError);
    executive.start();
    expect(await cluster.cpg.localNodeId()).toBe(2);
    expect(cluster.connected).toBe(true);
  });

  it("stays connected when it closes the only connection that it has opened since a loss", async () => {
    const executive = new FakeExecutive();
    const cluster = await connected(executive, { reconnect: false });
    await Promise.all([nextEvent(cluster, "disconnected"), executive.drop()]);
    await (await cluster.service(numbers)).close();
    expect(cluster.connected).toBe(true);
  });
});

describe("the executive", () => {
  it("is found through any of its services", async () => {
    const executive = new FakeExecutive(["quorum"]);
    const cluster = await connected(executive, { reconnect: false });
    await expect(cluster.cpg.localNodeId()).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
  });

  it("is found only through the services that the program lists", async () => {
    const executive = new FakeExecutive(["lock"]);
    await expect(connect({ open: executive.open })).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
    const cluster = await connect({ open: executive.open, services: ["lock"] });
    await cluster.close();
    await expect(connect({ open: executive.open, services: [] })).rejects.toThrow("CS_ERR_INVALID_PARAM");
    await executive.stop();
  });
});
