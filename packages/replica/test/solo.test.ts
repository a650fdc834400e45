import { expect, it } from "vitest";
import { ShakenGroup } from "./shaken-group.ts";

const RETURN_MS = 3000;
/** At this pace a second has about 4200 steps, so that several writes fit between two ticks. */
const PACE = 40;
const SECOND = 4200;
const SEEDS = Array.from({ length: 12 }, (_, i) => i + 1);

type Program = ShakenGroup["programs"][number];

function run(group: ShakenGroup, seconds: number, writer?: Program, until = () => false): void {
  for (let i = 0; i < seconds * SECOND && !until(); i++) {
    group.step();
    if (writer && writer.replica.unsettled.length < 6 && group.below(40) === 0) group.propose(writer);
  }
}

/** Starts a group, and lets its last member write until it invites the others. */
function invited(nodeCount: number, seed: number, merges = false) {
  const group = new ShakenGroup(nodeCount, seed, RETURN_MS, merges);
  for (const node of group.nodes) group.startProgram(node);
  run(group, 1);
  group.pace = PACE;
  const others = group.programs;
  const soloist = others.pop()!;
  run(group, 5, soloist, () => group.lines.invitations > 0);
  expect(group.lines.invitations, `seed ${seed}`).toBe(1);
  group.readOnly = 0;
  return { group, soloist, others, other: others[0]! };
}

/** Goes on from there until the commands travel on the lines. */
function inSolo(nodeCount: number, seed: number, merges = false) {
  const scene = invited(nodeCount, seed, merges);
  const { group, soloist } = scene;
  run(group, 5, soloist, () => group.lines.commands >= 20);
  expect(group.lines.commands, `seed ${seed}`).toBeGreaterThanOrEqual(20);
  return scene;
}

function expectAllWell(group: ShakenGroup, seed: number): void {
  const { state } = group.programs[0]!.replica;
  for (const { replica } of group.programs)
    expect([replica.writable, replica.unsettled, replica.state.join()], `seed ${seed}`).toEqual([
      true,
      [],
      state.join(),
    ]);
  const applied = new Set(state);
  expect(
    [...group.acknowledged].filter((command) => !applied.has(command)),
    `seed ${seed}`,
  ).toEqual([]);
  expect(group.diverged, `seed ${seed}`).toBe(0);
}

it("has every member apply a soloist's last command without waiting for a tick", () => {
  for (const seed of SEEDS) {
    const { group } = inSolo(2 + (seed % 4), seed);
    group.pace = Number.POSITIVE_INFINITY;
    run(group, 0.5);
    expectAllWell(group, seed);
  }
});

it("lets another member write without waiting for a tick, and nobody becomes read-only", () => {
  for (const seed of SEEDS) {
    const { group, soloist, other } = inSolo(2 + (seed % 4), seed);
    group.pace = Number.POSITIVE_INFINITY;
    group.propose(other);
    run(group, 0.5, soloist);
    expect(other.replica.unsettled, `seed ${seed}`).toEqual([]);
    run(group, 0.5);
    expectAllWell(group, seed);
    expect([group.readOnly, group.unknown], `seed ${seed}`).toEqual([0, 0]);
  }
});

it("holds nobody up when another member writes just as a solo begins", () => {
  for (let steps = 0; steps < 150; steps += 2) {
    const { group, soloist, other } = invited(3, steps);
    group.pace = Number.POSITIVE_INFINITY;
    run(group, steps / SECOND, soloist);
    group.propose(other);
    run(group, 0.1, soloist);
    run(group, 0.3);
    expectAllWell(group, steps);
  }
});

it("lets the others write at once while the soloist hangs", () => {
  for (const seed of SEEDS) {
    const { group, soloist, other } = inSolo(3 + (seed % 3), seed);
    group.pace = Number.POSITIVE_INFINITY;
    group.stopped.add(soloist);
    group.propose(other);
    run(group, 0.5);
    expect(other.replica.unsettled, `seed ${seed}`).toEqual([]);
    group.stopped.clear();
    run(group, 0.5);
    expectAllWell(group, seed);
  }
});

it("lets the others write when the soloist hangs during the round, with entries that only it has", () => {
  for (let steps = 0; steps < 100; steps += 2) {
    const { group, soloist, other } = inSolo(3, steps);
    group.lineLife = 1;
    run(group, 0.05, soloist);
    group.propose(other);
    run(group, steps / SECOND);
    group.stopped.add(soloist);
    run(group, 5);
    expect(other.replica.unsettled, `after ${steps} steps`).toEqual([]);
  }
});

it("makes nobody read-only when the soloist or another member computes for seconds", () => {
  for (const seed of SEEDS) {
    const { group, soloist, other } = inSolo(2 + (seed % 3), seed);
    const busy = seed % 2 === 0 ? soloist : other;
    group.stopped.add(busy);
    run(group, 2);
    group.stopped.clear();
    // A program runs its timers before it reads the messages that came meanwhile.
    busy.replica.tick();
    run(group, 0.5);
    expectAllWell(group, seed);
    expect(group.readOnly, `seed ${seed}`).toBe(0);
  }
});

it("does not wait for the vote of a member that has ended", () => {
  const { group, soloist, other } = inSolo(2, 1);
  group.stopped.add(soloist);
  run(group, 1);
  group.stopped.add(other).delete(soloist);
  run(group, 0.1);
  group.endProgram(other.node);
  run(group, 0.6);
  // The obstacle is known only once the round has been given up.
  expect(soloist.replica.obstacle).not.toBeNull();
});

it("does not queue commands for long for a member that hangs", () => {
  const { group, soloist, other } = inSolo(3, 1);
  group.stopped.add(other);
  run(group, 1, soloist);
  const [queued, written] = [other.arrivals.length, group.acknowledged.size];
  run(group, 3, soloist);
  expect(other.arrivals).toHaveLength(queued);
  expect(group.acknowledged.size).toBeGreaterThan(written + 100);
});

it("returns to the group when the lines fall silent, and tries them less and less often", () => {
  const { group, soloist } = inSolo(3, 1);
  group.lineLife = 1;
  run(group, 30, soloist);
  run(group, 1);
  expectAllWell(group, 1);
  expect(group.acknowledged.size).toBeGreaterThan(1000);
  expect(group.lines.invitations).toBeLessThanOrEqual(6);
});

it("lets members leave and join during a solo", () => {
  for (const seed of SEEDS) {
    const { group, soloist, other } = inSolo(3, seed);
    group.pace = Number.POSITIVE_INFINITY;
    other.replica.leave();
    run(group, 0.5, soloist);
    expect(soloist.replica.voters, `seed ${seed}`).not.toContain(other.replica.id);
    group.endProgram(other.node);
    group.pace = PACE;
    run(group, 1, soloist);
    group.startProgram(other.node);
    run(group, 1, soloist);
    expect(soloist.replica.voters, `seed ${seed}`).toHaveLength(3);
  }
});

it("still finds a replica that differs while one member writes all the time", () => {
  const { group, soloist, others } = inSolo(3, 1);
  others[1]!.replica.state[0] = -1;
  run(group, 13, soloist);
  expect(group.diverged).toBe(1);
});

it.each([false, true])("keeps replicas equal and loses nothing, however solos end (merge: %s)", (merges) => {
  for (const seed of SEEDS) {
    const { group } = inSolo(2 + (seed % 4), seed, merges);
    group.lineLife = 500;
    for (let scene = 0; scene < 8; scene++) {
      const writer = group.pick(group.programs);
      // In every other scene, the faults come while the solo is being set up.
      const { invitations } = group.lines;
      run(
        group,
        group.below(1500) / 1000,
        writer,
        () => scene % 2 === 1 && group.lines.invitations > invitations,
      );
      run(group, group.below(200) / SECOND, writer);
      for (let faults = 1 + group.below(3); faults > 0; faults--) {
        strike(group);
        run(group, group.below(group.pick([50, 1000])) / SECOND, writer);
      }
      group.stopped.clear();
      if (group.below(4) > 0 || group.nodes.some(({ ring }) => ring === null)) group.form([group.nodes]);
    }
    group.form([group.nodes]);
    run(group, 5);
    expectAllWell(group, seed);
  }
});

function strike(group: ShakenGroup): void {
  const program = group.pick(group.programs);
  const fault = group.below(5);
  if (fault === 0) group.propose(program);
  else if (fault === 1) group.stopped.add(program);
  else if (fault === 2 && program.node.ring !== null) group.loseEngine(program.node);
  else {
    const left = group.nodes.filter(() => group.below(2) === 0);
    const sides = [left, group.nodes.filter((node) => !left.includes(node))].filter(
      ({ length }) => length > 0,
    );
    // One side may notice the partition long before the other, whose solo goes on meanwhile.
    const aware = sides.slice(0, 1 + group.below(2));
    group.install(aware);
    for (const node of aware.flat()) if (group.below(4) === 0) group.loseEngine(node);
    group.tell(aware);
  }
}
