import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type MemoryTransport, memoryTransport } from "@corosync/ipc";
import { waitFor } from "@corosync/lab-process";
import { leader } from "@corosync/lock";
import { replicatedMap } from "@corosync/replica";
import { startStoreThread, storeDirectory, storeSettings } from "@corosync/replica/internal";
import { loadPacketCalls } from "@corosync/totem/internal";
import { describe, expect, it, type TestContext } from "vitest";
import { connectNode } from "../src/embedded-cluster.ts";
import { parsePeer, parsePeers } from "../src/peer-list.ts";
import type { PeersRequest } from "../src/peer-messages.ts";
import { startPeerNode } from "../src/peer-node.ts";
import { PeersClient } from "../src/peers-client.ts";

const DEFAULT_LEASE_MS = 2200;

/** Nodes with real sockets, but in this thread, so that a test can cut them off. They are numbered from 1. */
function network({ onTestFinished }: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "peers-"));
  const prefix = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  const port = randomInt(10_000, 30_000);
  const name = (at: number) => `${prefix}.${at}:${port}`;
  const list = (...numbers: number[]) => parsePeers(numbers.map(name));
  const idOf = (at: number) => parsePeer(name(at), "peers").nodeId;
  const closers: (() => Promise<void>)[] = [];
  onTestFinished(async () => {
    for (const close of closers) await close();
    rmSync(directory, { recursive: true });
  });
  const start = async (at: number, peers = list(at), { secret = ["secret"], self = name(at) } = {}) => {
    const stateDirectory = join(directory, `${at}`);
    mkdirSync(stateDirectory, { recursive: true });
    const transports = new Map<string, MemoryTransport>();
    const warnings: string[] = [];
    const options = { self: parsePeer(self, "self"), peers, secret, stateDirectory, settings: {} };
    const store = storeSettings({}, storeDirectory(stateDirectory));
    const started = await startPeerNode(
      { ...options, store, services: [], leaseMs: undefined, socketDirectory: undefined, waitForPortMs: 0 },
      {
        listen: (service, handler) => {
          const transport = memoryTransport(handler, { service });
          transports.set(service, transport);
          return transport.server;
        },
        store: startStoreThread().ring,
        logger: undefined,
        storeStalled: () => undefined,
        packetCalls: loadPacketCalls(),
        warn: (text) => warnings.push(text),
        starting: () => undefined,
      },
    );
    const cluster = await connectNode(
      {
        open: (service) => transports.get(service)?.connect() ?? expect.unreachable(`no service ${service}`),
      },
      {
        end: started.leave,
        openPeers: () => started.open("peers"),
        stateDirectory,
        storeHost: { settings: store, connect: started.serveStore },
      },
    );
    closers.push(cluster.close);
    const { ring, executive } = started.node;
    return {
      ...started,
      cluster,
      setPeers: (next: typeof peers) => cluster.setPeers(next.map(({ name }) => name)),
      warnings,
      stateDirectory,
      problems: () => [...started.map.keys("runtime.problems.")].map((key) => started.map.string(key)),
      block: (...numbers: number[]) => ring.transport.block(numbers.map(idOf)),
      peersClient: async () => new PeersClient(await started.open("peers")),
      reaches: ({ members, quorate }: { members: number; quorate: boolean }) =>
        waitFor(() => {
          const { synchronizing, quorum } = executive;
          expect(synchronizing).toBe(false);
          expect(quorum.view.length).toEqual(members);
          expect(quorum.quorate).toEqual(quorate);
        }),
    };
  };
  return { name, idOf, list, port, start };
}

/** Makes the client run `work` before it sends a request that has this field. */
function beforeRequest(client: PeersClient, field: keyof PeersRequest, work: () => Promise<void>): void {
  const ask = client.ask.bind(client);
  client.ask = async (request, isDone) => {
    if (field in request) await work();
    return await ask(request, isDone);
  };
}

describe.concurrent("nodes that are given by self and peers", { timeout: 120_000 }, () => {
  it("have a scaled window, and keep it when a key of the ring changes", async (context) => {
    const { map, node } = await network(context).start(1);
    map.setNumber("totem.join", "u32", 60);
    await waitFor(() => node.ringConfig.joinMs === 60);
    expect(node.ringConfig).toMatchObject({
      windowScale: 3,
      maxWindowScale: 48,
      windowSizePackets: 150,
      maxMessagesPackets: 100,
    });
  });

  it("give no second quorum to two new instances and a restarted one that are cut off", async (context) => {
    const { list, start } = network(context);
    const three = list(1, 2, 3);
    const five = list(1, 2, 3, 4, 5);
    const [first, b, c] = await Promise.all([start(1, three), start(2, three), start(3, three)]);
    await first.reaches({ members: 3, quorate: true });
    await first.cluster.close();
    for (const node of [b, c]) node.block(1, 4, 5);
    const side = [await start(1, five), await start(4, five), await start(5, five)];
    for (const node of side) node.block(2, 3);
    await side[1]!.reaches({ members: 3, quorate: false });
    await b.reaches({ members: 2, quorate: true });
    const second = leader(side[1]!.cluster, "job", { waitMs: 3000 });
    await Promise.all([
      leader(b.cluster, "job"),
      context.expect(second).rejects.toMatchObject({ code: "CS_ERR_TIMEOUT" }),
    ]);
    for (const node of side) await node.reaches({ members: 3, quorate: false });
    for (const node of [b, c, ...side]) node.block();
    await b.reaches({ members: 5, quorate: true });
    const differs = expect.stringMatching(
      /^peers: the option lists .*, but the voters are .*corosync-peers set/,
    );
    const hasNoVote = expect.stringContaining("so it runs without a vote");
    // An inquorate side reports the nodes that it cannot reach if the cut lasts long enough, as on a slow machine.
    const apartFromCut = ({ warnings }: typeof b) =>
      warnings.filter((text) => !text.includes("is cut off from"));
    await waitFor(() => expect(side.map(apartFromCut)).toEqual([[differs], [hasNoVote], [hasNoVote]]));
  });

  it("join a cluster that does not list them, although they are a majority of their own list", async (context) => {
    const { idOf, list, start } = network(context);
    const a = await start(1);
    const [b] = await Promise.all([start(2, list(1, 2, 3)), start(3, list(1, 2, 3))]);
    await b.reaches({ members: 3, quorate: true });
    const { replicated } = await replicatedMap(b.cluster, "any");
    expect(replicated.voters).toEqual([idOf(1)]);
    await a.setPeers(list(1, 2, 3));
    await waitFor(() => expect(b.problems()).toEqual([]));
    await a.cluster.close();
    await b.reaches({ members: 2, quorate: true });
  });

  it("keep a map that is closed while one grows to three, and may stop the first when setPeers resolves", async (context) => {
    const { list, start } = network(context);
    const a = await start(1);
    const map = await replicatedMap(a.cluster, "tenant");
    await map.set("paid", "old");
    await map.close();
    const [b] = await Promise.all([start(2, list(1, 2, 3)), start(3, list(1, 2, 3))]);
    await b.reaches({ members: 3, quorate: true });
    await a.setPeers(list(1, 2, 3));
    await a.cluster.close();
    const again = await replicatedMap(b.cluster, "tenant");
    expect(await again.read("paid")).toBe("old");
    expect(again.replicated.created).toBe(false);
    await again.set("paid", "new");
  });

  it("let the lease of an instance without a vote end after all voters have restarted", async (context) => {
    const { list, start } = network(context);
    const voter = await start(1);
    const guest = await start(2, list(1, 2));
    await guest.reaches({ members: 2, quorate: true });
    const lock = await leader(guest.cluster, "job");
    guest.block(1);
    await voter.cluster.close();
    const restartedMs = performance.now();
    const restarted = await start(1);
    restarted.block(2);
    await leader(restarted.cluster, "job");
    // This holder gives up early, but the successor must wait for the whole lease in case the holder's node has paused.
    context.expect(lock.held).toBe(false);
    context.expect(performance.now() - restartedMs).toBeGreaterThanOrEqual(DEFAULT_LEASE_MS);
  });

  it("wait in setPeers for a new voter to run, and change nothing if the wait is given up", async (context) => {
    const { list, name, start } = network(context);
    const a = await start(1);
    const map = await replicatedMap(a.cluster, "m");
    const signal = AbortSignal.timeout(500);
    await context
      .expect(a.cluster.setPeers([name(1), name(2), name(3)], { signal }))
      .rejects.toThrow("timeout");
    const b = await start(2, list(1));
    const mapOfB = await replicatedMap(b.cluster, "m");
    await mapOfB.set("key", 1);
    expect(map.replicated.voters.length).toBe(1);
    expect(a.warnings).toEqual([]);
    const changing = b.setPeers(list(1, 2, 3));
    await start(3, list(1));
    await changing;
    await waitFor(() => expect(map.replicated.voters).toHaveLength(3));
  });

  it("keep no request for a list of which no majority runs, which would take effect later", async (context) => {
    const { list, name, start } = network(context);
    const three = list(1, 2, 3);
    const [a, _b, c] = await Promise.all([start(1, three), start(2, three), start(3, three)]);
    await a.reaches({ members: 3, quorate: true });
    // The store tolerates a failure only after all three nodes have caught up.
    const client = await a.peersClient();
    await client.ask({}, ({ isSettled }) => isSettled);
    await c.cluster.close();
    await a.reaches({ members: 2, quorate: true });
    const map = await replicatedMap(a.cluster, "m");
    const signal = AbortSignal.timeout(500);
    await context.expect(a.cluster.setPeers([name(1), name(3)], { signal })).rejects.toThrow("timeout");
    await map.set("key", "after the request");
    context.expect((await client.ask({})).requested).toBeNull();
    await a.setPeers(list(1, 2, 3));
  });

  it("replace an instance, tell it so, and let it return without a vote", async (context) => {
    const { idOf, list, start } = network(context);
    const three = list(1, 2, 3);
    const [a, _b, c] = await Promise.all([start(1, three), start(2, three), start(3, three)]);
    await a.reaches({ members: 3, quorate: true });
    const d = await start(4, list(1, 2, 4));
    await d.reaches({ members: 4, quorate: true });
    await c.setPeers(list(1, 2, 4));
    await waitFor(() => expect(c.warnings).toEqual([expect.stringContaining("so it runs without a vote")]));
    await c.cluster.close();
    await d.reaches({ members: 3, quorate: true });
    const again = await start(3, list(1, 2, 3));
    const { replicated } = await replicatedMap(again.cluster, "m");
    const expectedVoters = [1, 2, 4].map(idOf);
    expect(replicated.voters.toSorted()).toEqual(expectedVoters.toSorted());
  });

  it("do not let a minority recover by an option that is out of date, but by force", async (context) => {
    const { list, name, start } = network(context);
    const nodes = await Promise.all([1, 2, 3].map((at) => start(at, list(1))));
    const a = nodes[0]!;
    await a.setPeers(list(1, 2, 3));
    const map = await replicatedMap(a.cluster, "m");
    await map.set("key", "kept");
    for (const { cluster } of nodes.slice(1)) await cluster.close();
    await a.reaches({ members: 1, quorate: false });
    // The store's thread hears of the change after the node, and until then there is nothing to recover.
    await waitFor(() => expect(map.replicated.writable).toBe(false));
    await context.expect(map.replicated.recover({ waitMs: 1000 })).rejects.toThrow();
    const client = await a.peersClient();
    const recovered = await client.ask({ isForced: true }, ({ isOpen }) => isOpen);
    expect(recovered).toMatchObject({ voters: [name(1)] });
    await a.reaches({ members: 1, quorate: true });
    expect(await map.read("key")).toBe("kept");
  });

  it("keep a voter that joins the ring during a recovery, and drop one that leaves it", async (context) => {
    const { list, name, start } = network(context);
    const five = list(1, 2, 3, 4, 5);
    const [a, b, ...others] = await Promise.all([1, 2, 3, 4, 5].map((at) => start(at, five)));
    await (await replicatedMap(a!.cluster, "m")).set("key", "kept");
    for (const { cluster } of others) await cluster.close();
    await a!.reaches({ members: 2, quorate: false });
    const client = await a!.peersClient();
    await client.ask({}, ({ isOpen }) => !isOpen);
    beforeRequest(client, "isForced", async () => {
      await b!.cluster.close();
      await start(3, five);
      await client.ask({}, ({ members }) => members.join() === [name(1), name(3)].join());
    });
    await client.recover();
    expect(await client.state()).toMatchObject({ voters: [name(1), name(3)] });
  });

  it("recover the newest copy when the command runs on an instance that missed a change of the voters", async (context) => {
    const { list, name, start } = network(context);
    const three = list(1, 2, 3);
    const [first, b, c] = await Promise.all([start(1, three), start(2, three), start(3, three)]);
    await first.setPeers(three);
    await first.cluster.close();
    const [newest, e] = await Promise.all([start(4, three), start(5, three)]);
    await b.setPeers(list(1, 2, 3, 4, 5));
    await (await replicatedMap(newest.cluster, "m")).set("key", "written without the first instance");
    for (const { cluster } of [b, c, e]) await cluster.close();
    const outdated = await start(1, three);
    await newest.reaches({ members: 2, quorate: false });
    // biome-ignore lint/plugin: the time for a quorate ring must run out, and an inquorate node does not report that
    await sleep(newest.node.ringConfig.tokenTimeoutMs * 2);
    const client = await outdated.peersClient();
    await client.recover();
    context.expect(await client.state()).toMatchObject({ voters: [name(1), name(4)] });
    const map = await replicatedMap(outdated.cluster, "m");
    context.expect(await map.read("key")).toBe("written without the first instance");
  });

  it("give a vote to an instance that joins the ring while they found a cluster", async (context) => {
    const { list, name, start } = network(context);
    const a = await start(1, list(1, 2, 3));
    const client = await a.peersClient();
    beforeRequest(client, "founds", async () => {
      await start(2, list(1, 2, 3));
      await a.reaches({ members: 2, quorate: false });
    });
    await client.found();
    expect(await client.state()).toMatchObject({ voters: [name(1), name(2)] });
  });

  it.for([false, true])(
    "begin without a listed instance only by command, and meet a cluster that began apart; writes on both: %s",
    async (hasWrites, context) => {
      const { list, name, start } = network(context);
      const first = await start(1);
      const mapOfFirst = await replicatedMap(first.cluster, "m");
      await mapOfFirst.set("key", "first");
      await first.cluster.close();
      const [b, c] = await Promise.all([start(2, list(1, 2, 3)), start(3, list(1, 2, 3))]);
      await b.reaches({ members: 2, quorate: false });
      await context
        .expect(replicatedMap(b.cluster, "m", { waitMs: 3000 }))
        .rejects.toThrow(`waiting for node ${name(1)}, which may have a copy`);
      const clientOfB = await b.peersClient();
      await clientOfB.found();
      const clientOfC = await c.peersClient();
      await context.expect(clientOfC.found()).rejects.toThrow("exists already");
      const map = await replicatedMap(b.cluster, "m");
      if (hasWrites) await map.set("key", "second");
      const nodes = [await start(1, list(1, 2, 3)), b, c];
      const stopped = () =>
        nodes.flatMap(({ warnings }) => warnings).filter((text) => text.includes("has stopped"));
      if (hasWrites) {
        await waitFor(() => expect(stopped()[0]).toMatch(/CS_ERR_EXIST.* left unchanged/));
        return;
      }
      await waitFor(() => {
        expect(map.get("key")).toEqual("first");
        expect(map.replicated.voters.length).toBe(1);
      });
      await b.reaches({ members: 3, quorate: true });
      expect(stopped()).toEqual([]);
    },
  );

  it("change the secret by rolling restarts, without losing quorum", async (context) => {
    const { list, start } = network(context);
    const peers = list(1, 2, 3);
    const nodes = await Promise.all([1, 2, 3].map((at) => start(at, peers, { secret: ["old"] })));
    for (const secret of [["new", "old"], ["new"]]) {
      for (const index of nodes.keys()) {
        for (const node of nodes) await node.reaches({ members: 3, quorate: true });
        await nodes[index]!.cluster.close();
        await nodes[(index + 1) % 3]!.reaches({ members: 2, quorate: true });
        nodes[index] = await start(index + 1, peers, { secret });
      }
    }
    for (const node of nodes) await node.reaches({ members: 3, quorate: true });
    expect(nodes.flatMap(({ warnings }) => warnings)).toEqual([]);
  });

  it("name a wrong secret once, on both sides", async (context) => {
    const { list, name, start } = network(context);
    const [a, b] = await Promise.all([start(1, list(1, 2)), start(2, list(1, 2), { secret: ["other"] })]);
    const wrong = (at: number) => expect.stringContaining(`secret: ${name(at)} has a different secret`);
    await waitFor(() => expect(a.problems()).toEqual([`peers: waiting for ${name(2)}.`, wrong(2)]));
    // biome-ignore lint/plugin: the peers keep calling each other, which must add no warning
    await sleep(500);
    expect(a.warnings).toEqual([wrong(2)]);
    expect(b.warnings).toEqual([wrong(1)]);
  });

  it("name two entries that are one peer", async (context) => {
    const { port, start } = network(context);
    const self = `127.0.0.1:${port}`;
    const peers = parsePeers([self, `localhost:${port}`]);
    const a = await start(1, peers, { self });
    await waitFor(() =>
      expect(a.warnings).toEqual([expect.stringMatching(/^peers: The name localhost .* same port/)]),
    );
  });

  it("name a port that is in use", async (context) => {
    const { port, start } = network(context);
    const self = `127.0.0.1:${port}`;
    const peers = parsePeers([self, `localhost:${port}`]);
    await start(1, peers, { self });
    await context
      .expect(start(2, peers, { self }))
      .rejects.toThrow(`self: UDP port ${port} of 127.0.0.1 is in use`);
  });

  it("stop when their directory is emptied, although they have nothing to write", async (context) => {
    const a = await network(context).start(1);
    await a.reaches({ members: 1, quorate: true });
    // biome-ignore lint/plugin: the writes of the start must be over, and nothing reports that
    await sleep(1500);
    rmSync(join(a.stateDirectory, "store-default"), { recursive: true });
    await waitFor(() => expect(a.cluster.connected).toBe(false));
    expect(a.warnings).toEqual([expect.stringMatching(/has stopped: stateDirectory: .* was emptied/)]);
    expect((await a.cluster.health()).live).toBe(false);
  });

  it("stop, and do not agree, when a change cannot be stored", async (context) => {
    const { list, start } = network(context);
    const [a, b] = await Promise.all([start(1, list(1, 2)), start(2, list(1, 2))]);
    await a.reaches({ members: 2, quorate: true });
    const mapOfA = await replicatedMap(a.cluster, "m");
    await mapOfA.set("key", 1);
    rmSync(join(b.stateDirectory, "store-default", "store.db"));
    a.setPeers(list(1)).catch(() => undefined);
    await waitFor(() => expect(b.warnings).toEqual([expect.stringMatching(/has stopped: storage /)]));
    await a.reaches({ members: 1, quorate: false });
    // biome-ignore lint/plugin: gives the remaining node time to become quorate, which it must not
    await sleep(2500);
    await a.reaches({ members: 1, quorate: false });
  });
});
