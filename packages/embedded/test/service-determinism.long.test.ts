import { randomUUID } from "node:crypto";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { openTestCluster } from "../src/testing.ts";
import { service } from "./lottery-service.mjs";

const MODULE = new URL("./lottery-service.mjs", import.meta.url);

const builtIns = () => [Date, Date.now, Math.random, setTimeout, performance.now, structuredClone];

// An application has imported its service before a node can wrap anything, so kept references stay the originals there.
it.each([
  {
    kind: "in its own process",
    given: MODULE,
    draws: ["draw", "draw", "drawWithKept"],
    waits: ["wait", "waitWithKept"],
  },
  { kind: "given as an object", given: service, draws: ["draw", "draw"], waits: ["wait"] },
] as const)(
  "a service $kind gets the same time and random values on all nodes, and no real timer",
  async ({ given, draws, waits }) => {
    const originals = builtIns();
    await using cluster = await openTestCluster(2, { services: [given] });
    const clients = cluster.nodes.map((node) => node.service(service));
    for (const name of draws) await clients[0]![name]();
    for (const name of waits)
      await expect(clients[0]![name]()).rejects.toThrow("setTimeout() cannot be called here");

    const computed = await clients[0]!.draws();
    expect(computed).toHaveLength(draws.length);
    expect(await clients[1]!.draws()).toEqual(computed);
    for (const { now, times } of computed) expect(times).toEqual([now, new Date(now)]);
    const values = computed.flatMap((draw) => draw.values);
    expect(new Set(values).size).toBe(values.length);
    await waitFor(async () =>
      expect((await cluster.nodes[1]!.health()).services).toMatchObject([{ errors: waits.length }]),
    );

    // The application keeps its own functions, even after a command has thrown.
    expect(builtIns()).toEqual(originals);
    // Only the original checks its options.
    expect(() => randomUUID("invalid" as never)).toThrow('"options" argument');
  },
);
