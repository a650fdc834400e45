import { defineService } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { simulateService } from "../src/index.ts";

describe("a service under faults", () => {
  it("applies each command once, also those of many packets", async () => {
    const service = defineService({
      name: "once",
      id: 20,
      initial: () => ({ counts: new Map<number, number>(), ballast: "x".repeat(20_000) }),
      commands: {
        count({ counts }, { id }: { id: number; padding: string }) {
          counts.set(id, (counts.get(id) ?? 0) + 1);
          return id;
        },
      },
      merge: (parts) => ({
        ...parts[0].state,
        counts: new Map(parts.flatMap(({ state }) => [...state.counts])),
      }),
    });
    let lastId = 0;
    await simulateService(service, {
      seeds: [1, 2, 3],
      operate: async (client, random) => {
        const id = ++lastId;
        expect(await client.count({ id, padding: "x".repeat(random.chance(0.2) ? 100_000 : 0) })).toBe(id);
      },
      check: ({ counts }) => expect(Math.max(0, ...counts.values())).toBeLessThanOrEqual(1),
    });
  });
});

describe("simulateService fails with the seed", () => {
  const counter = (faults: { add?: () => number; merge?: () => number; read?: number }) =>
    defineService({
      name: "counter",
      id: 20,
      initial: () => ({ value: 0 }),
      commands: { add: (state) => (state.value += faults.add?.() ?? 1) },
      queries: { read: (state) => (state.value += faults.read ?? 0) },
      merge: ([first]) => ({ value: faults.merge?.() ?? first.state.value }),
    });

  it.each([
    [
      "a command uses random numbers",
      { add: Math.random },
      /differ after the command add: one has .*seeds: \[7\]/s,
    ],
    ["merge uses random numbers", { merge: Math.random }, "differ after a change of the members"],
    ["a query changes the state", { read: 1 }, "queries must not change the state"],
    ["merge throws", { merge: () => JSON.parse("{") }, "merge threw"],
  ])("when %s", async (_, faults, text) => {
    const run = simulateService(counter(faults), {
      seeds: [7],
      operate: (client) => client.add().then(() => client.read()),
    });
    await expect(run).rejects.toThrow(text);
  });

  it("when the check fails, or an operation never ends", async () => {
    const short = { seeds: [7], durationMs: 2000 };
    const check = ({ value }: { value: number }) => expect(value).toBeLessThan(5);
    await expect(
      simulateService(counter({}), { ...short, operate: (client) => client.add(), check }),
    ).rejects.toThrow("less than 5");
    await expect(
      simulateService(counter({}), { ...short, operate: () => new Promise(() => undefined) }),
    ).rejects.toThrow("has not ended");
  });

  it("when no call succeeds", async () => {
    const run = simulateService(counter({ add: () => JSON.parse("{") }), {
      seeds: [7],
      durationMs: 2000,
      operate: (client) => client.add(),
    });
    await expect(run).rejects.toThrow("nothing was tested");
  });
});
