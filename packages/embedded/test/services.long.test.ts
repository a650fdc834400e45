import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type EmbeddedCluster, openCluster, type PeerOptions, ServiceLoadError } from "../src/index.ts";
import { parsePeer } from "../src/peer-list.ts";
import { openTestCluster } from "../src/testing.ts";
import { service } from "./ledger-service.mjs";
import { memoryRing, temporaryDirectory } from "./memory-ring.ts";

const MODULE = new URL("./ledger-service.mjs", import.meta.url);

async function freePeers(count: number): Promise<string[]> {
  const sockets = Array.from({ length: count }, () => createSocket("udp4").bind(0, "127.0.0.1"));
  await Promise.all(sockets.map((socket) => once(socket, "listening")));
  const peers = sockets.map((socket) => `127.0.0.1:${socket.address().port}`);
  for (const socket of sockets) socket.close();
  return peers;
}

function openPeer(self: string, peers: string[], services: NonNullable<PeerOptions["services"]>) {
  return openCluster({ self, peers, insecure: true, stateDirectory: temporaryDirectory(), services });
}

async function ringCount(cluster: EmbeddedCluster): Promise<number> {
  const history = await cluster.membershipHistory();
  return history?.length ?? expect.unreachable("the node keeps no membership history");
}

describe("the option services", () => {
  it("gives a state of 10 MB to an instance that joins, without a further ring", async () => {
    const peers = await freePeers(2);
    const services = [{ service: MODULE, settings: { title: "first" } }];
    await using first = await openPeer(peers[0]!, peers.slice(0, 1), services);
    // A new cluster forms one more ring to become quorate. Wait for it, so that it is not attributed to the join.
    await waitFor(async () => expect((await first.health()).ready).toBe(true));
    const ledger = first.service(service);
    for (let step = 0; step < 10; step++) await ledger.open(10_000);
    const rings = await ringCount(first);

    await using second = await openPeer(peers[1]!, peers, [MODULE]);
    const summary = () => second.service(service).summary();
    await waitFor(async () => expect(await summary()).toEqual({ title: "first", size: 100_000 }));
    expect(await second.service(service).open(1)).toBe(100_001);
    await waitFor(async () => expect((await second.health()).ready).toBe(true));
    expect(await ringCount(first)).toBe(rings + 1);
  });

  it("gives a service the program's environment", async () => {
    vi.stubEnv("LEDGER_TITLE", "from the environment");
    onTestFinished(() => void vi.unstubAllEnvs());
    const peers = await freePeers(1);
    await using cluster = await openPeer(peers[0]!, peers, [MODULE]);
    expect(await cluster.service(service).summary()).toMatchObject({ title: "from the environment" });
  });

  it("keeps its state if openCluster is aborted after the service has begun a round", async () => {
    const peers = await freePeers(1);
    const self = peers[0]!;
    const stateDirectory = temporaryDirectory();
    const options = { self, peers, insecure: true, stateDirectory, services: [MODULE] };
    const record = join(stateDirectory, `service_ledger_${parsePeer(self, "self").nodeId}`);
    const first = await openCluster(options);
    await first.service(service).open(3);
    await first.close();
    const before = readFileSync(record, "utf8");
    const isUsed = () => readFileSync(record, "utf8") !== before;

    const abort = new AbortController();
    const neverChanged = new Int32Array(new SharedArrayBuffer(4));
    let wasUsed = false;
    // Prolongs the wait of guarded-load.ts, which is the last thing that the node needs from this thread.
    const wait = vi.spyOn(Atomics, "wait").mockImplementation(() => {
      wait.mockRestore();
      // biome-ignore lint/plugin: this thread is blocked, so that it cannot hear that the node is ready
      for (let polls = 0; polls < 3000 && !isUsed(); polls++) Atomics.wait(neverChanged, 0, 0, 10);
      wasUsed = isUsed();
      abort.abort(new Error("aborted"));
      return "ok";
    });
    onTestFinished(() => wait.mockRestore());
    await expect(openCluster({ ...options, signal: abort.signal })).rejects.toThrow("aborted");
    expect(wasUsed).toBe(true);

    await using again = await openCluster(options);
    expect(await again.service(service).summary()).toMatchObject({ size: 3 });
    expect((await again.health()).services[0]?.problem).toBeNull();
  });

  it("keeps its state when the secret is set or changed in two steps, but not under an unrelated one", async () => {
    const peers = await freePeers(1);
    const options = { self: peers[0]!, peers, stateDirectory: temporaryDirectory(), services: [MODULE] };
    const [old, next, unrelated] = ["o".repeat(32), "n".repeat(32), "u".repeat(32)];
    const steps = [{ insecure: true }, { secret: old }, { secret: [next, old] }, { secret: next }];
    for (const [index, step] of steps.entries()) {
      await using cluster = await openCluster({ ...options, ...step });
      expect(await cluster.service(service).open(1)).toBe(index + 1);
    }
    const warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warnings.mockRestore());
    await using moved = await openCluster({ ...options, secret: unrelated });
    expect(await moved.service(service).open(1)).toBe(1);
    expect((await moved.health()).services[0]?.problem).toMatch(
      /The unused files in the state directory are: service_ledger_\d+@[0-9a-f]{16}, /,
    );
  });

  it("takes the service itself in a cluster of one", async () => {
    await using alone = await openCluster({ services: [service] });
    expect(await alone.service(service).open(2)).toBe(2);
  });

  it("takes the service itself in a test cluster, whose restarted node gets the state back", async () => {
    await using cluster = await openTestCluster(3, { services: [service] });
    await cluster.nodes[0]!.service(service).open(3);
    const restarted = await cluster.restart(cluster.nodes[0]!);
    expect(await restarted.service(service).open(1)).toBe(4);
  });

  it("keeps the calls of several clients of one cluster object in order", async () => {
    await using alone = await openCluster({ services: [service] });
    const one = alone.service(service);
    const other = alone.service(service);
    expect(await Promise.all([one.open(1), other.open(1), one.open(1), other.open(1)])).toEqual([1, 2, 3, 4]);
  });

  it("may be missing on a member, whose program is told so", async () => {
    const { open } = memoryRing(2);
    const first = await open(1, { services: [service] });
    const second = await open(2);
    await waitFor(async () => expect((await second.health()).ready).toBe(true));
    expect(await first.service(service).open(1)).toBe(1);
    await expect(second.service(service).open(1)).rejects.toThrow("This node does not run the service.");
  });

  it("may be empty on an instance with peers, whose program is told so", async () => {
    const peers = await freePeers(1);
    await using peer = await openPeer(peers[0]!, peers, []);
    await expect(peer.service(service).open(1)).rejects.toThrow("This node does not run the service.");
  });

  it("rejects with the exported class when a service does not start in the node's thread", async () => {
    const peers = await freePeers(1);
    const self = peers[0]!;
    const stateDirectory = temporaryDirectory();
    const unreadableRecord = `service_ledger_${parsePeer(self, "self").nodeId}`;
    mkdirSync(join(stateDirectory, unreadableRecord));
    const opening = openCluster({ self, peers, insecure: true, stateDirectory, services: [MODULE] });
    await expect(opening).rejects.toBeInstanceOf(ServiceLoadError);
  });

  it.each<[services: unknown[], text: string]>([
    [[service], "services[0]: a service object cannot be used, because the node runs in a separate thread"],
    [["./ledger.js"], 'services[0]: "./ledger.js" is not a URL or an absolute path'],
    [
      ["/no/such/module.js"],
      "services[0]: file:///no/such/module.js: Cannot find module '/no/such/module.js'",
    ],
    [["node:os"], 'services[0]: node:os exports no "service"'],
    [[MODULE, MODULE], "services[1]: the service id 20 is already used by ledger"],
  ])("refuses %o", async (services, text) => {
    const peers = await freePeers(1);
    await expect(openPeer(peers[0]!, peers, services as string[])).rejects.toThrow(text);
  });
});
