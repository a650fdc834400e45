import { ByteSpan } from "@corosync/codec";
import { createCpgEngine } from "@corosync/cpg";
import { protocol } from "@corosync/cpg/internal";
import type { ServiceEngine } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { accessPolicy } from "@corosync/executive/internal";
import { ACCEPTED, CS_OK, csErrorCode, Errno, FlowControl } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { BusCluster } from "./bus-cluster.ts";
import { CpgCluster, silentService } from "./cpg-cluster.ts";

const CS_ERR_INVALID_PARAM = csErrorCode("CS_ERR_INVALID_PARAM");
/** The first id after those of CPG's requests, and one far beyond it. */
const UNKNOWN_REQUEST_IDS = [13, 1_000_000];

describe("executive", () => {
  it("logs loading, synchronization and unloading, by priority and id", async () => {
    const services = () => [
      { ...silentService(5, "votequorum"), unloadPriority: 2 },
      silentService(0, "cmap"),
    ];
    const cluster = await CpgCluster.running([1], { services });
    const node = cluster.node(1);
    const closing = node.executive.close();
    cluster.settle();
    await closing;
    expect(node.log.filter((line) => !line.includes("debug"))).toEqual([
      "SERV notice Service started: closed process groups (cpg) [2]",
      "SERV notice Service started: votequorum [5]",
      "SERV notice Service started: cmap [0]",
      "MAIN notice Completed service synchronization, ready to provide service.",
      "SERV notice Service stopped: votequorum",
      "SERV notice Service stopped: cmap",
      "SERV notice Service stopped: closed process groups (cpg)",
    ]);
  });

  it("accepts no client before the first synchronization, and only authorized ones after it", async () => {
    const cluster = new BusCluster();
    const { bus } = cluster;
    const uids = new Set([1000]);
    const log: string[] = [];
    let nowMs = 0;
    const executive = cluster.add(1, {
      nowMs: () => nowMs,
      services: [createCpgEngine()],
      log: (_subsystem, level, text) => log.push(`${level} ${text}`),
      access: accessPolicy({ daemonUid: 77, uids, gids: new Set([33]), unidentified: "refuse" }),
    });
    await cluster.serve(1);
    const handler = cluster.handler(1, "cpg");
    const accept = (uid: number, gid: number) => handler.accept({ pid: 1, uid, gid });
    expect(accept(0, 0)).toBe(-Errno.EAGAIN);
    bus.install([1]);
    bus.settle();
    await executive.ready;
    for (const { uid, gid } of [
      { uid: 0, gid: 5 },
      { uid: 5, gid: 0 },
      { uid: 77, gid: 5 },
      { uid: 1000, gid: 5 },
      { uid: 5, gid: 33 },
    ])
      expect(accept(uid, gid), `${uid}:${gid}`).toBe(ACCEPTED);
    expect(accept(5, 5)).toBe(-Errno.EACCES);
    expect(handler.accept(null)).toBe(-Errno.EACCES);
    expect(log).toContain(
      "error Refused a connection from an unidentified peer, because its uid and gid could not be determined",
    );
    expect(log).toContain(
      "error Refused a connection from uid 5, gid 5, because no uidgid section admits this client",
    );
    for (; nowMs < 3_600_000; nowMs += 1000) accept(5, 5);
    expect(log.at(-1)).toBe(
      "error Refused a connection from uid 5, gid 5, because no uidgid section admits this client (599 more suppressed)",
    );
    uids.add(5);
    expect(accept(5, 5)).toBe(ACCEPTED);
  });

  it("stops clients while it synchronizes and loses none of their requests", async () => {
    const cluster = await CpgCluster.running([1, 2]);
    const a = cluster.connect("A", 1);
    a.join("g");
    cluster.settle();
    cluster.bus.install([1, 2]);
    const { server } = cluster.node(1);
    expect(server.word).toBe(FlowControl.offForBulk);
    a.send("held");
    const late = cluster.connect("B", 1);
    late.join("g");
    late.send("of a connection made meanwhile"); // lost in C (D9)
    expect(a.waiting).toBe(1);
    cluster.settle();
    expect(server.word).toBe(FlowControl.open);
    expect(cluster.take()["A"]).toEqual([
      "confchg[g] m[A] l[] j[A/JOIN]",
      "totem 1,2",
      "deliver[g] A: held",
      "confchg[g] m[A,B] l[] j[B/JOIN]",
      "deliver[g] B: of a connection made meanwhile",
    ]);
  });

  it("answers what needs no ring while services synchronize, however long that takes", async () => {
    const cluster = await CpgCluster.running([1, 2]);
    const before = cluster.connect("A", 1);
    cluster.bus.install([1, 2]);
    for (const client of [before, cluster.connect("B", 1)]) {
      client.submit(encodeBareRequest(protocol.REQUEST_ID.localGet));
      client.join("g");
      expect(client.results).toEqual([CS_OK]);
      expect(client.waiting).toBe(1);
    }
    expect(cluster.node(1).executive.synchronizing).toBe(true);
  });

  it("defers requests while the send queue is full, and delivers them all", async () => {
    const cluster = await CpgCluster.running([1], { queueBytes: 60_000 });
    const a = cluster.connect("A", 1);
    a.join("g");
    cluster.settle();
    cluster.take();
    for (let i = 0; i < 100; i++) a.sendBytes(Buffer.from(`${i}`.padEnd(5000)));
    expect(a.waiting).toBeGreaterThan(50);
    cluster.settle();
    expect(a.waiting).toBe(0);
    const deliveries = cluster.take()["A"];
    const numbers = deliveries?.map((line) => Number(line.replace("deliver[g] A: ", "")));
    expect(numbers).toEqual(Array.from({ length: 100 }, (_, i) => i));
  });

  it("throttles clients as the queue fills, and stops reading at 75 %", async () => {
    const cluster = await CpgCluster.running([1]);
    const { totem, server } = cluster.node(1);
    const group = totem.join("other", { deliver: () => {} });
    const shares = new Set([server.share]);
    while (totem.queueLevel !== "critical") {
      group.multicast(new ByteSpan(new Uint8Array(100_000)));
      shares.add(server.share);
    }
    expect([...shares]).toEqual([1, 0.5, 0.25]);
    expect(server.word).toBe(FlowControl.offForBulk);
    cluster.settle();
    expect(server.word).toBe(FlowControl.open);
    expect(server.share).toBe(1);
  });

  it("answers unknown requests with id 0 and CS_ERR_INVALID_PARAM", async () => {
    const cluster = await CpgCluster.running([1]);
    const a = cluster.connect("A", 1);
    for (const id of UNKNOWN_REQUEST_IDS) a.submit(encodeBareRequest(id));
    expect(a.results).toEqual([CS_ERR_INVALID_PARAM, CS_ERR_INVALID_PARAM]);
  });

  it("reports the clients of a stopping node as left on every other node, newest connection first", async () => {
    const cluster = await CpgCluster.running([1, 2]);
    for (const [name, node] of Object.entries({ A: 1, C0: 2, C1: 2, C2: 2 })) {
      cluster.connect(name, node).join("g");
      cluster.settle();
    }
    cluster.take();
    let closed = false;
    const { executive } = cluster.node(2);
    const closing = executive.close().then(() => {
      closed = true;
    });
    await Promise.resolve();
    expect(closed).toBe(false);
    cluster.settle();
    await closing;
    expect(cluster.take()["A"]).toEqual([
      "confchg[g] m[A,C0,C1] l[C2/PROCDOWN] j[]",
      "confchg[g] m[A,C0] l[C1/PROCDOWN] j[]",
      "confchg[g] m[A] l[C0/PROCDOWN] j[]",
    ]);
  });

  it("gives up waiting for the ring when the signal aborts", async () => {
    const cluster = await CpgCluster.running([1]);
    cluster.connect("A", 1).join("g");
    cluster.settle();
    const abort = new AbortController();
    const closing = cluster.node(1).executive.close(abort.signal);
    abort.abort();
    await closing;
  });

  it("refuses two services with one id", () => {
    const services = [silentService(4, "x4"), silentService(4, "x4")];
    expect(() => new BusCluster().add(1, { services })).toThrow(/both have id 4/);
  });

  it("refuses a service id above 63", () => {
    const services = [silentService(64, "x64")];
    expect(() => new BusCluster().add(1, { services })).toThrow(/between 0 and 63, but has 64/);
  });

  it("starts a dependency before the service that needs it", async () => {
    const below = silentService(5, "below");
    const above: ServiceEngine = { ...silentService(3, "above"), start: (host) => host.load(below) };
    const cluster = await CpgCluster.running([1], { services: () => [above] });
    const loaded = cluster.node(1).log.filter((line) => line.includes("Service started"));
    expect(loaded.slice(-2)).toEqual([
      "SERV notice Service started: below [5]",
      "SERV notice Service started: above [3]",
    ]);
  });

  it("names the service that refuses to start, the outermost one, and gives its reason", () => {
    const below = {
      ...silentService(5, "below"),
      start: () => {
        throw new Error("no votes");
      },
    };
    const above: ServiceEngine = {
      ...silentService(3, "above"),
      name: "corosync_above",
      start: (host) => host.load(below),
    };
    const create = () => new BusCluster().add(1, { services: [above] });
    expect(create).toThrow(expect.objectContaining({ service: "corosync_above", message: "no votes" }));
  });

  it("notifies listeners of each completed synchronization", async () => {
    const cluster = await CpgCluster.running([1]);
    const seen: string[] = [];
    const { executive } = cluster.node(1);
    const stop = executive.onSynchronized((ring) => seen.push(String(ring.members)));
    await cluster.start(2);
    cluster.bus.install([1, 2]);
    expect(executive.synchronizing).toBe(true);
    cluster.settle();
    expect(executive.synchronizing).toBe(false);
    stop();
    cluster.form([1]);
    expect(seen).toEqual(["1,2"]);
  });
});
