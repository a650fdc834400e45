// @module-tag slow
import { waitFor } from "@corosync/lab-process";
import { afterEach, expect, it, vi } from "vitest";
import { replicatedMap } from "../src/index.ts";
import { InProcessDaemons } from "./in-process-daemons.ts";

// These nodes have no quorum provider and so are always quorate: only the state can keep them from being ready.
let nodes: InProcessDaemons;
afterEach(() => nodes.stop());

const TEMPORARY = { storage: false } as const;
const READY = { live: true, ready: true, reasons: [], services: [] };
const patiently = { timeoutMs: 20_000 };
const notReady = (reason: RegExp) => ({
  live: true,
  ready: false,
  reasons: [expect.stringMatching(reason)],
  services: [],
});

it("is ready only while a replicated state is writable, or once it is closed", async () => {
  nodes = new InProcessDaemons(2);
  const [{ cluster }, two] = await Promise.all([nodes.start(1), nodes.start(2)]);
  const opening = replicatedMap(cluster, "orders", TEMPORARY);
  expect(await cluster.health(patiently)).toEqual(notReady(/^the store "default" is read-only/));
  const [map, other] = await Promise.all([opening, replicatedMap(two.cluster, "orders", TEMPORARY)]);
  expect(await cluster.health(patiently)).toEqual(READY);
  await other.close();
  await waitFor(() => expect(map.replicated.writable).toBe(false));
  expect(await cluster.health(patiently)).toEqual(notReady(/"default" is read-only: .*node 2/));
  await map.close();
  expect(await cluster.health(patiently)).toEqual(READY);
});

it("is not ready as soon as the majority is silent, before the state has turned read-only", async () => {
  nodes = new InProcessDaemons(2);
  const [{ cluster }, two] = await Promise.all([nodes.start(1), nodes.start(2)]);
  const joining = vi.spyOn(two.cluster.cpg, "join");
  const [map] = await Promise.all([
    replicatedMap(cluster, "orders", TEMPORARY),
    replicatedMap(two.cluster, "orders", TEMPORARY),
  ]);
  const silence = vi.spyOn(await joining.mock.results[0]!.value, "multicast").mockResolvedValue(undefined);
  expect(map.replicated.writable).toBe(true);
  expect((await cluster.health({ timeoutMs: 150 })).ready).toBe(false);
  silence.mockRestore();
  await map.close({ waitMs: 1 });
});

it("forgets a state that could not be opened", async () => {
  nodes = new InProcessDaemons(2);
  const { cluster } = await nodes.start(1);
  await expect(replicatedMap(cluster, "orders", { ...TEMPORARY, waitMs: 20 })).rejects.toThrow();
  expect(await cluster.health(patiently)).toEqual(READY);
});

it("is not ready after a member has failed, until the state is opened again", async () => {
  nodes = new InProcessDaemons(1);
  const { cluster } = await nodes.start(1);
  const joining = vi.spyOn(cluster.cpg, "join");
  const map = await replicatedMap(cluster, "orders", TEMPORARY);
  await (await joining.mock.results[0]!.value).close();
  await map.replicated.ended;
  expect(await cluster.health(patiently)).toEqual(
    notReady(/"default" has stopped: .*connection .* was lost/),
  );
  await replicatedMap(cluster, "orders", TEMPORARY);
  expect(await cluster.health(patiently)).toEqual(READY);
});

it("warns before the store is full, refuses writes with a code when it is, and takes them again after a delete", async () => {
  nodes = new InProcessDaemons(1);
  const { cluster } = await nodes.start(1);
  const map = await replicatedMap(cluster, "orders", { ...TEMPORARY, maxStoreBytes: 2 ** 20 });
  const value = "x".repeat(100_000);
  for (let i = 0; i < 9; i++) await map.set(`${i}`, value);
  const warnings = ['the store "default" is using 0.9 MiB of its limit of 1.0 MiB'];
  await waitFor(async () => expect(await cluster.health(patiently)).toEqual({ ...READY, warnings }));
  await map.set("9", value);
  await expect(map.set("10", value)).rejects.toThrow(/CS_ERR_NO_SPACE.* limit of 1.0 MiB. Delete entries/);
  expect(await map.clear()).toBe(10);
  const cache = await replicatedMap(cluster, "cache", { evict: true });
  for (let i = 0; i < 30; i++) await cache.set(`${i}`, value);
  await map.set("9", value);
  expect([...cache.keys()]).toEqual(["21", "22", "23", "24", "25", "26", "27", "28", "29"]);
  await waitFor(async () => expect(await cluster.health(patiently)).toEqual(READY));
});
