import assert from "node:assert/strict";
import { defineService } from "@corosync/service";
import { it } from "vitest";
import { runService, SERVICE_PROFILE } from "../src/simulate-service.ts";
import { FaultyWorkload, ServiceFaults } from "./service-faults.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Math.ceil(Number(process.env["SERVICE_SEEDS"] ?? 15) / 5);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 10_000;

/** A set without `requireQuorum`, whose merge keeps every element. */
function growingSet(version: number) {
  return defineService({
    name: "set",
    id: 20,
    version,
    initial: () => ({ ids: new Set<number>(), ticks: 0 }),
    upgrades: version === 1 ? {} : { 2: (state) => ({ ...state, ticks: 0 }) },
    commands: {
      add({ ids }, id: number, { timers }) {
        ids.add(id);
        if (id % 10 === 0) timers.set(`${id}`, 200, "tick");
      },
    },
    timerCommands: { tick: (state) => void state.ticks++ },
    merge: (parts) => ({ ...parts[0].state, ids: new Set(parts.flatMap(({ state }) => [...state.ids])) }),
  });
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED + offset).map((seed) => ({
  seed,
  nodeCount: 2 + (seed % 3),
  isUpgraded: seed % 2 === 0,
  // A state on which few commands have run is more easily mistaken for an ancestor of another state.
  callChance: seed % 5 < 2 ? 0.1 : 1,
}));

it.each(runs)(
  "no acknowledged command is missing after the merges of $nodeCount nodes, seed $seed",
  async ({ seed, nodeCount, isUpgraded, callChance }) => {
    const acknowledged: number[] = [];
    let lastId = 0;
    const faults = new ServiceFaults({ seed, durationMs: DURATION_MS });
    const workload = new FaultyWorkload(
      growingSet(2),
      {
        async operate(client, random) {
          if (!random.chance(callChance)) return;
          const id = ++lastId;
          await client.add(id);
          acknowledged.push(id);
          faults.answered();
        },
        checkAtEnd({ ids }) {
          const missing = acknowledged.filter((id) => !ids.has(id));
          assert.ok(missing.length === 0, `the acknowledged commands ${missing} are missing`);
        },
        ...(isUpgraded && { upgradeFrom: growingSet(1) }),
      },
      faults,
    );
    await runService(workload, {
      nodeCount,
      profile: { ...SERVICE_PROFILE, crashes: 0.3 },
    });
  },
);
