import type { OtherFile } from "@corosync/engine";
import { describe, expect, it } from "vitest";
import { JournalRing, journal } from "./journal-ring.ts";
import { diskWith, force, KINDS, movedDisk, startAgain } from "./recovery-steps.ts";

type Service = ReturnType<typeof journal>;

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

/** Starts hosts that have the files of another cluster. Like daemons, each is alone at first. */
async function moveIn(ring: JournalRing, ...nodeIds: number[]): Promise<void> {
  for (const nodeId of nodeIds) {
    ring.node(nodeId).storage = movedDisk(nodeId);
    ring.start(nodeId);
    await ring.formWithDisks(nodeId);
  }
}

const linesOf = (ring: JournalRing) => Promise.all(ring.nodeIds.map((nodeId) => ring.on(nodeId).all()));
const onAll = (ring: JournalRing, ...lines: string[]) => ring.nodeIds.map(() => lines);

describe.each(KINDS)("$kind, a host from another cluster", ({ service }) => {
  it("takes the state of this cluster, and alone reports its file", async () => {
    const ring = await production(service, [1, 2], [1, 2, 3]);
    await moveIn(ring, 3);
    await ring.formWithDisks(1, 2, 3);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
    expect(ring.status(3, "problem")).toMatch(
      /Adopt the files only if they hold this cluster's data.* corosync-service restore journal FILE .*: service_journal_3@staging\.journal\.$/,
    );
    expect([...ring.errors(1), ...ring.errors(2)]).toEqual([]);
    const logged = ring.errors(3).map((line) => line.replace(/^.*?Service journal: /, ""));
    expect(logged.join(" ")).toBe(ring.status(3, "problem"));
  });

  it.each([
    { nodeIds: [1, 3], founder: 3, isStopped: false },
    { nodeIds: [1, 3], founder: 3, isStopped: true },
    { nodeIds: [1, 2, 3], founder: 1, isStopped: false },
    { nodeIds: [1, 2, 3], founder: 1, isStopped: true },
  ])("does not disturb a cluster of one that grows: %j", async ({ nodeIds, founder, isStopped }) => {
    const ring = await production(service, [founder], nodeIds);
    if (isStopped) await ring.stop(founder);
    const moved = nodeIds.filter((nodeId) => nodeId !== founder);
    await moveIn(ring, ...moved);
    await ring.formWithDisks(...moved);
    if (isStopped) ring.start(founder);
    await ring.formWithDisks(...nodeIds);
    expect([await linesOf(ring), ring.errors(founder)]).toEqual([onAll(ring, "production"), []]);
  });

  it("reports its file at each start, although it has its own by then", async () => {
    const ring = await production(service, [1, 2], [1, 2, 3]);
    await moveIn(ring, 3);
    await ring.formWithDisks(1, 2, 3);
    await ring.stop(1, 2, 3);
    await startAgain(ring, [1, 2, 3]);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
    expect(ring.status(3, "problem")).toContain("service_journal_3@staging.journal");
  });
});

it("the report of foreign files lists them in alphabetical order", () => {
  const fileOf = (name: string) => ({ name, nodeId: 1, isForeign: true, isSnapshot: false });
  const ring = new JournalRing();
  const real = ring.node(1).storage("journal");
  const otherFiles = [fileOf("service_journal_1@test"), fileOf("service_journal_1@staging")];
  ring.node(1).storage = () => ({ ...real, inspect: () => ({ ...real.inspect(), otherFiles }) });
  ring.start(1);
  expect(ring.status(1, "problem")).toContain("service_journal_1@staging, service_journal_1@test.");
});

it("the report of foreign files is logged in lines that the daemon's log does not cut", () => {
  const DAEMON_LINE_BYTES = 511;
  const TIME_AND_SUBSYSTEM_BYTES = 60;
  const recordOf = (uuidDigit: string) => `service_warehouse-reservations_1@${uuidDigit.repeat(32)}`;
  const file = { name: `${recordOf("a")}.snapshot`, nodeId: 1, isForeign: true, isSnapshot: true };
  const ring = new JournalRing();
  ring.node(1).storage = diskWith(file, { ...ring.node(1).storage("journal"), fileName: recordOf("b") });
  ring.start(1);
  const visible = ring.errors(1).map((line) => line.slice(0, DAEMON_LINE_BYTES - TIME_AND_SUBSYSTEM_BYTES));
  expect(visible).toEqual([
    expect.stringMatching(
      /Adopt the files only if they hold this cluster's data.*unless another node uses them\.$/,
    ),
    expect.stringContaining(`${recordOf("b")}, keeping the suffix .journal or .snapshot.`),
    expect.stringContaining(`The unused files in the state directory are: ${file.name}.`),
  ]);
});

it("with requireQuorum, a cluster that has only files of another identity waits instead of starting anew", async () => {
  const ring = new JournalRing();
  await moveIn(ring, 1, 2, 3);
  ring.form(1, 2, 3);
  expect(ring.status(1, "reason")).toMatch(
    /nodes 1, 2, 3 has files .* Only if the files hold this cluster's data/,
  );
  force(ring, 1);
  expect(await linesOf(ring)).toEqual(onAll(ring));
});

describe("with requireQuorum, a cluster whose records all count as copies", () => {
  async function restartWith(otherFileOf: (nodeId: number) => OtherFile): Promise<JournalRing> {
    const ring = JournalRing.formed(journal({ onLoss: "continue" }));
    await ring.on(1).add("outdated");
    await ring.stop(1, 2, 3);
    for (const nodeId of ring.nodeIds) {
      const real = ring.node(nodeId).storage("journal");
      const copied = { ...real, inspect: () => ({ ...real.inspect(), isCopied: true }) };
      ring.node(nodeId).storage = diskWith(otherFileOf(nodeId), copied);
      ring.start(nodeId);
    }
    await ring.formWithDisks(1, 2, 3);
    return ring;
  }
  const snapshotOf = (nodeId: number, cluster = "") => ({
    name: `service_journal_${nodeId}${cluster}.snapshot`,
    nodeId,
    isForeign: cluster !== "",
    isSnapshot: true,
  });

  it("waits if the nodes have files of another identity, under which they may have served since", async () => {
    const ring = await restartWith((nodeId) => snapshotOf(nodeId, "@former"));
    expect(ring.states).toEqual(["waiting", "waiting", "waiting"]);
    expect(ring.status(1, "reason")).toContain("of nodes 1, 2, 3 has files");
    force(ring, 1);
    await ring.settleWithDisks();
    expect(await linesOf(ring)).toEqual(onAll(ring, "outdated"));
  });

  it("only reports a loss if the nodes share a directory that was restored", async () => {
    const ring = await restartWith((nodeId) => snapshotOf((nodeId % 3) + 1));
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    expect(ring.status(1, "problem")).toContain("is a copy, such as a backup");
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

  it("running clusters are merged when their nodelists are joined", async () => {
    const ring = await production(service, [1], [1, 2]);
    ring.setNodelist(2, [2]);
    ring.form(2);
    await ring.on(2).add("other");
    ring.setNodelist(2, [1, 2]);
    ring.form(1, 2);
    expect((await ring.on(1).all()).sort()).toEqual(["other", "production"]);
  });
});

describe("a state whose start was forced", () => {
  it.each([[[1, 2]], [[1, 2, 3]]])(
    "stays when the last of %j comes from another cluster",
    async (nodeIds) => {
      const ring = new JournalRing(journal(), nodeIds);
      ring.isQuorate = () => true;
      ring.form(...nodeIds.slice(0, -1));
      force(ring, 1);
      await ring.on(1).add("production");
      await moveIn(ring, nodeIds.at(-1)!);
      await ring.formWithDisks(...nodeIds);
      expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
    },
  );

  it.each([
    ["is running", 1000, "an administrator told the service not to wait for node 2"],
    ["has restarted", 1000, "an administrator told the service not to wait for node 2"],
    // The two nodes' clocks are not that exact.
    ["may have served after that start", 999, "it lacks the commands of node 2"],
  ])("replaces that of the absent node, which %s", async (how, forcedAfterMs, report) => {
    const ring = JournalRing.formed(journal(), [1, 2]);
    await ring.on(1).add("old");
    // The record remains, and so does the cluster id.
    ring.disk(1).changeJournal(() => null);
    if (how === "has restarted") {
      await ring.stop(2);
      ring.start(2);
    }
    ring.isQuorate = (members) => members.includes(1);
    await ring.formWithDisks(2);
    ring.start(1, { timeOfDayMs: forcedAfterMs });
    ring.form(1);
    force(ring, 1);
    await ring.on(1).add("new");
    await ring.formWithDisks(1, 2);
    expect(await linesOf(ring)).toEqual(onAll(ring, "new"));
    expect(ring.status(2, "problem")).toContain(report);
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
    await moveIn(ring, 3);
    await ring.formWithDisks(1, 2, 3);
    expect(await linesOf(ring)).toEqual(onAll(ring, "production"));
  });
});

describe("a state directory with the files of another node id", () => {
  function startWithFilesOf(
    ring: JournalRing,
    nodeId: number,
    otherNodeId: number,
    { isEmpty = true, hasSnapshot = true } = {},
  ): void {
    const name = `service_journal_${otherNodeId}${hasSnapshot ? ".snapshot" : ""}`;
    const file = { name, nodeId: otherNodeId, isForeign: false, isSnapshot: hasSnapshot };
    ring.node(nodeId).storage = diskWith(file, isEmpty ? undefined : ring.node(nodeId).storage("journal"));
    ring.start(nodeId);
  }

  it.each(KINDS)("is a problem $kind if that node is not in the nodelist", ({ service }) => {
    const ring = JournalRing.formed(service);
    startWithFilesOf(ring, 1, 7, { isEmpty: false });
    ring.form(1, 2, 3);
    expect([ring.status(1, "state"), ring.status(1, "problem")]).toEqual([
      "serving",
      expect.stringContaining("The unused files in the state directory are: service_journal_7.snapshot."),
    ]);
  });

  it("makes a service with requireQuorum wait instead of starting anew", async () => {
    const ring = new JournalRing();
    startWithFilesOf(ring, 1, 2);
    startWithFilesOf(ring, 2, 1);
    ring.form(1, 2, 3);
    expect(ring.status(3, "reason")).toContain(
      "the state directory of nodes 1, 2 has files service_journal_* of another cluster or node id",
    );
    force(ring, 3);
    expect(await ring.on(1).all()).toEqual([]);
    expect(ring.status(1, "problem")).toContain(
      "may be lost: the service's only files belong to another cluster or node id",
    );
  });

  it("makes it wait instead of returning to an older state", async () => {
    const ring = JournalRing.formed();
    await ring.stop(1, 2, 3);
    ring.start(1);
    startWithFilesOf(ring, 2, 3);
    startWithFilesOf(ring, 3, 2);
    await ring.formWithDisks(1, 2, 3);
    expect(ring.status(1, "reason")).toContain("of nodes 2, 3 has files");
  });

  it("is only logged on clones of a node, which take its state", async () => {
    const ring = await production(journal(), [1], [1, 2, 3]);
    for (const nodeId of [2, 3]) startWithFilesOf(ring, nodeId, 1);
    ring.form(1, 2, 3);
    expect([await ring.on(3).all(), ring.errors(3)]).toEqual([["production"], []]);
    expect(ring.node(3).log.join()).toContain(
      "The unused files in the state directory are: service_journal_1",
    );
  });

  it("is a problem without requireQuorum if the node begins anew", () => {
    const ring = new JournalRing(KINDS[1]!.service);
    startWithFilesOf(ring, 1, 2);
    expect(ring.status(1, "problem")).toContain(
      "The unused files in the state directory are: service_journal_2",
    );
  });

  it("is only logged if a listed node has saved nothing there, as when the two share a new directory", () => {
    const ring = new JournalRing(KINDS[1]!.service);
    startWithFilesOf(ring, 1, 2, { hasSnapshot: false });
    expect(ring.errors(1)).toEqual([]);
    expect(ring.node(1).log.join()).toContain(
      "The unused files in the state directory are: service_journal_2",
    );
  });

  it.each([
    {
      when: "two nodes have swapped their ids",
      pairs: [
        [1, 2],
        [2, 1],
      ],
      problem: expect.stringContaining("service_journal_2.journal"),
    },
    { when: "two nodes share a directory", pairs: [[1, 2]], problem: undefined },
  ])("without requireQuorum, a journal is a problem only if it is unused: $when", ({ pairs, problem }) => {
    const ring = new JournalRing(KINDS[1]!.service);
    for (const [nodeId = 0, owner = 0] of pairs) {
      const name = `service_journal_${owner}.journal`;
      ring.node(nodeId).storage = diskWith({ name, nodeId: owner, isForeign: false, isSnapshot: true });
      ring.start(nodeId);
      ring.form(nodeId);
    }
    ring.form(1, 2, 3);
    expect(ring.status(1, "problem")).toEqual(problem);
  });

  it("is none for a node that has its own record", () => {
    const ring = JournalRing.formed(KINDS[1]!.service);
    startWithFilesOf(ring, 1, 2, { isEmpty: false });
    expect(ring.errors(1)).toEqual([]);
  });

  it("does not keep the service from reporting a loss if those nodes have their records", async () => {
    const ring = await production(journal({ onLoss: "continue" }), [1, 2], [1, 2, 3]);
    for (const nodeId of [1, 2]) {
      ring.disk(nodeId).changeJournal(() => null);
      ring.start(nodeId);
    }
    startWithFilesOf(ring, 3, 1);
    ring.form(1, 2, 3);
    expect(ring.status(1, "problem")).toContain("may be lost");
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
  });

  it("does not keep the service from reporting a loss if the node has its own record too", () => {
    const ring = JournalRing.formed(journal({ onLoss: "continue" }));
    for (const nodeId of ring.nodeIds) {
      ring.disk(nodeId).changeJournal(() => null);
      startWithFilesOf(ring, nodeId, 7, { isEmpty: false });
    }
    ring.form(1, 2, 3);
    expect(ring.status(1, "problem")).toContain("may be lost");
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
