import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { startExecutive } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import { waitFor } from "@corosync/lab-process";
import { replicatedMap } from "@corosync/replica";
import { defineService } from "@corosync/service";
import { lockDirectory } from "@corosync/support/system";
import { createRing } from "@corosync/totem";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { openCluster } from "../src/index.ts";
import { memoryRing, temporaryDirectory } from "./memory-ring.ts";

const PROBLEM = "runtime.defined_services.counter.problem";
const service = defineService({
  name: "counter",
  id: 20,
  requireQuorum: true,
  // service-loss.test.ts has the default, which waits for an administrator.
  onLoss: "continue",
  initial: () => ({ last: 0 }),
  commands: { next: (state) => ++state.last },
});

let folder: string;
let stateDirectory: string;
beforeEach(() => {
  folder = temporaryDirectory();
  stateDirectory = join(folder, "state");
  mkdirSync(stateDirectory);
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  return () => warn.mockRestore();
});

/** Each starts a node, takes a number, and stops the node. */
const RUNS = {
  async openCluster() {
    await using cluster = await openCluster({ services: [service], stateDirectory });
    const number = await cluster.service(service).next();
    return { number, problem: (await cluster.health()).services[0]?.problem };
  },
  async startExecutive(options: { readonly map?: Icmap } = {}) {
    const ring = await createRing({
      nodeId: 1,
      ...memoryRing(1).options,
      ringIdDirectory: stateDirectory,
      forExecutive: true,
    });
    const socketDirectory = join(folder, "sockets");
    await using executive = await startExecutive({
      ring,
      services: [service.createEngine(new Map())],
      socketDirectory,
      ...options,
    });
    await using cluster = await connect({ socketDirectory, services: [service.ipcName] });
    const number = await cluster.service(service).next();
    return { number, problem: executive.map.string(PROBLEM) ?? null };
  },
};

describe.each(Object.entries(RUNS))("a service of %s", (_, run) => {
  it("keeps its state over clean stops", { tags: "slow" }, async () => {
    for (const number of [1, 2, 3]) expect(await run()).toEqual({ number, problem: null });
  });

  it("keeps a damaged journal beside the next one", async () => {
    await run();
    writeFileSync(join(stateDirectory, "service_counter_1.journal"), "damaged");
    await run();
    expect(await run()).toEqual({
      number: 2,
      problem: expect.stringMatching(/^The newest state may be lost/),
    });
    const kept = readdirSync(stateDirectory).filter((name) => name.includes(".journal.unused-"));
    expect(kept.map((name) => readFileSync(join(stateDirectory, name), "utf8"))).toEqual(["damaged"]);
  });

  it.each(["replaces the files", "is written over them"])(
    "reports a loss after a backup %s, and keeps that report",
    { tags: "slow" },
    async (how) => {
      await run();
      cpSync(stateDirectory, join(folder, "backup"), { recursive: true });
      await run();
      for (const name of ["service_counter_1", "service_counter_1.journal"]) {
        if (how === "replaces the files")
          renameSync(join(folder, "backup", name), join(stateDirectory, name));
        else writeFileSync(join(stateDirectory, name), readFileSync(join(folder, "backup", name)));
      }
      const first = await run();
      expect(first).toEqual({ number: 2, problem: expect.stringContaining("is a copy, such as a backup") });
      expect(await run()).toEqual({ number: 3, problem: first.problem });
    },
  );
});

it("startExecutive names the files after the cluster of its map", async () => {
  const map = new Icmap();
  map.setString("totem.cluster_name", "gold");
  map.setNumber("nodelist.node.0.nodeid", "u32", 1);
  await RUNS.startExecutive({ map });
  expect(readdirSync(stateDirectory)).toContain("service_counter_1@gold.journal");
});

describe("a cluster of one", () => {
  it("keeps its maps in its directory", { tags: "slow" }, async () => {
    for (const expected of [undefined, 1]) {
      await using cluster = await openCluster({ stateDirectory });
      await using map = await replicatedMap<number>(cluster, "seats");
      expect(await map.get("free")).toBe(expected);
      await map.set("free", 1);
    }
  });

  it("refuses a directory that is unset, missing or in use", async () => {
    await expect(openCluster({ stateDirectory: undefined } as never)).rejects.toThrow(
      "stateDirectory: is missing",
    );
    await expect(openCluster({ stateDirectory: join(folder, "other") })).rejects.toThrow("does not exist");
    await using _first = await openCluster({ stateDirectory });
    await expect(openCluster({ stateDirectory })).rejects.toThrow("is in use by another instance");
  });

  it("closes if another instance takes the path of its removed directory", async () => {
    await using cluster = await openCluster({ stateDirectory });
    const other = join(folder, "other");
    mkdirSync(other);
    onTestFinished((await lockDirectory(other))!.unlock);
    rmSync(stateDirectory, { recursive: true });
    renameSync(other, stateDirectory);
    await waitFor(() => !cluster.connected);
    expect(process.emitWarning).toHaveBeenCalledWith(
      expect.stringContaining("another instance now uses that path"),
      "ClusterWarning",
    );
    await expect(openCluster({ stateDirectory })).rejects.toThrow("is in use by another instance");
  });
});
