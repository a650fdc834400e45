import { expect, it } from "vitest";
import type { Mode } from "../src/internal/engine.ts";
import { type Node, SimulatedGroup } from "./simulated-group.ts";

/** `REPLICA_SEEDS=1000` searches further. */
const SEEDS = Number(process.env["REPLICA_SEEDS"] ?? 20);
const FIRST_SEED = Number(process.env["TEST_SEED"]);

/** Splits or merges the ring. Some engines die before they can report that they left out messages. */
function changeRing(group: SimulatedGroup): void {
  const count = 1 + group.below(3);
  const sideOf = group.nodes.map(() => group.below(count));
  const sides = [0, 1, 2]
    .map((side) => group.nodes.filter((_, i) => sideOf[i] === side))
    .filter(({ length }) => length > 0);
  group.install(sides);
  for (const node of group.nodes) if (group.below(4) === 0) group.loseEngine(node);
  group.report(sides);
}

/** Whether all nodes are in one ring and vote, so that any one of them may lose its copy. */
function isHealthy({ nodes, programs, listed }: SimulatedGroup): boolean {
  const isWhole = nodes.every(
    ({ ring, programs }) => ring !== null && ring === nodes[0]!.ring && programs.length > 0,
  );
  const isReady = ({ replica, isClosing }: (typeof programs)[number]) =>
    !isClosing &&
    replica.isReady &&
    replica.members.length === programs.length &&
    `${replica.voters}` === `${listed}`;
  return isWhole && listed.length > 2 && programs.every(isReady);
}

function disturb(group: SimulatedGroup, node: Node, chance: number): void {
  const [program] = node.programs;
  const { mode } = group;
  if (chance < 5) changeRing(group);
  else if (chance < 9) group.form([group.nodes]);
  else if (chance < 11 && node.ring !== null) group.loseEngine(node);
  else if (chance < 13) {
    const listed = group.nodes.filter(() => group.below(4) > 0).map(({ nodeId }) => nodeId);
    if (listed.length > 0) group.reload(listed);
  } else if (chance < 15 && mode === "disk")
    for (const each of group.below(3) === 0 ? group.nodes : [node]) group.cutPower(each);
  else if (chance < 18 && mode === "disk" && program !== undefined) node.disk.failNextSync();
  else if (chance < 30 && program === undefined) group.start(node);
  else if (chance < 60 && program !== undefined && isHealthy(group)) {
    if (chance < 36 && mode !== "disk" && node.programs.length < 2) group.start(node);
    else if (chance < 42) group.close(program);
    else if (chance < 48) {
      const backup = chance < 45 ? node.disk.backUp() : null;
      group.kill(program);
      if (backup !== null) node.disk = backup;
    }
  }
}

async function runWithFaults(seed: number, mode: Mode): Promise<SimulatedGroup> {
  const group = new SimulatedGroup(2 + (seed % 4), seed, mode);
  for (const node of group.nodes) group.start(node);
  await group.run(5000, () => group.programs.every(({ replica }) => replica.isReady));
  // Some groups have time to work between two faults, others hardly ever.
  const calm = group.pick([1, 4, 10]);
  await group.run(4000, () => {
    const node = group.pick(group.nodes);
    const program = group.pick(node.programs);
    if (group.below(12) === 0 && program?.isClosing === false) group.propose(program);
    if (group.below(40) === 0 && program !== undefined) group.read(program);
    disturb(group, node, group.below(1000 * calm));
  });
  group.form([group.nodes]);
  const isQuiet = () =>
    group.programs.every(({ replica, isClosing }) => !isClosing && replica.isReady && replica.isIdle);
  await group.run(60_000, () => {
    for (const node of group.nodes) if (node.programs.length === 0) group.start(node);
    return isQuiet();
  });
  await group.run(500);
  return group;
}

it.each(["memory", "disk"] as const)(
  "keeps every acknowledged write through partitions, restarts and changes of the voters, with %s",
  { timeout: 3000 * SEEDS },
  async (mode) => {
    let acknowledged = 0;
    let reads = 0;
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      const label = `seed ${seed}`;
      const group = await runWithFaults(seed, mode).catch((cause) =>
        Promise.reject(new Error(label, { cause })),
      );
      const list = group.programs[0]!.application.items;
      expect(
        group.failed.map(({ error }) => error),
        label,
      ).toEqual([]);
      for (const { replica, application, events } of group.programs) {
        expect(replica.readOnlyReason, label).toBeNull();
        expect(application.items, label).toEqual(list);
        expect(
          events.filter(({ type }) => ["recovered", "conflict"].includes(type)),
          label,
        ).toEqual([]);
      }
      const there = new Set(list);
      expect(
        [...group.acknowledged].filter((command) => !there.has(command)),
        label,
      ).toEqual([]);
      acknowledged += group.acknowledged.size;
      reads += group.reads;
    }
    expect(acknowledged).toBeGreaterThan(100 * SEEDS);
    expect(reads).toBeGreaterThan(20 * SEEDS);
  },
);

it("does not elect a log with a gap, even though its member cannot know of the gap", {
  timeout: 3000 * SEEDS,
}, async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const group = new SimulatedGroup(2 + (seed % 4), seed);
    const isReady = () => group.programs.every(({ replica }) => replica.isReady);
    for (const node of group.nodes) group.start(node);
    for (let split = 0; split < 10; split++) {
      await group.run(20_000, isReady);
      expect(isReady(), `seed ${seed}`).toBe(true);
      await group.run(
        group.below(60),
        () => group.below(6) === 0 && group.propose(group.pick(group.programs)),
      );
      const sides = group.nodes.map((node) => [node]);
      group.install(sides);
      for (const node of group.nodes) if (group.below(3) > 0) group.loseEngine(node);
      group.report(sides);
      group.form([group.nodes]);
    }
    await group.run(2000);
    for (const { application } of group.programs)
      expect(application.items, `seed ${seed}`).toEqual(expect.arrayContaining([...group.acknowledged]));
  }
});
