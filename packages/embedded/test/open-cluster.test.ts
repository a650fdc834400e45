import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "@corosync/client";
import { createMemoryNetwork, type OpenTransport, type TotemSettings } from "@corosync/totem";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { openCluster } from "../src/index.ts";

const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }));
let ringIdDirectory: string;
let network: ReturnType<typeof createMemoryNetwork>;
const clusters: Cluster[] = [];

beforeEach(() => {
  ringIdDirectory = mkdtempSync(join(tmpdir(), "embedded-"));
  network = createMemoryNetwork();
});
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.close();
  rmSync(ringIdDirectory, { recursive: true });
});

async function open(nodeId: number, settings: TotemSettings = {}): Promise<Cluster> {
  const { transport } = network;
  const cluster = await openCluster({ nodeId, members, transport, ringIdDirectory, settings });
  clusters.push(cluster);
  return cluster;
}

it("makes programs nodes of one cluster, with groups and quorum", async () => {
  const [one, two] = await Promise.all([open(1), open(2)]);
  const group = await one!.cpg.join("greetings");
  await (await two!.cpg.join("greetings")).multicast(new TextEncoder().encode("hello"));
  for await (const event of group)
    if (event.type === "message") {
      expect(`${event.nodeId} ${new TextDecoder().decode(event.data)}`).toBe("2 hello");
      break;
    }
  expect(await one!.quorum.isQuorate()).toBe(true);
  expect(one!.connected).toBe(true);
  const quorum = await one!.quorum.track();
  const lost = new Promise<void>((resolve) => {
    quorum.on("quorum", ({ quorate }) => {
      if (!quorate) resolve();
    });
  });
  await two!.close();
  await lost;
});

it("goes on without a silent node after the default failure timeout", async () => {
  const log: string[] = [];
  let silence = (): void => undefined;
  const transport: OpenTransport = async (input) => {
    const opened = await network.transport(input);
    silence = () => opened.block([2]);
    return opened;
  };
  const one = await openCluster({
    nodeId: 1,
    members,
    transport,
    ringIdDirectory,
    log: (...line) => log.push(line[2]),
  });
  clusters.push(one);
  await open(2);
  await vi.waitFor(async () => expect(await one.quorum.isQuorate()).toBe(true));
  // The nodes tell each other their timeouts within a poll of the detector.
  await pause(100);
  silence();
  await vi.waitFor(async () => expect(await one.quorum.isQuorate()).toBe(false), { timeout: 4000 });
  expect(log).toContainEqual(expect.stringContaining("node 2 did not answer (failure_timeout expired)"));
});

it("warns a program that lets its node answer nobody", async () => {
  await open(1, { tokenTimeoutMs: 500 });
  const warning = new Promise<Error>((resolve) => {
    process.once("warning", resolve);
  });
  // Let the event loop run, so that the watch starts.
  await new Promise((resolve) => setTimeout(resolve, 150));
  const endMs = performance.now() + 1200;
  while (performance.now() < endMs);
  expect((await warning).message).toMatch(/^This program let nothing else run for 1\.\d s\..* after 0\.5 s/);
});

it("has a README whose example has at most 20 lines", () => {
  const readme = readFileSync(new URL("../README.md", import.meta.url), "utf8");
  const [, example] = /```ts example\n(.*?)```/s.exec(readme)!;
  expect(example!.trim().split("\n").length).toBeLessThanOrEqual(20);
});
