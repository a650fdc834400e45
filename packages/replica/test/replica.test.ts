import { expect, it } from "vitest";
import { ShakenGroup } from "./shaken-group.ts";

const RETURN_MS = 3000;
/** Long enough for members that lost their engines to be removed from the voters. */
const QUIET_STEPS = 6000;

function settle(group: ShakenGroup): void {
  group.form([group.nodes]);
  for (let i = 0; i < QUIET_STEPS; i++) group.step();
}

/** Whether a majority of every living member's list of voters would survive the death of this program. */
function isSpare(group: ShakenGroup, pid: number): boolean {
  const living = group.programs.filter((program) => program.pid !== pid);
  const ids = living.map(({ replica }) => replica.id);
  return group.programs.every(({ replica: { voters } }) => {
    const left = voters.filter((id) => ids.includes(id)).length;
    return voters.length === 0 || left * 2 > voters.length;
  });
}

/** @param merges lets every side write; no program dies then, since an isolated one has the only copy of its writes */
function shake(seed: number, merges = false): { readonly group: ShakenGroup; readonly acknowledged: number } {
  const group = new ShakenGroup(2 + (seed % 4), seed, seed % 3 === 0 && !merges ? 0 : RETURN_MS, merges);
  group.startProgram(group.nodes[0]!);
  // Some groups have time to work between two faults, others hardly ever.
  const calm = group.pick([1, 4, 10]);
  for (let i = 0; i < 6000; i++) {
    group.step();
    const chance = group.below(1000 * calm);
    const node = group.pick(group.nodes);
    if (group.below(10) === 0 && node.program !== null) group.propose(node.program);
    if (chance < 6) {
      const left = group.nodes.filter(() => group.below(2) === 0);
      const sides = [left, group.nodes.filter((other) => !left.includes(other))];
      const parts = group.below(2) === 0 ? [group.nodes] : sides.filter(({ length }) => length > 0);
      group.install(parts);
      // These engines die after the old ring's last messages, before they can tell that some were left out.
      for (const each of group.nodes) if (group.returnMs > 0 && group.below(4) === 0) group.loseEngine(each);
      group.tell(parts);
    } else if (chance < 8 && node.ring !== null) {
      if (group.returnMs > 0 || node.program === null || isSpare(group, node.program.pid))
        group.loseEngine(node);
    } else if (chance < 14 && node.program === null) group.startProgram(node);
    else if (chance < 17 && !merges && node.program !== null && isSpare(group, node.program.pid))
      group.endProgram(node);
  }
  const acknowledged = group.acknowledged.size;
  settle(group);
  return { group, acknowledged };
}

it("keeps replicas equal and loses nothing that it acknowledged, whatever the group does", () => {
  let total = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const { group, acknowledged } = shake(seed);
    const lists = group.programs.map(({ replica }) => replica.state);
    const words = `seed ${seed}`;
    for (const list of lists) expect(list, words).toEqual(lists[0]);
    for (const command of group.acknowledged) expect(lists[0], words).toContain(command);
    for (const { replica } of group.programs) expect(replica.writable, words).toBe(true);
    expect(group.diverged, words).toBe(0);
    total += acknowledged;
  }
  expect(total).toBeGreaterThan(3000);
});

it("lets every side write where states can be merged, and has all of it when they meet", () => {
  // With 465, two histories compare their states at the same place.
  for (const seed of [...Array.from({ length: 30 }, (_, i) => i + 1), 465]) {
    const { group } = shake(seed, true);
    const [first, ...others] = group.programs.map(({ replica }) => replica.state);
    const words = `seed ${seed}`;
    for (const list of others) expect(list, words).toEqual(first);
    for (const command of group.acknowledged) expect(first, words).toContain(command);
    expect(new Set(first).size, words).toBe(first!.length);
    expect(group.diverged, words).toBe(0);
  }
});

/** A busy group splits, and some engines die before they can report the messages that they left out. */
function dieAtHole(seed: number): ShakenGroup {
  const group = new ShakenGroup(3 + (seed % 3), seed, RETURN_MS);
  const run = (steps: number, proposes: boolean) => {
    for (let i = 0; i < steps; i++) {
      group.step();
      if (proposes && group.below(8) === 0) group.propose(group.pick(group.programs));
    }
  };
  for (const node of group.nodes) group.startProgram(node);
  for (let split = 0; split < 4; split++) {
    run(2500, false);
    run(group.below(100), true);
    const sides = group.nodes.map((node) => [node]);
    group.install(sides);
    for (const node of group.nodes) if (group.below(2) === 0) group.loseEngine(node);
    group.tell(sides);
    group.form([group.nodes]);
  }
  settle(group);
  return group;
}

it("does not go on with a log that has a hole, though its member cannot know of the hole", () => {
  for (let seed = 1; seed <= 60; seed++) {
    const group = dieAtHole(seed);
    const lists = group.programs.map(({ replica }) => replica.state);
    for (const list of lists) expect(list, `seed ${seed}`).toEqual(lists[0]);
    expect(lists[0], `seed ${seed}`).toEqual(expect.arrayContaining([...group.acknowledged]));
    expect(group.acknowledged.size, `seed ${seed}`).toBeGreaterThan(0);
    expect(group.diverged, `seed ${seed}`).toBe(0);
  }
});

it("has a replica that differs take the state of the others", () => {
  const group = new ShakenGroup(3, 1, 0);
  for (const node of group.nodes) group.startProgram(node);
  for (let i = 0; i < 1000; i++) {
    group.step();
    if (i % 50 === 0) group.propose(group.pick(group.programs));
  }
  const [, wrong] = group.programs;
  wrong!.replica.state[0] = -1;
  for (let i = 0; i < 6000; i++) group.step();
  expect(group.diverged).toBe(1);
  const [first, ...others] = group.programs.map(({ replica }) => replica.state);
  expect(first).not.toContain(-1);
  for (const list of others) expect(list).toEqual(first);
  expect(wrong!.replica.writable).toBe(true);
});

it("merges a side though one of its members dies as the sides meet", () => {
  for (let steps = 0; steps < 600; steps += 25) {
    const group = new ShakenGroup(4, 1, 0, true);
    const run = (count: number) => {
      for (let i = 0; i < count; i++) group.step();
    };
    for (const node of group.nodes) group.startProgram(node);
    run(2000);
    group.form([group.nodes.slice(0, 2), group.nodes.slice(2)]);
    run(1000);
    for (const program of group.programs) group.propose(program);
    run(1000);
    group.form([group.nodes]);
    run(steps);
    for (const [i, { replica }] of group.programs.entries())
      if (replica.writable) expect(replica.state, `${steps}`).toContain(i + 1);
    for (const index of [0, 2]) group.endProgram(group.nodes[index]!);
    run(3000);
    for (const { replica } of group.programs)
      expect(replica.state.toSorted(), `${steps}`).toEqual([1, 2, 3, 4]);
  }
});

it("counts a member no more that leaves, though its engine goes on", () => {
  const group = new ShakenGroup(2, 1, RETURN_MS);
  for (const node of group.nodes) group.startProgram(node);
  const work = () => {
    for (let i = 0; i < 3000; i++) group.step();
  };
  work();
  const [stays, leaves] = group.programs.map(({ replica }) => replica);
  expect(stays!.voters).toHaveLength(2);
  leaves!.leave();
  work();
  expect(stays!.voters).toEqual([stays!.id]);
});

it("begins another history when a majority ends with commands that only it had", () => {
  const group = new ShakenGroup(3, 1, 0);
  const [survivor, ...others] = group.nodes;
  const work = () => {
    for (let i = 0; i < 2000; i++) {
      group.step();
      if (i < 1000 && i % 50 === 0) group.propose(group.pick(group.programs));
    }
  };
  for (const node of group.nodes) group.startProgram(node);
  work();
  group.form([[survivor!], others]);
  work();
  const { replica } = survivor!.program!;
  const { history } = replica;
  const lost = others[0]!.program!.replica;
  expect(lost.history).toBe(history);
  expect(lost.state.length).toBeGreaterThan(replica.state.length);

  for (const node of others) group.endProgram(node);
  group.form([group.nodes]);
  for (const node of others) group.startProgram(node);
  work();
  expect(replica.writable).toBe(true);
  expect(replica.history).not.toBe(history);
  for (const program of group.programs) expect(program.replica.state).toEqual(replica.state);
});
