import { describe, expect, it } from "vitest";
import type { Mode } from "../src/internal/engine.ts";
import { SimulatedDisk } from "../src/storage/simulated-disk.ts";
import { type Node, type Program, SimulatedGroup } from "./simulated-group.ts";

const HOUR_MS = 3_600_000;
let group: SimulatedGroup;
const node = (nodeId: number): Node => group.nodes[nodeId - 1]!;
const on = (nodeId: number): Program => node(nodeId).programs[0]!;
const form = (...sides: number[][]) => group.form(sides.map((side) => side.map(node)));
const eventsOf = ({ events }: Program) => events.map(({ type }) => type);

/** Starts a program on each of `nodeIds`, and waits until the group has settled. */
async function begin(nodeCount: number, nodeIds: number[], mode: Mode = "memory"): Promise<void> {
  group = new SimulatedGroup(nodeCount, 1, mode);
  for (const nodeId of nodeIds) group.start(node(nodeId));
  await group.run(1000);
}

/** @returns whether the write is acknowledged within 2 seconds */
async function writes(program: Program): Promise<boolean> {
  const command = group.propose(program);
  await group.run(2000);
  return group.acknowledged.has(command);
}

function expectAllWrites(...programs: Program[]): void {
  expect(group.acknowledged.size).toBeGreaterThan(0);
  for (const { application } of programs)
    expect(application.items).toEqual(expect.arrayContaining([...group.acknowledged]));
}

describe("a member whose status comes late", () => {
  /** Runs for 400 ms while a node's programs do not. */
  async function stall(nodeId: number, meanwhile: () => void): Promise<void> {
    group.stopped.add(node(nodeId));
    meanwhile();
    await group.run(400);
    group.stopped.clear();
    await group.run(6000);
  }

  it("is waited for by a member that closes, so that the restart keeps the majority", {
    tags: "slow",
  }, async () => {
    await begin(3, [1, 2]);
    form([1, 2], [3]);
    expect(await writes(on(1))).toBe(true);
    await stall(2, () => group.close(on(1)));
    group.start(node(1));
    await group.run(10_000);
    expect(await writes(on(2))).toBe(true);
  });

  it("keeps its writes when it meets a state without any", async () => {
    await begin(3, [1, 2, 3]);
    group.isStrict = false;
    await writes(on(1));
    const holder = on(3);
    form([1, 2], [3]);
    await group.run(500);
    for (const nodeId of [1, 2]) group.kill(on(nodeId));
    await group.run(500);
    for (const nodeId of [1, 2]) group.start(node(nodeId));
    await group.run(1000);
    group.close(on(1));
    await group.run(1000);
    group.start(node(1));
    await group.run(1000);
    await stall(3, () => form([1, 2, 3]));
    expect(group.failed).not.toContain(holder);
    expectAllWrites(holder);
  });
});

describe("an acknowledged write is on a majority of the nodes", () => {
  it("takes no write from programs on one node, however many they are", async () => {
    await begin(3, [1, 1, 1]);
    expect(await writes(on(1))).toBe(false);
    expect(on(1).replica.readOnlyReason).toEqual({ code: "noProgram", nodes: [2, 3] });
  });

  it.each(["kill", "close"] as const)(
    "takes no write from the last of three programs after a %s",
    async (end) => {
      await begin(3, [1, 2, 3]);
      for (const nodeId of [2, 3]) {
        group[end](on(nodeId));
        await group.run(10_000);
      }
      expect(await writes(on(1))).toBe(false);
      expect(on(1).events.at(-1)).toEqual({
        type: "readOnly",
        reason: { code: "noMajority", nodes: [2, 3] },
      });
    },
  );

  it.each(["memory", "disk"] as const)(
    "begins with any majority only in memory, and survives clean restarts in %s",
    async (mode) => {
      group = new SimulatedGroup(3, 1, mode);
      form([1, 2], [3]);
      for (const nodeId of [1, 2]) group.start(node(nodeId));
      if (mode === "disk") {
        expect(await writes(on(1))).toBe(false);
        expect(on(1).replica.readOnlyReason).toEqual({ code: "notCreated", nodes: [3] });
        form([1, 2, 3]);
        expect(await writes(group.start(node(3)))).toBe(true);
        form([1, 2], [3]);
      }
      for (const nodeId of [1, 2, 1]) {
        expect(await writes(on(nodeId))).toBe(true);
        group.close(on(nodeId));
        await group.run(1000);
        group.start(node(nodeId));
        await group.run(1000);
      }
      expect(await writes(on(2))).toBe(true);
      expectAllWrites(on(1), on(2));
    },
  );

  it("needs no other node in a cluster of one", async () => {
    await begin(1, [1]);
    expect(await writes(on(1))).toBe(true);
  });

  it("follows the list of nodes while writes go on", async () => {
    group = new SimulatedGroup(5, 1);
    group.reload([1, 2, 3]);
    for (const each of group.nodes) group.start(each);
    expect(await writes(on(5))).toBe(true);
    group.reload([3, 4, 5], [node(1)]);
    await group.run(1000);
    expect(on(3).replica.voters).toEqual([1, 2, 3]);
    group.reload([3, 4, 5]);
    expect(await writes(on(1))).toBe(true);
    expect(on(3).replica.voters).toEqual([3, 4, 5]);
    form([1, 2, 3], [4, 5]);
    expect(await writes(on(1))).toBe(false);
    expect(await writes(on(4))).toBe(true);
  });

  it("gives a node's vote to its other program when the first one dies", async () => {
    await begin(3, [1, 1, 2, 3]);
    group.kill(on(1));
    await group.run(1000);
    form([1, 2], [3]);
    expect(await writes(on(1))).toBe(true);
  });

  it("lets a learner write, but neither create a state nor count as a copy", async () => {
    await begin(3, [1]);
    const learner = group.start(node(2), { mode: null });
    expect(await writes(learner)).toBe(false);
    group.start(node(3));
    expect(await writes(learner)).toBe(true);
    group.close(on(3));
    await group.run(1000);
    expect(await writes(learner)).toBe(false);
  });
});

describe("nothing is lost silently", () => {
  it.each([[[1]], [[1, 2]], [[1, 2, 3]]])(
    "keeps the state when new programs on %j join before those that have it",
    async (early) => {
      await begin(3, [1, 2, 3]);
      await writes(on(1));
      const owners = group.nodes.map((each) => {
        group.loseEngine(each);
        return { each, programs: each.programs.splice(0), joins: each.queue.splice(0) };
      });
      form([1, 2, 3]);
      for (const nodeId of early) group.start(node(nodeId));
      await group.run(10_000);
      for (const { each, programs, joins } of owners) {
        each.programs.push(...programs);
        each.queue.push(...joins);
        await group.run(1000);
      }
      await group.run(2000);
      expectAllWrites(...group.programs);
    },
  );

  it("keeps the state through a rolling restart that does not wait for the new programs", async () => {
    await begin(3, [1, 2, 3]);
    await writes(on(1));
    for (const each of group.nodes) {
      const [old] = each.programs;
      group.close(old!);
      await group.run(5000, () => !each.programs.includes(old!));
      group.start(each);
    }
    await group.run(3000);
    expectAllWrites(...group.programs);
  });

  it("notifies programs waiting for a state when its last copy is gone", async () => {
    await begin(3, [1, 2, 3]);
    group.isStrict = false;
    await writes(on(1));
    for (const nodeId of [2, 3]) group.kill(on(nodeId));
    for (const nodeId of [2, 3]) group.start(node(nodeId));
    await group.run(1000);
    group.kill(on(1));
    await group.run(5000);
    expect(group.failed.map(({ error }) => error!.code)).toContain("CS_ERR_NOT_EXIST");
    expect(group.programs.filter(({ replica }) => replica.epoch !== 0)).toEqual([]);
  });

  it.each([
    ["lost its memory", "memory", () => new SimulatedDisk()],
    ["lost its disk", "disk", () => new SimulatedDisk()],
    ["was restored from a backup", "disk", (backup: SimulatedDisk) => backup],
  ] as const)("does not let a member that %s vote with one that lags", async (_, mode, diskOf) => {
    await begin(3, [1, 2, 3], mode);
    const backup = node(2).disk.backUp();
    form([1, 2], [3]);
    expect(await writes(on(1))).toBe(true);
    group.kill(on(2));
    node(2).disk = diskOf(backup);
    form([1], [2, 3]);
    group.start(node(2));
    expect(await writes(on(2))).toBe(false);
    form([1, 2, 3]);
    expect(await writes(on(2))).toBe(true);
    expectAllWrites(...group.programs);
  });

  it("keeps a directory with writes that the others lack, after a rollback that nobody could notice", async () => {
    await begin(3, [1, 2, 3], "disk");
    group.isStrict = false;
    const image = node(2).disk.backUp(false);
    form([1, 2], [3]);
    await writes(on(1));
    const [lost] = group.acknowledged;
    group.kill(on(2));
    node(2).disk = image;
    form([1], [2, 3]);
    group.start(node(2));
    for (let i = 0; i < 2; i++) {
      expect(await writes(on(2))).toBe(true);
      form([2, 3]);
    }
    form([1, 2, 3]);
    await group.run(2000);
    expect(group.failed).toMatchObject([{ node: { nodeId: 1 }, error: { code: "CS_ERR_EXIST" } }]);
    expect(on(2).events).toContainEqual({ type: "conflict", nodeId: 1 });
    expect(group.start(node(1)).application.items).toEqual([lost]);
  });

  it.each(["running", "starting"])(
    "stops only the member whose directory comes from another cluster, if the others are %s",
    async (others) => {
      group = new SimulatedGroup(3, 1, "disk");
      group.reload([3]);
      for (let restarts = 0; restarts < 10; restarts++) {
        expect(await writes(group.start(node(3)))).toBe(true);
        group.kill(on(3));
      }
      const moved = node(3).disk;
      await begin(3, [1, 2, 3], "disk");
      group.kill(on(3));
      group.isStrict = false;
      await writes(on(1));
      node(3).disk = moved;
      // One of the others meets it first.
      form([1, 3], [2]);
      if (others === "starting") {
        group.kill(on(1));
        group.start(node(1));
      }
      group.start(node(3));
      await group.run(5000);
      form([1, 2, 3]);
      await group.run(2000);
      expect(group.failed).toMatchObject([{ node: { nodeId: 3 }, error: { code: "CS_ERR_EXIST" } }]);
      expect(await writes(on(2))).toBe(true);
      expectAllWrites(on(1), on(2));
      expect(group.start(node(3)).application.items).toHaveLength(10);
    },
  );

  it("does not hold up a cluster of one for the absent voters of a host that has moved in", async () => {
    await begin(3, [1, 2, 3], "disk");
    await writes(on(1));
    for (const program of group.programs) group.kill(program);
    const moved = node(2).disk;
    group = new SimulatedGroup(3, 2, "disk");
    group.isStrict = false;
    group.reload([1]);
    expect(await writes(group.start(node(1)))).toBe(true);
    group.reload([1, 2, 3]);
    form([1, 2], [3]);
    node(2).disk = moved;
    group.start(node(2));
    await group.run(5000);
    expect(group.failed).toMatchObject([{ node: { nodeId: 2 }, error: { code: "CS_ERR_EXIST" } }]);
    expect(await writes(on(1))).toBe(true);
  });

  it("keeps the writes on a restored backup, when members return that have recovered since it was made", async () => {
    await begin(3, [1, 2, 3], "disk");
    await writes(on(1));
    group.kill(on(1));
    const backup = node(1).disk.backUp();
    group.start(node(1));
    await group.run(2000);
    for (const nodeId of [2, 3]) {
      group.kill(on(nodeId));
      node(nodeId).disk = new SimulatedDisk();
      group.start(node(nodeId));
    }
    await group.run(10_000);
    on(1).replica.setRecovering(true);
    await group.run(5000);
    for (const program of group.programs) group.kill(program);

    group.isStrict = false;
    node(1).disk = backup;
    group.reload([1]);
    group.start(node(1)).replica.recovers = true;
    await group.run(6000);
    // Its terms overtake those of the others.
    for (let rings = 0; rings < 20; rings++) {
      form([1, 2, 3]);
      await group.run(300);
    }
    expect(await writes(on(1))).toBe(true);
    group.reload([1, 2, 3]);
    for (const nodeId of [2, 3]) group.start(node(nodeId));
    await group.run(5000);
    expect(group.failed).toEqual([]);
    expectAllWrites(...group.programs);
  });

  it("keeps the writes of a lone member that has recovered, when the former majority returns", async () => {
    await begin(3, [1, 2, 3], "disk");
    await writes(on(1));
    for (const nodeId of [2, 3]) group.kill(on(nodeId));
    group.reload([1]);
    on(1).replica.recovers = true;
    await group.run(5000);
    expect(await writes(on(1))).toBe(true);
    form([1], [2, 3]);
    group.isStrict = false;
    group.reload([1, 2, 3]);
    for (const nodeId of [2, 3]) group.start(node(nodeId));
    await group.run(2000);
    form([1, 2, 3]);
    expect(await writes(on(2))).toBe(true);
    expect(group.failed).toEqual([]);
    expectAllWrites(...group.programs);
  });

  it.each(["memory", "disk"] as const)(
    "reports a lost majority in %s, and continues only on request",
    async (mode) => {
      await begin(3, [1, 2, 3], mode);
      await writes(on(1));
      for (const nodeId of [2, 3]) {
        group.kill(on(nodeId));
        node(nodeId).disk = new SimulatedDisk();
        group.start(node(nodeId));
      }
      await group.run(10_000);
      expect(eventsOf(on(1))).toContain("majorityLost");
      expect(await writes(on(1))).toBe(false);
      on(1).replica.setRecovering(true);
      expect(await writes(on(2))).toBe(true);
      expect(eventsOf(on(3))).toContain("recovered");
      expectAllWrites(...group.programs);
    },
  );

  it("recovers with new members that may not create a state, and creates none with them", async () => {
    await begin(3, [1, 2, 3], "disk");
    await writes(on(1));
    const backup = node(1).disk.backUp();
    for (const program of group.programs) group.kill(program);
    for (const nodeId of [2, 3]) node(nodeId).disk = new SimulatedDisk();
    for (const nodeId of [2, 3]) group.start(node(nodeId)).replica.setNodes([1, 2, 3], false);
    expect(await writes(on(2))).toBe(false);
    expect(on(2).replica.readOnlyReason?.code).toBe("noVoters");
    node(1).disk = backup;
    group.start(node(1)).replica.recovers = true;
    await group.run(5000);
    expect(await writes(on(2))).toBe(true);
    expectAllWrites(...group.programs);
  });

  it("opens a backup on a single node when the other nodes are declared lost", async () => {
    await begin(3, [1, 2, 3], "disk");
    await writes(on(1));
    for (const program of group.programs) group.kill(program);
    node(1).disk = node(1).disk.backUp();
    form([1]);
    const program = group.start(node(1), { nodes: [1] });
    program.replica.recovers = true;
    await group.run(5000);
    expect(await writes(program)).toBe(true);
    expectAllWrites(program);
  });
});

describe("the shared time", () => {
  const errorsMs = () => group.programs.map(({ replica }) => Math.abs(replica.timeMs - 1e12 - group.nowMs));

  it.each([1, 2, 3].flatMap((nodeId) => [HOUR_MS, -HOUR_MS].map((skewMs) => [nodeId, skewMs])))(
    "ignores the clock of node %i, which is wrong by %i ms, also after a power cut",
    async (nodeId, skewMs) => {
      group = new SimulatedGroup(3, 1, "disk");
      node(nodeId).skewMs = skewMs;
      for (let run = 0; run < 2; run++) {
        for (const each of group.nodes) group.start(each);
        expect(await writes(on(nodeId))).toBe(true);
        expect(Math.max(...errorsMs())).toBeLessThan(1000);
        for (const each of group.nodes) group.cutPower(each);
        await group.run(5000);
        form([1, 2, 3]);
      }
    },
  );

  it("does not jump at a restart when the state was created by two nodes, one with a clock that is behind", async () => {
    group = new SimulatedGroup(3, 1, "disk");
    node(1).skewMs = -HOUR_MS;
    for (const nodeId of [1, 2]) group.start(node(nodeId));
    await writes(on(1));
    group.start(node(3));
    await writes(on(3));
    const offsetMs = on(1).replica.timeMs - group.nowMs;
    for (const each of group.nodes) group.cutPower(each);
    await group.run(5000);
    form([1, 2, 3]);
    for (const each of group.nodes) group.start(each);
    expect(await writes(on(1))).toBe(true);
    expect(Math.abs(on(1).replica.timeMs - group.nowMs - offsetMs)).toBeLessThan(1000);
  });

  it("does not jump at a restart when a clock that had been set back is corrected meanwhile", async () => {
    await begin(1, [1], "disk");
    node(1).skewMs = -HOUR_MS;
    await writes(on(1));
    group.kill(on(1));
    node(1).skewMs = 0;
    group.start(node(1));
    expect(await writes(on(1))).toBe(true);
    expect(Math.max(...errorsMs())).toBeLessThan(1000);
  });

  it("does not move when all wall clocks are set", async () => {
    await begin(3, [1, 2, 3]);
    for (const each of group.nodes) each.skewMs = HOUR_MS;
    form([1, 2, 3]);
    await writes(on(1));
    expect(Math.max(...errorsMs())).toBeLessThan(1000);
  });
});

describe("writable", () => {
  it("turns false within three seconds when the ring stalls or a majority hangs, without any write", async () => {
    await begin(3, [1, 2, 3]);
    group.stopped.add(node(2)).add(node(3));
    await group.run(3000);
    expect(on(1).replica.readOnlyReason).toEqual({ code: "noMajority", nodes: [2, 3] });
    node(1).ring = null;
    await group.run(3000);
    expect(on(1).replica.readOnlyReason).toEqual({ code: "stalled", nodes: [] });
  });

  it("stays true while a minority hangs and members come and go", async () => {
    await begin(3, [1, 2, 3]);
    group.stopped.add(node(3));
    const temporary = group.start(node(2));
    expect(await writes(temporary)).toBe(true);
    group.close(temporary);
    expect(await writes(on(1))).toBe(true);
    expect(eventsOf(on(1))).toEqual(["writable"]);
  });
});

describe("an idle group", () => {
  it("sends its heartbeats together, once a second", async () => {
    await begin(3, [1, 2, 3]);
    // Each member is paused in turn, which puts their heartbeats out of step.
    for (const nodeId of [1, 2, 3]) {
      group.stopped.add(node(nodeId));
      await group.run(1300);
      group.stopped.clear();
    }
    await group.run(2500);
    const { log } = node(1).ring!;
    const first = log.length;
    const sentMs: number[] = [];
    await group.run(5000, () => {
      if (log.length > first + sentMs.length) sentMs.push(group.nowMs);
    });
    expect(sentMs).toHaveLength(15);
    expect(sentMs.filter((ms, i) => ms - (sentMs[i - 1] ?? 0) > 50)).toHaveLength(5);
  });
});

describe("a read", () => {
  it("adds no entry, and does not wait for disks that hang", async () => {
    await begin(3, [1, 2, 3], "disk");
    await writes(on(1));
    for (const each of group.nodes) each.syncMs = HOUR_MS;
    const lastIndexes = () => group.programs.map(({ replica }) => replica.persistence!.copy.log.lastIndex);
    const before = lastIndexes();
    for (const program of group.programs) group.read(program);
    await group.run(300);
    expect(group.reads).toBe(3);
    expect(lastIndexes()).toEqual(before);
  });

  it("is not served by a member that has not noticed that the others have gone on", async () => {
    await begin(3, [1, 2, 3]);
    group.form([[node(2), node(3)]]);
    const command = group.propose(on(2));
    await group.run(1000, () => group.acknowledged.has(command));
    expect(group.acknowledged.size).toBe(1);
    expect(on(1).replica.readOnlyReason).toBeNull();
    group.read(on(1));
    await group.run(5000);
    expect(group.reads).toBe(0);
    form([1, 2, 3]);
    await group.run(1000);
    expect(group.reads).toBe(1);
  });

  it("sees the member's own commands that were proposed before it, however many they are", async () => {
    await begin(3, [1, 2, 3]);
    for (let i = 0; i < 40; i++) group.propose(on(1));
    on(1).reads.push({ round: on(1).replica.read(), least: 40 });
    await group.run(1000);
    expect(group.reads).toBe(1);
  });
});

describe("a disk", () => {
  it("has a write before it is acknowledged, so that a power cut at that moment does not lose it", async () => {
    await begin(3, [1, 2, 3], "disk");
    for (let round = 0; round < 8; round++) {
      const command = group.propose(on(1));
      await group.run(5000, () => group.acknowledged.has(command));
      for (const each of group.nodes) group.cutPower(each);
      form([2, 3]);
      for (const nodeId of [2, 3]) group.start(node(nodeId));
      await group.run(5000, () => on(2).replica.isReady);
      expect(on(2).application.items).toContain(command);
      form([1, 2, 3]);
      group.start(node(1));
      await group.run(5000, () => on(1).replica.isReady);
    }
  });

  it("keeps the promise of a vote for a term that never began", async () => {
    await begin(3, [1, 2, 3], "disk");
    const { term } = on(1).replica.lastTerm!;
    for (const nodeId of [2, 3]) node(nodeId).syncMs = HOUR_MS;
    form([1, 2, 3]);
    await group.run(1000);
    for (const each of group.nodes) {
      group.cutPower(each);
      each.syncMs = 0;
    }
    node(2).disk = new SimulatedDisk();
    form([1, 2, 3]);
    for (const each of group.nodes) group.start(each);
    await group.run(3000, () => on(1).replica.isOpen);
    expect(on(1).replica.lastTerm!.term).toBe(term + 2);
  });

  it("whose syncs take longer than an election may at first does not prevent a term", async () => {
    group = new SimulatedGroup(1, 1, "disk");
    node(1).syncMs = 3500;
    const program = group.start(node(1));
    await group.run(90_000, () => program.replica.isReady);
    expect(program.replica.isReady).toBe(true);
  });
});

it("tells all members, also in a new term, when too few disks have room", async () => {
  await begin(3, [1, 2, 3]);
  const lackingRoom = async (nodeId: number, isFull: boolean) => {
    on(nodeId).replica.isDiskFull = isFull;
    await group.run(300);
    return group.programs.filter(({ replica }) => replica.lacksRoom).length;
  };
  expect(await lackingRoom(1, true)).toBe(0);
  expect(await lackingRoom(2, true)).toBe(3);
  form([1, 2, 3]);
  expect(await lackingRoom(3, false)).toBe(3);
  expect(await lackingRoom(2, false)).toBe(0);
});

describe("while the voters change", () => {
  it("a majority of the new list is not enough without one of the old", async () => {
    group = new SimulatedGroup(5, 1, "disk");
    group.reload([1, 2, 3]);
    for (const each of group.nodes) group.start(each);
    await writes(on(5));
    group.reload([3, 4, 5]);
    await group.run(2000, () => on(4).replica.lastTerm!.voters.previous !== null);
    form([1, 2], [3, 4, 5]);
    expect(await writes(on(4))).toBe(false);
    expect(on(4).replica.readOnlyReason).toMatchObject({ nodes: [1, 2] });
  });
});

it("takes the smallest limit of the members, but not that of a learner", async () => {
  await begin(3, [1]);
  group.start(node(2), { limitBytes: 2000 });
  group.start(node(3), { limitBytes: 1000, mode: null });
  await group.run(1000);
  expect(on(1).replica.lastTerm!.limitBytes).toBe(2000);
});
