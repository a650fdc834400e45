import assert from "node:assert/strict";
import { defineService, type ServiceDefinition } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { type Fault, simulateService } from "../src/index.ts";

const SEED_COUNT = Number(process.env["SERVICE_SEEDS"] ?? 2);
const FIRST_SEED = Number(process.env["TEST_SEED"]);

interface View {
  /** Null until `membersChanged` has run. */
  told: Set<number> | null;
}

const idsOf = (told: Set<number>) => [...told].sort((a, b) => a - b);

const membersChanged: NonNullable<ServiceDefinition<View>["membersChanged"]> = (view, { joined, left }) => {
  view.told ??= new Set();
  for (const nodeId of left) view.told.delete(nodeId);
  for (const nodeId of joined) view.told.add(nodeId);
};

function viewService(requireQuorum: boolean, hasFunction = true) {
  return defineService({
    name: "view",
    id: 20,
    requireQuorum,
    initial: (): View => ({ told: null }),
    commands: { touch: () => undefined },
    ...(hasFunction && { membersChanged }),
    // The last part has the oldest view.
    ...(!requireQuorum && { merge: (parts) => parts.at(-1)!.state }),
  });
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED + offset).map((seed) => ({
  seed,
  requireQuorum: seed % 2 === 0,
  isUpgraded: seed % 4 >= 2,
}));

it.each(runs)(
  "a state is told of its members: requireQuorum $requireQuorum, upgrade $isUpgraded, seed $seed",
  ({ seed, requireQuorum, isUpgraded }) =>
    simulateService(viewService(requireQuorum), {
      seeds: [seed],
      durationMs: 8000,
      ...(isUpgraded && { upgradeFrom: viewService(requireQuorum, false) }),
      // Some states should have no commands.
      operate: async (client, random) => random.chance(0.1) && client.touch(),
      check({ told }, members) {
        if (told !== null || !isUpgraded) assert.deepEqual(told && idsOf(told), members);
      },
      checkAtEnd: ({ told }) => assert.equal(told?.size, 5),
    }),
);

describe("scripted faults", () => {
  const options = { seeds: [1], nodeCount: 3, durationMs: 8000, operate: async () => undefined };
  const kill: Fault = { kind: "kill", node: 3, atMs: 2000, forMs: 2000 };

  it.each([1, 2, 3])("are the only ones, and check gets the members, seed %d", async (seed) => {
    const seen: string[] = [];
    await simulateService(viewService(true), {
      ...options,
      seeds: [seed],
      faults: [kill, { kind: "partition", sides: [[1]], atMs: 6000, forMs: 2000 }],
      check(_view, members) {
        if (seen.at(-1) !== members.join()) seen.push(members.join());
      },
    });
    expect(seen).toEqual(["1,2,3", "1,2", "1,2,3", "2,3", "1,2,3"]);
  });

  it.each<[unknown, string]>([
    [kill, "faults must be a list of faults"],
    [[kill, { ...kill, node: 4 }], "faults[1]: node must be a node from 1 to 3"],
    [[{ ...kill, forMs: 6001 }], "faults[0]: the fault ends at 8001 ms, but durationMs is 8000"],
    [[{ kind: "link", link: 1, nodes: [1], loss: 1, atMs: 0, forMs: 1 }], "faults[0]: link must be 0"],
    [[kill, { ...kill, atMs: 3000 }], "faults[1]: the fault's node is already down"],
    [[{ ...kill, atMs: 0 }], "faults[0]: the fault begins before the service has started on all nodes"],
    [
      [kill, { kind: "partition", sides: [[1]], atMs: 1, forMs: 1000 }],
      "faults[1]: the fault begins before the service",
    ],
  ])("are refused if they would not happen as written (%#)", async (faults, text) => {
    const run = simulateService(viewService(true), { ...options, faults: faults as Fault[] });
    await expect(run).rejects.toThrow(text);
  });
});
