import { requestHeader } from "@corosync/engine";
import { TestClient, TestNode } from "@corosync/engine/testing";
import { csErrorCode } from "@corosync/ipc/internal";
import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { NOT_ACCEPTED } from "../src/rollout/environment.ts";
import { decodeJson, encodeJson, REQUEST_ID, RING_MESSAGE } from "../src/rollout/messages.ts";
import { describeRolloutReasons } from "../src/rollout/reasons.ts";
import { MemoryDisk } from "../src/testing/index.ts";
import { file, LONG_MS, NEW, OLD, RolloutCluster, RolloutNode } from "./rollout-cluster.ts";

describe("a change of corosync.conf", () => {
  it("is tried on all nodes before any writes it", () => {
    const cluster = new RolloutCluster();
    const outcome = cluster.node(2).propose(NEW);
    while ([...cluster.disks.values()].every(({ text }) => text === OLD)) cluster.step();
    expect(cluster.ids.map((id) => cluster.node(id).store.loaded)).toEqual([NEW, NEW, NEW]);
    expect(cluster.elapsedMs).toBe(100);
    cluster.run(1);
    expect(outcome()).toMatchObject({ result: "committed", reasons: [], votes: [{}, {}, {}] });
    expect(cluster.files).toEqual([NEW, NEW, NEW]);
  });

  it("is only voted on in a dry run", () => {
    const cluster = new RolloutCluster();
    const outcome = cluster.node(1).propose(NEW, { isDryRun: true });
    cluster.run(1);
    expect(outcome()?.result).toBe("checked");
    expect(cluster.files).toEqual([OLD, OLD, OLD]);
  });

  it.each<[string, (node: RolloutNode) => unknown, string, string]>([
    [
      "finds an error",
      (node) => Object.assign(node.store.faults, { check: "bad" }),
      "refused",
      "node 3 cannot use",
    ],
    [
      "has a full disk",
      (node) => Object.assign(node.store.faults, { stage: "full" }),
      "refused",
      "node 3 cannot use",
    ],
    [
      "is not authenticated",
      (node) => Object.assign(node, { protection: "none" }),
      "refused",
      "node 3 cannot use",
    ],
    [
      "cannot load it",
      (node) => Object.assign(node.store.faults, { load: "no" }),
      "rolled-back",
      "could not load",
    ],
    [
      "waits for a key",
      (node) => Object.assign(node, { isKeyChanging: true }),
      "rolled-back",
      "node 3|same key",
    ],
    ["loses quorum", (node) => node.quorum.provide(), "rolled-back", "node 3 is not quorate"],
  ])("is made nowhere if one node %s", (_, fault, result, reason) => {
    const cluster = new RolloutCluster();
    fault(cluster.node(3));
    const outcome = cluster.node(1).propose(NEW, { needsQuorum: true });
    cluster.run(LONG_MS);
    expect(outcome()?.result).toBe(result);
    expect(describeRolloutReasons(outcome()!.reasons)).toMatch(new RegExp(reason));
    expect(cluster.files).toEqual([OLD, OLD, OLD]);
    expect([...cluster.disks.values()].map(({ staged }) => staged)).toEqual([null, null, null]);
  });

  it.each([{}, { isDryRun: true }, { keys: {} }])(
    "is neither checked nor staged by a node that accepts no files: %j",
    (options) => {
      const cluster = new RolloutCluster();
      const node = Object.assign(cluster.node(3), { acceptsFiles: false });
      const calls = (["check", "stage", "discard"] as const).map((name) => vi.spyOn(node.store, name));
      const outcome = cluster.node(1).propose(NEW, options);
      cluster.run(LONG_MS);
      expect(outcome()).toMatchObject({ result: "refused", votes: [{}, {}, { error: NOT_ACCEPTED }] });
      expect([calls.map(({ mock }) => mock.calls.length), cluster.files]).toEqual([
        [0, 0, 0],
        [OLD, OLD, OLD],
      ]);
    },
  );

  it("names the nodes that refuse it in the order of their ids, whichever votes first", () => {
    const cluster = new RolloutCluster();
    for (const id of [2, 3]) cluster.node(id).store.faults.check = "bad";
    const outcome = cluster.node(1).propose(NEW);
    while (cluster.node(2).store.work.length === 0) cluster.step();
    const check = cluster.node(2).store.work.shift()!;
    while (cluster.node(3).sent.length === 0) cluster.step();
    cluster.step();
    check();
    cluster.run(1);
    expect(outcome()?.reasons).toEqual([{ code: "unusable", nodeIds: [2, 3] }]);
    const text = describeRolloutReasons(outcome()!.reasons, (id) => (id === 2 ? "web" : undefined));
    expect(text).toBe("web, node 3 cannot use the file");
  });

  it("is rolled back by each node alone when the file stops the ring", () => {
    const cluster = new RolloutCluster();
    const outcome = cluster.node(1).propose(NEW);
    while (cluster.node(3).store.loaded !== NEW) cluster.step();
    cluster.cut([1], [2], [3]);
    cluster.run(LONG_MS);
    expect(outcome()?.result).toBe("rolled-back");
    expect(cluster.files).toEqual([OLD, OLD, OLD]);
  });

  it("is rolled back when the ring has to form again, but not when a node joins", () => {
    for (const [members, result] of [[[1, 2], "rolled-back"] as const, [[1, 2, 3], "committed"] as const]) {
      const cluster = new RolloutCluster();
      cluster.split([1, 2], [3]);
      const outcome = cluster.node(1).propose(NEW);
      while (cluster.node(2).store.loaded !== NEW) cluster.step();
      cluster.split(members);
      cluster.run(1000);
      expect(outcome()?.result).toBe(result);
      expect(new Set(cluster.files)).toEqual(new Set([result === "committed" ? NEW : OLD]));
    }
  });

  it("does not mix with another, and is refused if it was planned before that one", () => {
    const cluster = new RolloutCluster();
    const { stamp: base } = cluster.node(3).state();
    const outcomes = [cluster.node(1).propose(NEW), cluster.node(2).propose(file(2, [1, 2, 3], "other"))];
    cluster.run(1000);
    outcomes.push(cluster.node(3).propose(file(3), { base }));
    cluster.run(1000);
    expect(outcomes.map((outcome) => outcome()?.result)).toEqual(["committed", "busy", "busy"]);
    expect(cluster.files).toEqual([NEW, NEW, NEW]);
  });

  it("is refused if a node's file has been written since the change was planned", () => {
    const cluster = new RolloutCluster();
    const edited = file(1, [1, 2, 3], "edited");
    cluster.disks.get(3)!.history.push(edited);
    const outcome = cluster.node(1).propose(NEW);
    cluster.run(1000);
    expect(outcome()?.votes[2]?.error).toBe("corosync.conf has been changed since the change was planned");
    expect([...cluster.disks.values()].map(({ text }) => text)).toEqual([OLD, OLD, edited]);
  });

  it("needs a higher config_version", () => {
    const cluster = new RolloutCluster();
    const outcome = cluster.node(1).propose(file(1, [1, 2, 3], "other"));
    cluster.run(1);
    expect(outcome()?.votes[0]?.error).toBe("config_version must be higher than 1");
  });

  it("does not wait for a member without the service, and sends it no offer", () => {
    const cluster = new RolloutCluster([1, 2]);
    const c = new TestNode(3);
    const { id, name, description, subsystem } = cluster.node(1).engine;
    const ignoring = { id, name, description, subsystem, ipcName: null, unloadPriority: 0, sync: null };
    c.start({ ...ignoring, requests: [], messages: [() => undefined], start: () => undefined });
    cluster.add(Object.assign(c, { store: { work: [] }, datagrams: [] }) as unknown as RolloutNode);
    cluster.split([1, 2, 3]);
    expect(cluster.node(1).state()).toMatchObject({ members: [1, 2, 3], participants: [1, 2] });
    const outcome = cluster.node(1).propose(NEW);
    // An offer would fail, because the node has no channel to receive it.
    cluster.run(2000);
    expect(outcome()?.result).toBe("committed");
  });

  it("lets a removed node leave before the others load the file", () => {
    const cluster = new RolloutCluster();
    const smaller = file(2, [1, 2]);
    const outcome = cluster.node(3).propose(smaller);
    while (cluster.nodes.has(3)) {
      expect([cluster.node(1).store.loaded, cluster.node(2).store.loaded]).toEqual([OLD, OLD]);
      cluster.step();
    }
    cluster.run(1);
    expect(outcome()).toMatchObject({ result: "committed", reasons: [] });
    expect([...cluster.files, cluster.disks.get(3)!.text]).toEqual([smaller, smaller, smaller]);
  });

  it("is decided by a node's own vote, and not by one that another has sent under its id", () => {
    const cluster = new RolloutCluster();
    const node = cluster.node(1);
    node.store.faults.stage = "full";
    const outcome = node.propose(NEW);
    const { id } = decodeJson(requestHeader.size, node.sent[0]!.bytes, RING_MESSAGE) as { id: string };
    while (node.store.work.length === 0) cluster.step();
    const check = {
      error: null,
      warnings: [],
      restartKeys: [],
      diskDigest: node.store.digest(OLD),
      dependents: [],
    };
    const vote = { type: "vote", id, running: node.store.running.stamp };
    const forged = encodeJson(requestHeader.size, {
      ...vote,
      check: { ...check, version: "2", nodeIds: [1, 2, 3] },
    });
    while (outcome() === null) {
      node.receive(1, 0, forged);
      cluster.step();
    }
    expect(outcome()).toMatchObject({ result: "refused", reasons: [{ code: "unusable", nodeIds: [1] }] });
  });

  it("names a node that fails to write the committed file", () => {
    const cluster = new RolloutCluster();
    cluster.node(2).store.faults.install = "busy";
    const outcome = cluster.node(1).propose(NEW);
    cluster.run(1000);
    expect(outcome()).toMatchObject({
      result: "committed",
      reasons: [{ code: "writeFailed", nodeIds: [2], error: "busy" }],
    });
  });

  it("does not send a file with the key over a ring that is not encrypted", () => {
    const node = Object.assign(new RolloutCluster().node(1), { protection: "authenticated" });
    expect(node.propose(`${NEW}  key: secret\n`)()?.reasons).toEqual([{ code: "keyNotEncrypted" }]);
    expect(node.sent).toEqual([]);
  });

  it.each([
    [0, 1],
    [1000, 1],
    [1001, csErrorCode("CS_ERR_ACCESS")],
  ])("answers user %d of root's group with code %d", (uid, code) => {
    const client = new TestClient(new RolloutCluster().node(1).engine);
    Object.assign(client, { credentials: { pid: 1, uid, gid: 0 } });
    expect(client.request(requestHeader.encode({ id: REQUEST_ID.state, size: requestHeader.size }))).toBe(
      code,
    );
    if (code !== 1)
      expect(client.request(requestHeader.encode({ id: REQUEST_ID.propose, size: 16 }))).toBe(code);
  });
});

describe("a node that was away", () => {
  function changedWithout3(): RolloutCluster {
    const cluster = new RolloutCluster();
    cluster.remove(3);
    cluster.split([1, 2]);
    cluster.node(1).propose(NEW);
    cluster.run(1000);
    return cluster;
  }

  it("gets the file without being in the ring, although datagrams are lost", () => {
    const cluster = changedWithout3();
    const node = cluster.restart(3);
    cluster.cut([1, 2, 3]);
    const seen = new Set<unknown>();
    while (cluster.elapsedMs < 10_000) {
      const [datagram] = node.datagrams;
      if (datagram !== undefined && !seen.has(datagram) && seen.add(datagram).size % 3 !== 0)
        node.datagrams.shift();
      else cluster.step();
    }
    expect(cluster.files).toEqual([NEW, NEW, NEW]);
  });

  it.each([
    ["a lower version", file(1, [1, 2, 3], "edited")],
    ["the same version", file(2, [1, 2, 3], "edited")],
    ["a higher version", file(3)],
  ])("keeps a file with %s that was written by hand, and does not pass it on", (_, text) => {
    const cluster = changedWithout3();
    cluster.disks.set(3, new MemoryDisk(text));
    cluster.restart(3);
    cluster.split([1, 2, 3]);
    cluster.run(2000);
    expect(cluster.files).toEqual([NEW, NEW, text]);
    expect([...cluster.nodes.values()].flatMap(({ timers }) => timers)).toEqual([]);
  });

  it("gets a file from a ring with a lower sequence, as after the loss of the state directories", () => {
    const cluster = new RolloutCluster([1, 2, 3], 1000);
    cluster.split([1, 2], [3]);
    for (const version of [2, 3]) {
      cluster.node(1).propose(file(version));
      cluster.run(1000);
    }
    cluster.split([1, 2, 3]);
    cluster.run(1000);
    expect(cluster.disks.get(3)!.history).toEqual([OLD, file(3)]);
  });

  it("passes on a committed file that it was given by hand", () => {
    const cluster = changedWithout3();
    cluster.disks.set(3, new MemoryDisk(NEW));
    cluster.restart(3);
    cluster.split([1, 2, 3]);
    cluster.run(1000);
    cluster.remove(1);
    cluster.disks.set(2, new MemoryDisk(OLD, 1));
    cluster.restart(2);
    cluster.split([2, 3]);
    cluster.run(1000);
    expect(cluster.files).toEqual([NEW, NEW]);
  });

  it("takes the later of two files that were committed with the same version", () => {
    const cluster = new RolloutCluster();
    cluster.split([1], [2, 3]);
    cluster.node(1).propose(file(2, [1, 2, 3], "earlier"));
    cluster.form(2, 3);
    cluster.node(2).propose(NEW);
    cluster.run(1000);
    cluster.split([1, 2, 3]);
    cluster.run(1000);
    expect(cluster.files).toEqual([NEW, NEW, NEW]);
  });

  it.each<[string, (cluster: RolloutCluster) => unknown, boolean]>([
    ["waits for the newer file", () => undefined, false],
    [
      "exits if it cannot use the file",
      (cluster) => Object.assign(cluster.node(3).store.faults, { check: "bad" }),
      true,
    ],
  ])("%s", (_, prepare, exits) => {
    const cluster = changedWithout3();
    let hasExited = false;
    cluster.restart(3).engine.deferExit(() => {
      hasExited = cluster.node(3).store.loaded !== NEW;
    });
    prepare(cluster);
    cluster.split([1, 2, 3]);
    expect(hasExited).toBe(false);
    cluster.run(100);
    expect(hasExited).toBe(exits);
  });

  it("exits at once if the newer file was written by hand", () => {
    const cluster = new RolloutCluster();
    let hasExited = false;
    cluster.node(3).engine.deferExit(() => {
      hasExited = true;
    });
    cluster.split([1, 2, 3]);
    expect(hasExited).toBe(true);
  });

  it("gets no more of a file with the key once a reload has turned encryption off", () => {
    const cluster = new RolloutCluster();
    cluster.split([1, 2], [3]);
    cluster.node(1).propose(`${NEW}${"#".repeat(20_000)}\n  key: secret\n`);
    cluster.run(1000);
    cluster.cut([1, 2, 3]);
    // The first request is answered with eight chunks.
    while (cluster.node(1).datagrams.length < 8) cluster.step();
    for (const id of [1, 2]) {
      cluster.node(id).protection = "authenticated";
      cluster.node(id).map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    }
    cluster.run(LONG_MS);
    expect(cluster.disks.get(3)!.history).toEqual([OLD]);
  });

  it("does not wait for the file if it accepts none, and logs the setting once", () => {
    const cluster = changedWithout3();
    const node = Object.assign(cluster.restart(3), { acceptsFiles: false });
    const exit = vi.fn();
    node.engine.deferExit(exit);
    cluster.split([1, 2, 3]);
    expect(exit).toHaveBeenCalledOnce();
    cluster.run(2000);
    expect(cluster.files).toEqual([NEW, NEW, OLD]);
    expect(node.log.filter((line) => line.includes(NOT_ACCEPTED))).toEqual([
      expect.stringContaining("from node 1"),
      expect.stringContaining("from node 2"),
    ]);
    expect([...cluster.nodes.values()].flatMap((one) => one.log).join()).not.toContain("Conflict");
  });

  it("writes no record beside its file if it accepts no files", () => {
    const cluster = changedWithout3();
    cluster.disks.set(3, new MemoryDisk(NEW));
    cluster.restart(3).acceptsFiles = false;
    cluster.split([1, 2, 3]);
    cluster.run(2000);
    expect(cluster.disks.get(3)!.record?.sequence).toBe(0);
  });

  it("gets the file that has made the others accept no more", () => {
    const cluster = changedWithout3();
    for (const id of [1, 2]) cluster.node(id).acceptsFiles = false;
    cluster.restart(3);
    cluster.split([1, 2, 3]);
    cluster.run(2000);
    expect(cluster.files).toEqual([NEW, NEW, NEW]);
  });

  it("takes no file while its ring is not authenticated", () => {
    const cluster = changedWithout3();
    cluster.restart(3).protection = "none";
    cluster.split([1, 2, 3]);
    cluster.run(2000);
    expect(cluster.disks.get(3)!.history).toEqual([OLD]);
  });
});

describe("a file that something else has written", () => {
  const TEMPLATE = file(0, [1, 2, 3], "template");
  const texts = ({ disks }: RolloutCluster) => [...disks.values()].map(({ text }) => text);
  const conflicts = (node: RolloutNode) => node.log.filter((line) => line.includes("Conflict: "));

  function write(cluster: RolloutCluster, text: string, ...ids: number[]): void {
    for (const id of ids) {
      cluster.disks.get(id)!.history.push(text);
      cluster.restart(id);
    }
  }

  /** A cluster that has committed config_version 5. */
  function committed(): RolloutCluster {
    const cluster = new RolloutCluster();
    cluster.node(1).propose(file(5));
    cluster.run(1000);
    return cluster;
  }

  it.each([
    ["no version", TEMPLATE],
    ["a lower version", file(2, [1, 2, 3], "template")],
    ["a further node", file(0, [1, 2, 3, 4])],
    ["the text that was committed before the last change", OLD],
  ])("stays if it has %s, and every node logs the conflict once", (_, text) => {
    const cluster = committed();
    write(cluster, text, 1, 2);
    for (let ring = 0; ring < 2; ring++) {
      cluster.split([1, 2, 3]);
      cluster.run(2000);
    }
    expect(texts(cluster)).toEqual([text, text, file(5)]);
    expect(cluster.ids.map((id) => conflicts(cluster.node(id)).length)).toEqual([1, 1, 2]);
  });

  it("stays while it is rolled out node by node", () => {
    const cluster = committed();
    for (const id of cluster.ids) {
      write(cluster, TEMPLATE, id);
      cluster.split([1, 2, 3]);
      cluster.run(2000);
    }
    expect(cluster.files).toEqual([TEMPLATE, TEMPLATE, TEMPLATE]);
  });

  it("is logged as a conflict after a reload, without a new ring", () => {
    const cluster = committed();
    cluster.node(1).store.running = new RolloutNode(1, new MemoryDisk(TEMPLATE)).store.running;
    for (const { map } of cluster.nodes.values())
      map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    cluster.run(2000);
    expect(conflicts(cluster.node(1))).toHaveLength(2);
  });

  it("stays if the daemon has not loaded it, and the node catches up when the edit is undone", () => {
    const cluster = new RolloutCluster();
    cluster.split([1, 2], [3]);
    cluster.node(1).propose(NEW);
    cluster.disks.get(3)!.history.push(TEMPLATE);
    cluster.run(1000);
    cluster.split([1, 2, 3]);
    cluster.run(65_000);
    expect([texts(cluster), conflicts(cluster.node(3)).length]).toEqual([[NEW, NEW, TEMPLATE], 1]);
    cluster.disks.get(3)!.history.push(OLD);
    cluster.run(31_000);
    expect(cluster.files).toEqual([NEW, NEW, NEW]);
  });

  it("stays on a node that was set up by hand and has missed the first change", () => {
    const cluster = new RolloutCluster([1, 2, 3], 0);
    cluster.split([1, 2], [3]);
    cluster.node(1).propose(NEW);
    cluster.run(1000);
    cluster.split([1, 2, 3]);
    cluster.run(2000);
    expect(cluster.files).toEqual([NEW, NEW, OLD]);
  });

  it("is no conflict among nodes that have never committed one", () => {
    const cluster = new RolloutCluster([1, 2, 3], 0);
    write(cluster, TEMPLATE, 1);
    cluster.split([1, 2, 3]);
    cluster.run(2000);
    expect([...cluster.nodes.values()].flatMap(conflicts)).toEqual([]);
  });

  it("does not let an old committed file win by its version against a later change", () => {
    const cluster = committed();
    write(cluster, TEMPLATE, 1, 2);
    cluster.split([1, 2], [3]);
    cluster.node(1).propose(NEW);
    cluster.run(1000);
    cluster.split([1, 2, 3]);
    cluster.run(2000);
    expect(cluster.files).toEqual([NEW, NEW, file(5)]);
    expect(conflicts(cluster.node(3))).toHaveLength(2);
  });
});

it("survives any message and datagram", async () => {
  const cluster = new RolloutCluster();
  const node = cluster.node(1);
  const type = fc.constantFrom("status", "propose", "vote", "held", "abort", "constructor");
  const fields = fc.dictionary(
    fc.constantFrom("id", "stamp", "running", "check", "digest", "text"),
    fc.jsonValue(),
  );
  const json = fc.oneof(
    fc.jsonValue(),
    fc.tuple(type, fields).map(([one, rest]) => ({ type: one, ...rest })),
  );
  await fc.assert(
    fc.property(json, (value) => {
      node.receive(2, 0, encodeJson(requestHeader.size, value));
      for (const kind of [3, 4, 7]) node.channel.receive(2, encodeJson(1, value).fill(kind, 0, 1), "");
    }),
  );
  expect(node.store.disk.history).toEqual([OLD]);
});
