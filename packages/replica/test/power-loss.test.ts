import { expect, it } from "vitest";
import { ShakenGroup } from "./shaken-group.ts";

const STEPS = 6000;
/** Long enough to drain the queues after many state transfers. */
const QUIET_STEPS = 15_000;
/** How long a program that lost its engine may take to return. */
const RETURN_MS = 3000;

/** Brings back all nodes and programs, and runs the group without faults. */
async function settle(group: ShakenGroup): Promise<void> {
  group.form([group.nodes]);
  for (const node of group.nodes) if (node.program === null) group.startProgram(node);
  for (let i = 0; i < QUIET_STEPS; i++) {
    group.step();
    await group.write();
  }
}

/** Programs and whole nodes lose power, singly or all at once, while the group splits and merges. */
async function shake(seed: number): Promise<ShakenGroup> {
  const group = new ShakenGroup(1 + (seed % 5), seed, seed % 3 === 0 ? 0 : RETURN_MS, false, true);
  const calm = group.pick([1, 4, 10]);
  for (let i = 0; i < STEPS; i++) {
    group.step();
    await group.write();
    const chance = group.below(1000 * calm);
    const node = group.pick(group.nodes);
    if (group.below(10) === 0 && node.program !== null) group.propose(node.program);
    if (chance < 6) {
      const left = group.nodes.filter(() => group.below(2) === 0);
      const sides = [left, group.nodes.filter((other) => !left.includes(other))];
      const parts = group.below(2) === 0 ? [group.nodes] : sides.filter(({ length }) => length > 0);
      group.install(parts);
      for (let writes = group.below(20); writes > 0; writes--) await group.write();
      if (group.below(4) === 0) group.cutPower(node);
      group.tell(parts);
    } else if (chance < 8) group.cutPower(node);
    else if (chance < 9) group.loseEngine(node);
    else if (chance < 10) for (const each of group.nodes) group.cutPower(each);
    else if (chance < 12) group.endProgram(node);
    if (node.program === null && group.below(100) === 0) group.startProgram(node);
  }
  return group;
}

it("loses nothing that it acknowledged, whoever loses power, and whatever was not written yet", async () => {
  let total = 0;
  for (let seed = 1; seed <= 50; seed++) {
    const group = await shake(seed);
    total += group.acknowledged.size;
    await settle(group);
    const lists = group.programs.map(({ replica }) => replica.state);
    const words = `seed ${seed}`;
    for (const list of lists) expect(list, words).toEqual(lists[0]);
    for (const command of group.acknowledged) expect(lists[0], words).toContain(command);
    for (const { replica } of group.programs) expect(replica.writable, words).toBe(true);
    expect(group.diverged, words).toBe(0);
  }
  expect(total).toBeGreaterThan(2000);
});

it("takes a member whose disk is lost for a new one, and the old one counts no more", async () => {
  const group = new ShakenGroup(3, 1, 0, false, true);
  const work = async () => {
    for (let i = 0; i < STEPS; i++) {
      group.step();
      await group.write();
      const { program } = group.pick(group.nodes);
      if (i < STEPS / 2 && i % 50 === 0 && program !== null) group.propose(program);
    }
  };
  for (const node of group.nodes) group.startProgram(node);
  await work();
  const [lost, ...others] = group.nodes;
  const { id } = lost!.program!.replica;
  for (const node of group.nodes) group.cutPower(node);
  lost!.disk.erase();
  group.form([group.nodes]);
  group.startProgram(lost!);
  await work();
  // The member that lost its disk must wait for the others, which have the state.
  expect(lost!.program!.replica.writable).toBe(false);
  for (const node of others) group.startProgram(node);
  await work();
  for (const { replica } of group.programs) {
    expect(replica.state).toEqual(lost!.program!.replica.state);
    expect(replica.voters).toHaveLength(3);
    expect(replica.voters).not.toContain(id);
    expect(replica.writable).toBe(true);
  }
  for (const command of group.acknowledged) expect(lost!.program!.replica.state).toContain(command);
});

it("waits for a majority of the disks, unless the others are called dead", async () => {
  const group = new ShakenGroup(3, 1, 0, false, true);
  const pass = async () => {
    for (let i = 0; i < STEPS; i++) {
      group.step();
      await group.write();
    }
  };
  for (const node of group.nodes) group.startProgram(node);
  await pass();
  group.propose(group.programs[0]!);
  await pass();
  for (const node of group.nodes) group.cutPower(node);
  group.form([group.nodes]);
  group.startProgram(group.nodes[2]!);
  await pass();
  const { replica } = group.nodes[2]!.program!;
  expect(replica.state).toEqual([1]);
  expect(replica.writable).toBe(false);
  expect(replica.obstacle).toMatch(
    /^there is no majority of those that keep the state: [12]\.d\.\S+, [12]\.d\.\S+ are away$/,
  );
  replica.setNodes([1, 2, 3], [1, 2]);
  await pass();
  expect(replica.writable).toBe(true);
  expect(replica.state).toEqual([1]);
});
