import { describe, expect, it } from "vitest";
import { Volume } from "../src/peers/pod.ts";
import { podNames, StatefulSet } from "../src/peers/stateful-set.ts";

const SEED = Number(process.env["TEST_SEED"]);
const RUNS = Number(process.env["PEERS_SEEDS"] ?? 2);
const CACHE_MS = 30_000;

async function started(count: number, seed = SEED, dnsCacheMs = CACHE_MS): Promise<StatefulSet> {
  const set = new StatefulSet(seed, dnsCacheMs);
  set.template.peers = podNames(count);
  await set.scale(count);
  await set.checkSettled();
  return set;
}

/** The documented way. The option may be updated before or afterwards. */
async function resize(set: StatefulSet, count: number): Promise<void> {
  if (count > set.pods.length) await set.scale(count);
  await set.setVoters(count);
  await set.scale(count);
}

describe("peers under a StatefulSet", () => {
  it.for(Array.from({ length: RUNS }, (_, run) => SEED + run))(
    "go on writing through random planned changes, with seed %i",
    async (seed) => {
      const set = await started(3, seed, seed % 2 === 0 ? CACHE_MS : 0);
      for (let step = 0; step < 4; step++) {
        const count = set.random.pick([1, 3, 5].filter((other) => other !== set.pods.length));
        if (set.random.chance(0.5)) set.template.peers = podNames(count);
        await resize(set, count);
        if (set.random.chance(0.7)) await set.rollOut();
        await set.checkSettled();
      }
    },
  );

  it.for(Array.from({ length: RUNS }, (_, run) => SEED + run))(
    "found no second cluster when volumes are lost and the other pods start slowly, with seed %i",
    async (seed) => {
      const set = await started(3, seed, seed % 2 === 0 ? CACHE_MS : 0);
      await set.restartAll([set.random.below(3)], 6000);
      // The option still lists three, so two of those are a majority of it, and a minority of the voters.
      await resize(set, 5);
      const kept = set.random.below(3);
      await set.restartAll(
        [0, 1, 2].filter((at) => at !== kept),
        10_000,
      );
      await set.checkSettled();
    },
  );

  it("wait for the operator when most volumes are lost and the last pod starts slowly", async () => {
    const set = await started(3, SEED, 0);
    await set.restartAll([0, 1], 30_000);
    expect(set.pods.map(({ process }) => process.replica.readOnlyReason?.code)).toEqual(
      Array(3).fill("copiesGone"),
    );
  });

  it("are replaced twice within the time for which DNS caches their addresses", async () => {
    const set = await started(3);
    await set.rollOut();
    await set.rollOut();
    await set.checkSettled();
  });

  it("run without a vote, and say so once, while they are not listed", async () => {
    const set = await started(3, SEED, 0);
    await set.scale(5);
    const note = expect.stringMatching(/not among the voters .* runs without a vote\. .*corosync-peers set/);
    await set.pass(1000);
    expect(set.pods.map(({ warnings }) => warnings)).toEqual([[], [], [], [note], [note]]);
    expect(set.pods[4]!.process.replica.voters).toHaveLength(3);
  });

  it("keep their voters when only the option changes, so that the check of stalls fails", async () => {
    const set = await started(5, SEED, 0);
    set.template.peers = podNames(3);
    await set.rollOut();
    await set.checkSettled();
    await set.scale(3);
    const restarts = async () => {
      for (let round = 0; round < 20; round++) await set.rollOut();
    };
    await expect(restarts()).rejects.toThrow("has stalled for more than 1600 ms");
  });

  it("found no second cluster while they hear an instance whose disk keeps it out of their ring", async () => {
    const set = await started(1, SEED, 0);
    set.stallLimitMs = 12_000;
    set.volumes[0]!.stalledUntilMs = set.scheduler.nowMs + 10_000;
    set.template.peers = podNames(3);
    await set.scale(3);
    await set.setVoters(3);
    await set.checkSettled();
  });

  it("found no second cluster when the first loses its volume, and still has a list of one", async () => {
    const set = await started(1);
    await resize(set, 3);
    await set.replace(0, new Volume());
    await set.checkSettled();
  });

  it("found no second cluster with the old list, while DNS hides the old instance", async () => {
    const set = await started(1);
    await set.rollOut();
    await resize(set, 3);
    await set.checkSettled();
  });
});
