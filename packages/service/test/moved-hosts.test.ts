import { Readable } from "node:stream";
import { describe, expect, it } from "vitest";
import type { ServiceStorage } from "../src/index.ts";
import { memoryStorage } from "../src/internal.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { force, startAgain } from "./recovery-steps.ts";

type Service = ReturnType<typeof journal>;
const KINDS = [
  { kind: "with requireQuorum", service: journal({ onLoss: "wait" }) },
  { kind: "without requireQuorum", service: journal({ merge: concatenate }) },
];
const FOREIGN = "Its saved copy is not used. It belongs to another cluster.";
const RETRY_MS = 120_000;

/** A cluster that has stopped cleanly. It has formed many rings, so its epochs are the higher ones. */
async function staging(service: Service, nodeIds: number[]): Promise<JournalRing> {
  const ring = new JournalRing(service, nodeIds);
  for (let rings = 0; rings < 20; rings++) ring.form(...nodeIds);
  // Its origin must not be that of a cluster with the same nodes.
  for (const nodeId of nodeIds) ring.start(nodeId, { hasLostDisk: true });
  ring.form(...nodeIds);
  await ring.on(nodeIds[0]!).add("staging");
  await ring.stop(...nodeIds);
  return ring;
}

/** A cluster of `founders` that has served, and whose nodelist then grows to `nodeIds`. */
async function production(service: Service, founders: number[], nodeIds: number[]): Promise<JournalRing> {
  const ring = new JournalRing(service, nodeIds);
  for (const nodeId of founders) ring.setNodelist(nodeId, founders);
  ring.isQuorate = () => true;
  ring.form(...founders);
  await ring.on(founders[0]!).add("production");
  for (const nodeId of founders) ring.setNodelist(nodeId, nodeIds);
  ring.isQuorate = (members) => 2 * members.length > nodeIds.length;
  return ring;
}

/** Starts hosts with the disks that they had in another cluster. Like daemons, each is alone at first. */
async function moveIn(ring: JournalRing, from: JournalRing): Promise<void> {
  for (const nodeId of from.nodeIds) {
    ring.node(nodeId).storage = from.node(nodeId).storage;
    ring.start(nodeId);
    await ring.formWithDisks(nodeId);
  }
}

async function textsOf(storage: ServiceStorage): Promise<string[]> {
  const texts: string[] = [];
  for await (const text of storage.readSnapshot()) texts.push(text);
  return texts;
}

async function removeOrigin(storage: ServiceStorage): Promise<void> {
  const withoutOrigin = (text: string) => text.replace(/"origin":"[^"]*",?/, "").replace(",}", "}");
  const texts = await textsOf(storage);
  storage.save(withoutOrigin(storage.load()!), () => undefined);
  await storage.writeSnapshot(Readable.from(texts.map(withoutOrigin)));
}

const linesOf = (ring: JournalRing) => Promise.all(ring.nodeIds.map((nodeId) => ring.on(nodeId).all()));
const onAll = (ring: JournalRing, ...lines: string[]) => ring.nodeIds.map(() => lines);

describe.each(KINDS)("$kind, a host from another cluster", ({ service }) => {
  async function joined(): Promise<JournalRing> {
    const ring = await production(service, [1, 2], [1, 2, 3]);
    await moveIn(ring, await staging(service, [3]));
    await ring.formWithDisks(1, 2, 3);
    return ring;
  }

  it("takes the state of the majority, and reports that alone", async () => {
    const ring = await joined();
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
    expect(ring.status(3, "problem")).toContain(`${FOREIGN} The file service_journal_3.snapshot stays`);
    expect([ring.errors(1), ring.errors(2), ring.errors(3).length]).toEqual([[], [], 1]);
  });

  it("keeps its saved copy beside the next one", async () => {
    const ring = await joined();
    const before = await textsOf(ring.node(3).storage("journal"));
    await ring.stop(1, 2, 3);
    const [, keptAs = ""] = /is kept as (\S+)\./.exec(ring.node(3).log.join()) ?? [];
    expect(await textsOf(ring.node(3).storage(keptAs))).toEqual(before);
    await startAgain(ring, [1, 2, 3]);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });

  it("does not return to its saved copy after a power cut", async () => {
    const ring = await joined();
    for (const nodeId of ring.nodeIds) ring.start(nodeId);
    await ring.formWithDisks(1, 2, 3);
    expect(ring.status(3, "problem")).toContain(FOREIGN);
    force(ring, 1);
    await ring.settleWithDisks();
    expect(await linesOf(ring)).toEqual(onAll(ring));
  });

  it("is outvoted by nodes that have only their files", async () => {
    const ring = await production(service, [1, 2], [1, 2, 3]);
    await ring.stop(1, 2);
    await moveIn(ring, await staging(service, [3]));
    await startAgain(ring, [1, 2, 3]);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });

  it("causes no report of a loss if it has only a record", async () => {
    const ring = await production(service, [1, 2], [1, 2, 3]);
    const other = await staging(service, [3]);
    const storage = memoryStorage();
    storage("journal").save(other.node(3).storage("journal").load()!, () => undefined);
    other.node(3).storage = storage;
    await moveIn(ring, other);
    await ring.formWithDisks(1, 2, 3);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
    expect([ring.errors(1), ring.status(3, "problem") ?? ""]).toEqual([
      [],
      expect.not.stringContaining(FOREIGN),
    ]);
  });

  it("makes the service wait until a majority is there to decide", async () => {
    const ring = await production(service, [1, 2], [1, 2, 3]);
    await moveIn(ring, await staging(service, [3]));
    await ring.formWithDisks(1, 3);
    force(ring, 1);
    for (const nodeId of [1, 3])
      expect(ring.status(nodeId, "reason")).toContain("different clusters: node 1; node 3.");
    await ring.formWithDisks(1, 2, 3);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });

  it("does not win a tie by its lower id, and the advice ends the wait", async () => {
    const ring = await production(service, [2], [1, 2]);
    await moveIn(ring, await staging(service, [1]));
    await ring.formWithDisks(1, 2);
    expect(ring.states).toEqual(["waiting", "waiting"]);
    ring.start(1, { hasLostDisk: true });
    await ring.formWithDisks(1, 2);
    force(ring, 1);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });

  it("gives way in a tie if it has never run a command", async () => {
    const ring = await production(service, [2], [1, 2]);
    const unused = JournalRing.formed(service, [1]);
    await unused.stop(1);
    await moveIn(ring, unused);
    await ring.formWithDisks(1, 2);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });

  it("does not win against a node whose commands were lost in a crash", async () => {
    const ring = await production(service, [2], [1, 2]);
    ring.start(2);
    ring.form(2);
    await moveIn(ring, await staging(service, [1]));
    await ring.formWithDisks(1, 2);
    expect(ring.status(2, "reason")).toContain("different clusters");
  });

  it("does not win against a node that has missed the commands of an absent one", async () => {
    const ring = JournalRing.formed(service);
    await ring.stop(1);
    ring.start(1);
    await moveIn(ring, await staging(service, [3]));
    await ring.formWithDisks(1, 3);
    expect(ring.status(1, "reason")).toContain("different clusters");
  });

  it("does not displace a saved state together with others, if theirs has never run a command", async () => {
    const ring = await production(service, [1], [1, 2, 3]);
    await ring.stop(1);
    const unused = JournalRing.formed(service, [2, 3]);
    await unused.stop(2, 3);
    await moveIn(ring, unused);
    ring.start(1);
    await ring.formWithDisks(1, 2, 3);
    expect(ring.states).toEqual(["waiting", "waiting", "waiting"]);
  });

  it("does not displace a state in use together with others", async () => {
    const ring = await production(service, [1], [1, 2, 3]);
    await moveIn(ring, await staging(service, [2, 3]));
    await ring.formWithDisks(1, 2, 3);
    expect([ring.states, ring.linesOf(1)]).toEqual([["waiting", "waiting", "waiting"], ["production"]]);
  });
});

describe("a node with unsaved commands of another cluster", () => {
  it("keeps them, and stays out while the majority serves", async () => {
    const { service } = KINDS[1]!;
    const ring = await production(service, [1, 2], [1, 2, 3]);
    await moveIn(ring, await staging(service, [3]));
    await ring.on(3).add("unsaved");
    await ring.formWithDisks(1, 2, 3);
    ring.pass(RETRY_MS);
    expect(ring.states).toEqual(["serving", "serving", "stopped"]);
    expect(ring.status(3, "reason")).toContain(
      "on node 3 belongs to another cluster than that on nodes 1, 2",
    );
    expect([await ring.on(1).all(), ring.linesOf(3)]).toEqual([["production"], ["staging", "unsaved"]]);
  });
});

describe("without requireQuorum", () => {
  const { service } = KINDS[1]!;

  it.each([
    ["list each other", [1, 2, 3]],
    ["have no nodelist", []],
  ])("nodes that %s are merged after they have started apart and restarted", async (_, listed) => {
    const ring = new JournalRing(service);
    for (const nodeId of ring.nodeIds) {
      ring.setNodelist(nodeId, listed);
      ring.form(nodeId);
      await ring.on(nodeId).add(nodeId);
    }
    await ring.stop(1, 2, 3);
    await startAgain(ring, [1, 2, 3]);
    expect((await ring.on(1).all()).sort()).toEqual([1, 2, 3]);
  });

  it("a state is merged with that of a majority which has lost its disks and begun anew", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("old");
    await ring.stop(1);
    for (const nodeId of [2, 3]) ring.start(nodeId, { hasLostDisk: true });
    ring.form(2, 3);
    await ring.on(2).add("new");
    ring.start(1);
    await ring.formWithDisks(1, 2, 3);
    expect((await ring.on(1).all()).sort()).toEqual(["new", "old"]);
  });

  it("a moved host that has crashed does not make the cluster's own nodes foreign", async () => {
    const ring = await production(service, [2, 3], [1, 2, 3]);
    await ring.stop(3);
    await moveIn(ring, JournalRing.formed(service, [1]));
    ring.form(1, 2);
    ring.start(3);
    await ring.formWithDisks(1, 2, 3);
    expect([await ring.on(3).all(), ring.errors(3)]).toEqual([["production"], []]);
  });

  it("running clusters are merged when their nodelists are joined", async () => {
    const ring = await production(service, [1], [1, 2]);
    ring.setNodelist(2, [2]);
    ring.form(2);
    await ring.on(2).add("other");
    ring.setNodelist(2, [1, 2]);
    ring.form(1, 2);
    expect((await ring.on(1).all()).sort()).toEqual(["other", "production"]);
  });

  it("a node that has taken the state of a moved host does not bring it in", async () => {
    const ring = await production(service, [1, 2, 3], [1, 2, 3, 4, 5]);
    await moveIn(ring, await staging(service, [5]));
    await ring.formWithDisks(4, 5);
    await ring.formWithDisks(1, 2, 3, 4, 5);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });
});

describe("a state whose start was forced", () => {
  /** All nodes but the last lose their disks, and begin anew without it. */
  async function begunAnew(nodeIds: number[], stopsLast = true): Promise<JournalRing> {
    const ring = JournalRing.formed(journal(), nodeIds);
    const [others, last] = [nodeIds.slice(0, -1), nodeIds.at(-1)!];
    await ring.on(1).add("old");
    if (stopsLast) await ring.stop(last);
    else ring.form(last);
    ring.isQuorate = (members) => members.includes(1);
    for (const nodeId of others) ring.start(nodeId, { hasLostDisk: true });
    ring.form(...others);
    force(ring, 1);
    return ring;
  }

  it.each([
    { nodeIds: [1, 2, 3], state: "serving" },
    { nodeIds: [1, 2], state: "waiting" },
  ])("stays when the last of $nodeIds comes from another cluster", async ({ nodeIds, state }) => {
    const ring = new JournalRing(journal(), nodeIds);
    ring.isQuorate = () => true;
    ring.form(...nodeIds.slice(0, -1));
    force(ring, 1);
    await ring.on(1).add("production");
    await moveIn(ring, await staging(journal(), nodeIds.slice(-1)));
    await ring.formWithDisks(...nodeIds);
    expect([ring.status(1, "state"), ring.linesOf(1)]).toEqual([state, ["production"]]);
  });

  it("does not win a tie against a node that was forced to continue later", async () => {
    const ring = await begunAnew([1, 2]);
    await ring.stop(1);
    ring.isQuorate = () => true;
    ring.start(2);
    await ring.formWithDisks(2);
    force(ring, 2);
    await ring.settleWithDisks();
    await ring.on(2).add("later");
    await ring.stop(2);
    await startAgain(ring, [1, 2], "waiting");
  });

  it.each(["is running", "has restarted"])("wins a tie against the absent node, if it %s", async (how) => {
    const ring = await begunAnew([1, 2]);
    await ring.on(1).add("new");
    ring.form(1);
    if (how === "has restarted") {
      await ring.stop(1);
      ring.start(1);
    }
    ring.start(2);
    await ring.formWithDisks(1, 2);
    expect(await linesOf(ring)).toEqual(onAll(ring, "new"));
    expect(ring.status(2, "problem")).toContain(FOREIGN);
  });

  it("does not win a tie against a node that has joined it, and then comes from another cluster", async () => {
    const ring = await begunAnew([1, 2]);
    ring.start(2);
    await ring.formWithDisks(1, 2);
    await moveIn(ring, await staging(journal(), [2]));
    await ring.formWithDisks(1, 2);
    expect(ring.status(1, "reason")).toContain("different clusters");
  });

  it("does not displace a state in use when its host moves to another cluster", async () => {
    const other = await begunAnew([1, 2]);
    await other.on(1).add("staging");
    await other.stop(1);
    const ring = await production(journal(), [2], [1, 2]);
    ring.node(1).storage = other.node(1).storage;
    ring.isQuorate = () => true;
    ring.start(1);
    await ring.formWithDisks(1);
    await ring.formWithDisks(1, 2);
    expect([ring.states, ring.linesOf(2)]).toEqual([["waiting", "waiting"], ["production"]]);
  });

  it("is not stopped by the absent node if that is still running, which joins after a restart", async () => {
    const ring = await begunAnew([1, 2, 3], false);
    await ring.formWithDisks(1, 2, 3);
    expect([ring.states, ring.linesOf(3)]).toEqual([["serving", "serving", "stopped"], ["old"]]);
    await ring.stop(3);
    ring.start(3);
    await ring.formWithDisks(1, 2, 3);
    expect(await linesOf(ring)).toEqual(onAll(ring));
  });
});

describe.each(KINDS)("$kind, a backup", ({ service }) => {
  it("is restored on new hosts, which then keep a moved host's state out", async () => {
    const former = JournalRing.formed(service);
    await former.on(1).add("production");
    await former.stop(1, 2, 3);
    const ring = new JournalRing(service);
    const backup = former.node(1).storage("journal");
    ring.node(1).storage = () => ({ ...backup, inspect: () => ({ ...backup.inspect(), isCopied: true }) });
    ring.start(1);
    await ring.formWithDisks(1, 2, 3);
    force(ring, 1);
    await ring.settleWithDisks();
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
    await moveIn(ring, await staging(service, [3]));
    await ring.formWithDisks(1, 2, 3);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });
});

describe.each(KINDS)("$kind, files without an origin", ({ service }) => {
  it("are used as any others, and get one when all nodes have met", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("production");
    await ring.stop(1, 2, 3);
    for (const nodeId of ring.nodeIds) await removeOrigin(ring.node(nodeId).storage("journal"));
    await startAgain(ring, [1, 2]);
    expect(ring.node(1).storage("journal").load()).not.toContain("origin");
    ring.start(3);
    await ring.formWithDisks(1, 2, 3);
    await moveIn(ring, await staging(service, [3]));
    await ring.formWithDisks(1, 2, 3);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
    expect(ring.errors(1)).toEqual([]);
  });
});

it.each(["record", "saved copy"])("a saved copy is used if only the %s has an origin", async (kept) => {
  const ring = JournalRing.formed(journal(), [1]);
  await ring.on(1).add("production");
  await ring.stop(1);
  const storage = ring.node(1).storage("journal");
  const [record, texts] = [storage.load()!, await textsOf(storage)];
  await removeOrigin(storage);
  if (kept === "record") storage.save(record, () => undefined);
  else await storage.writeSnapshot(Readable.from(texts));
  await startAgain(ring, [1]);
  expect([await ring.on(1).all(), ring.errors(1)]).toEqual([["production"], []]);
});

describe("a state directory with the files of another node id", () => {
  const UNUSED =
    "It does not use the files service_journal_7* in the state directory, because this is node 1.";

  function startWithFilesOf(
    ring: JournalRing,
    nodeId: number,
    otherNodeId: number,
    { isEmpty = true, hasSnapshot = true } = {},
  ): void {
    const real = isEmpty ? memoryStorage()("journal") : ring.node(nodeId).storage("journal");
    ring.node(nodeId).storage = () => ({
      ...real,
      inspect: () => ({ ...real.inspect(), otherNodes: [{ nodeId: otherNodeId, hasSnapshot }] }),
    });
    ring.start(nodeId);
  }

  it.each(KINDS)("is a problem $kind if that node is not in the nodelist", ({ service }) => {
    const ring = JournalRing.formed(service);
    startWithFilesOf(ring, 1, 7, { isEmpty: false });
    ring.form(1, 2, 3);
    expect([ring.status(1, "state"), ring.status(1, "problem")]).toEqual([
      "serving",
      expect.stringContaining(UNUSED),
    ]);
  });

  it("makes a service with requireQuorum wait instead of starting anew", async () => {
    const ring = new JournalRing();
    startWithFilesOf(ring, 1, 2);
    startWithFilesOf(ring, 2, 1);
    ring.form(1, 2, 3);
    expect(ring.status(3, "reason")).toContain(
      "service_journal_* in the state directory of nodes 1, 2 have another node id",
    );
    force(ring, 3);
    expect(await ring.on(1).all()).toEqual([]);
    expect(ring.status(1, "problem")).toContain("may be lost: its files have other node ids");
  });

  it("makes it wait instead of returning to an older state", async () => {
    const ring = JournalRing.formed();
    await ring.stop(1, 2, 3);
    ring.start(1);
    startWithFilesOf(ring, 2, 3);
    startWithFilesOf(ring, 3, 2);
    await ring.formWithDisks(1, 2, 3);
    expect(ring.status(1, "reason")).toContain("of nodes 2, 3 have another node id");
  });

  it("is only logged on clones of a node, which take its state", async () => {
    const ring = await production(journal(), [1], [1, 2, 3]);
    for (const nodeId of [2, 3]) startWithFilesOf(ring, nodeId, 1);
    ring.form(1, 2, 3);
    expect([await ring.on(3).all(), ring.errors(3)]).toEqual([["production"], []]);
    expect(ring.node(3).log.join()).toContain("It does not use the files service_journal_1*");
  });

  it("is a problem without requireQuorum if the node begins anew", () => {
    const ring = new JournalRing(KINDS[1]!.service);
    startWithFilesOf(ring, 1, 2);
    expect(ring.status(1, "problem")).toContain("It does not use the files service_journal_2*");
  });

  it("is only logged if a listed node has saved nothing there, as when the two share a new directory", () => {
    const ring = new JournalRing(KINDS[1]!.service);
    startWithFilesOf(ring, 1, 2, { hasSnapshot: false });
    expect(ring.errors(1)).toEqual([]);
    expect(ring.node(1).log.join()).toContain("It does not use the files service_journal_2*");
  });

  it("is none for a node that has its own record", () => {
    const ring = JournalRing.formed(KINDS[1]!.service);
    startWithFilesOf(ring, 1, 2, { isEmpty: false });
    expect(ring.errors(1)).toEqual([]);
  });

  it("does not keep the service from reporting a loss if those nodes have their records", async () => {
    const ring = await production(journal(), [1, 2], [1, 2, 3]);
    for (const nodeId of [1, 2]) ring.start(nodeId);
    startWithFilesOf(ring, 3, 1);
    ring.form(1, 2, 3);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
  });

  it("does not keep the service from reporting a loss if the node has its own record too", () => {
    const ring = JournalRing.formed();
    for (const nodeId of ring.nodeIds) startWithFilesOf(ring, nodeId, 7, { isEmpty: false });
    ring.form(1, 2, 3);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
  });

  it("changes nothing once the nodes that share it have their own", async () => {
    const ring = JournalRing.formed();
    for (const nodeId of ring.nodeIds) startWithFilesOf(ring, nodeId, (nodeId % 3) + 1, { isEmpty: false });
    ring.form(1, 2, 3);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    expect(ring.node(1).log.join()).not.toContain("does not use");
  });
});
