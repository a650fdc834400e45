import { setImmediate as nextTurn } from "node:timers/promises";
import { ByteSpan } from "@corosync/codec";
import { ConfigMap } from "@corosync/config";
import { storeConfiguration, volatileTotem } from "@corosync/config/internal";
import { requestHeader, type ServiceEngine } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { type ClusterNode, createNode, nodeMap, systemPlatform } from "@corosync/executive/internal";
import { type MemoryTransport, memoryTransport } from "@corosync/ipc";
import { service as lockService } from "@corosync/lock";
import { createMemoryNetwork } from "@corosync/totem";
import { type EventLoop, openTotem, totemConfig } from "@corosync/totem/internal";
import { describe, expect, it, onTestFinished } from "vitest";

/** The only requests that may wait, by service and id. Each of them multicasts. */
const NEED_THE_RING: Readonly<Record<string, Readonly<Record<number, string>>>> = {
  cmap: {},
  cfg: { 2: "kill", 3: "shutdown", 7: "reload" },
  cpg: { 0: "join", 1: "leave", 2: "multicast", 12: "multicast of a fragment" },
  quorum: {},
  votequorum: { 5: "registration of a quorum device" },
  lock: { 0: "acquire" },
};

/** The event loop of a ring that moves only when the test says so. Clients run on the real one. */
class SteppedLoop implements EventLoop {
  #nowMs = 0;
  readonly #tasks = new Set<{ readonly atMs: number; readonly task: () => void }>();
  now = () => this.#nowMs;
  random = () => 0;
  schedule = (task: () => void) => void this.setTimer(0, task);

  setTimer(delayMs: number, task: () => void): () => void {
    const entry = { atMs: this.#nowMs + delayMs, task };
    this.#tasks.add(entry);
    return () => this.#tasks.delete(entry);
  }

  runUntil(condition: () => boolean): void {
    while (!condition()) {
      const next = [...this.#tasks].reduce((first, other) => (other.atMs < first.atMs ? other : first));
      this.#tasks.delete(next);
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      next.task();
    }
  }
}

/** A whole node with all services, alone in its ring. */
class TestNode {
  readonly loop = new SteppedLoop();
  readonly transports = new Map<string, MemoryTransport>();
  readonly engines: ServiceEngine[] = [];
  node!: ClusterNode;
  diskStalls = false;

  async open(expectedVotes: number): Promise<void> {
    const keys = new ConfigMap();
    const map = nodeMap(keys);
    storeConfiguration(map, volatileTotem(keys, 1, false).published);
    map.setString("quorum.provider", "corosync_votequorum");
    map.setNumber("quorum.expected_votes", "u32", expectedVotes);
    const { transport } = createMemoryNetwork();
    const lock = lockService.createEngine(new Map());
    this.node = await createNode(
      { nodeId: 1, members: [{ nodeId: 1, addresses: ["127.0.0.1"] }], totem: totemConfig(1), map },
      {
        ...systemPlatform(1, "/nonexistent", () => undefined),
        ringIds: () => ({
          load: () => 0,
          store: () => (this.diskStalls ? new Promise(() => {}) : undefined),
        }),
        openRing: (ring) => openTotem({ ...ring, transport, loop: this.loop }),
        services: (builtIn) => {
          this.engines.push(...builtIn, lock);
          return [lock];
        },
        listen: (service, handler) => {
          this.transports.set(service, memoryTransport(handler));
          return this.transports.get(service)!.server;
        },
        stop: () => undefined,
      },
    );
    this.engines.push(this.node.votequorum);
    onTestFinished(() => void this.node.close());
  }

  settle(): void {
    this.loop.runUntil(() => !this.node.executive.synchronizing);
  }

  changeRingUntil(condition: () => boolean): void {
    this.settle();
    this.node.ring.totem.forceGather();
    this.loop.runUntil(condition);
  }

  /** Runs the ring until the time is up for a write that it is about to begin. */
  outwaitDisk(): void {
    const untilMs = this.loop.now() + 2 * this.node.ringConfig.tokenTimeoutMs;
    this.loop.setTimer(untilMs - this.loop.now(), () => undefined);
    this.loop.runUntil(() => this.loop.now() >= untilMs);
    expect([this.node.ring.totem.state, this.node.executive.quorum.quorate]).toEqual(["commit", false]);
  }

  fillQueue(): void {
    const { groups } = this.node.ring.totem;
    const group = groups.join("filler", { deliver: () => undefined });
    for (let bytes = 2 ** 16; bytes >= 16; bytes /= 2)
      while (group.multicast(new ByteSpan(new Uint8Array(bytes))));
    expect(groups.queueLevel).toBe("critical");
  }

  /** Connects and sends each request that needs no ring. Returns what became of them after many turns. */
  async ask(): Promise<Record<string, string>> {
    const outcomes: Record<string, string> = {};
    for (const { ipcName, requests } of this.engines) {
      if (ipcName === null) continue;
      const connecting = this.transports.get(ipcName)!.connect();
      for (const id of requests.keys()) {
        if (id in NEED_THE_RING[ipcName]!) continue;
        const request = new Uint8Array(1024);
        request.set(encodeBareRequest(id));
        new ByteSpan(request).setI32(requestHeader.size - 8, request.length);
        outcomes[`${ipcName} ${id}`] = "waits";
        void connecting
          .then((connection) => connection.request(request))
          .then(
            () => "answered",
            () => "refused",
          )
          .then((outcome) => (outcomes[`${ipcName} ${id}`] = outcome));
      }
    }
    for (let turn = 0; turn < 50; turn++) await nextTurn();
    expect(Object.keys(outcomes).length).toBeGreaterThan(40);
    return outcomes;
  }
}

const inState = (state: string) => (test: TestNode) =>
  test.changeRingUntil(() => test.node.ring.totem.state === state);

const STATES: Readonly<Record<string, (test: TestNode) => void>> = {
  operational: (test) => test.settle(),
  gather: inState("gather"),
  commit: inState("commit"),
  recovery: inState("recovery"),
  synchronizing: (test) => test.changeRingUntil(() => test.node.executive.synchronizing),
  "waiting for the disk": (test) => {
    test.settle();
    test.diskStalls = true;
    test.node.ring.totem.forceGather();
    test.outwaitDisk();
  },
  "waiting for the disk since the start": (test) => {
    test.diskStalls = true;
    test.outwaitDisk();
  },
};

const others = (outcomes: Record<string, string>, expected: string) =>
  Object.entries(outcomes).filter(([, outcome]) => outcome !== expected);

describe.each([
  { quorum: "quorate", expectedVotes: 1, full: false },
  { quorum: "not quorate", expectedVotes: 3, full: false },
  { quorum: "quorate", expectedVotes: 1, full: true },
])("requests that need no ring ($quorum, send queue full: $full)", ({ expectedVotes, full }) => {
  it.each(Object.keys(STATES))("are answered: %s", async (state) => {
    const test = new TestNode();
    await test.open(expectedVotes);
    STATES[state]!(test);
    if (full) test.fillQueue();
    expect(others(await test.ask(), "answered")).toEqual([]);
  });

  it("are refused at once before the first ring, and when the services have been unloaded", async () => {
    const test = new TestNode();
    await test.open(expectedVotes);
    expect(others(await test.ask(), "refused")).toEqual([]);
    test.settle();
    expect(test.node.executive.quorum.quorate).toBe(expectedVotes === 1);
    if (full) test.fillQueue();
    void test.node.leave();
    expect(others(await test.ask(), "refused")).toEqual([]);
  });
});
