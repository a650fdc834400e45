import { readFileSync } from "node:fs";
import { createCmapEngine } from "@corosync/cmap";
import type { ServiceEngine } from "@corosync/engine";
import { TestRing } from "@corosync/engine/testing";
import { createPloadEngine } from "@corosync/pload";
import { createMonEngine } from "@corosync/resources";
import { assert, expect, it } from "vitest";
import { connect } from "../src/index.ts";
import { startDaemon } from "./start-daemon.ts";

const README = readFileSync(new URL("../README.md", import.meta.url), "utf8");

function daemonWith(service: ServiceEngine) {
  const ring = new TestRing();
  const daemon = startDaemon(ring, 1, { services: [createCmapEngine(), service] });
  ring.form(1);
  return daemon;
}

it("starts no load if the signal has aborted", async () => {
  const { node, open } = daemonWith(createPloadEngine({ endHard: () => undefined }));
  await using cluster = await connect({ open });
  const aborted = cluster.pload.start({ count: 4, signal: AbortSignal.abort(new Error("enough")) });
  await expect(aborted).rejects.toThrow("enough");
  expect(node.log.splice(0)).not.toContain("warning Starting pload!");
});

it("starts a load", async () => {
  const { node, open } = daemonWith(createPloadEngine({ endHard: () => undefined }));
  await using cluster = await connect({ open });
  await cluster.pload.start({ count: 3, bytes: 100 });
  expect(node.log.splice(0)).toContain("info Node 1 is starting a load test with 3 messages of 100 bytes");
});

it("tracks the node's resources as in the README", async () => {
  let free = 50;
  const machine = { memory: () => ({ total: 100, free }), load15: () => 0, monotonicNs: () => 0n };
  const { node, open } = daemonWith(createMonEngine(machine));
  await using cluster = await connect({ open });
  const example = /## Watch memory and load.*?```ts[^\n]*\n(.*?)```/s.exec(README)?.[1];
  assert(example, "the README has no such example");
  const AsyncFunction = (async () => undefined).constructor as FunctionConstructor;
  const said = new Promise<unknown[]>((resolve) => {
    const print = { log: (...args: unknown[]) => resolve(args) };
    const runExample = AsyncFunction("cluster", "console", example);
    void runExample(cluster, print).then(() => {
      free = 5;
      node.pass(3000);
    });
  });
  expect(await said).toEqual(["resources.system.memory_used.state", "failed"]);
});
