import type { ServicePackage } from "@corosync/engine";
import { waitFor } from "@corosync/lab-process";
import { defineService } from "@corosync/service";
import { expect, it } from "vitest";
import { memoryRing } from "./memory-ring.ts";

function sequence(version: number) {
  return defineService({
    name: "sequence",
    id: 20,
    version,
    requireQuorum: true,
    initial: () => ({ last: 0 }),
    upgrades: version === 1 ? {} : { 2: ({ last }) => ({ last: last + 1000 }) },
    commands: { next: (state) => ++state.last },
  });
}

const [first, second] = [sequence(1), sequence(2)];

/** Starts three instances, and resolves when all are ready. */
async function deploy(services: ServicePackage[]) {
  const { open } = memoryRing(3);
  const openAll = () => Promise.all([1, 2, 3].map((nodeId) => open(nodeId, { services })));
  const nodes = await openAll();
  const closeAll = () => Promise.all(nodes.map((node) => node.close()));
  /** Waits until all instances are ready, and returns the status of the service on each. */
  const ready = async () => {
    const statuses = [];
    for (const node of nodes) {
      await waitFor(async () => expect((await node.health()).reasons).toEqual([]));
      statuses.push((await node.health({ timeoutMs: 60_000 })).services[0]);
    }
    return statuses;
  };
  await ready();
  return {
    next: (index: number) => nodes[index]!.service(first).next(),
    ready,
    /** One step of a rollout. */
    async replace(index: number, services: ServicePackage[]) {
      await nodes[index]!.close();
      nodes[index] = await open(index + 1, { services });
      await ready();
    },
    async restartAll() {
      await closeAll();
      nodes.splice(0, nodes.length, ...(await openAll()));
    },
  };
}

it("a rollout that waits for readiness adds a service", async () => {
  const cluster = await deploy([]);
  for (const index of [2, 1, 0]) await cluster.replace(index, [first]);
  expect(await cluster.next(0)).toBe(1);
});

it("a rollout that waits for readiness upgrades a service, which answers after each step", async () => {
  const cluster = await deploy([first]);
  const numbers = [await cluster.next(0)];
  for (const index of [2, 1, 0]) {
    await cluster.replace(index, [second]);
    numbers.push(await cluster.next(index));
  }
  expect(numbers).toEqual([1, 2, 3, 1004]);
  const upgraded = { version: 2, problem: null };
  expect(await cluster.ready()).toMatchObject([upgraded, upgraded, upgraded]);
});

it("a rollout that waits for readiness removes a service, which answers while a majority has it", async () => {
  const cluster = await deploy([first]);
  await cluster.replace(2, []);
  expect(await cluster.next(0)).toBe(1);
  await cluster.replace(1, []);
  await waitFor(async () => expect((await cluster.ready())[0]?.state).toBe("inactive"));
  await cluster.replace(0, []);
  expect(await cluster.ready()).toEqual([undefined, undefined, undefined]);
});

it("a service keeps its state over a stop of all instances", async () => {
  const cluster = await deploy([first]);
  await cluster.next(0);
  await cluster.restartAll();
  expect(await cluster.next(1)).toBe(2);
});
