// @module-tag slow
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Cluster } from "@corosync/client";
import { afterEach, beforeEach, expect, it } from "vitest";
import { type MapOptions, replicatedMap } from "../src/index.ts";
import { InProcessDaemons } from "./in-process-daemons.ts";

let daemons: InProcessDaemons;
let cluster: Cluster;
let folder: string;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "storage-"));
  daemons = new InProcessDaemons(1);
  ({ cluster } = await daemons.start(1));
});
afterEach(async () => {
  await daemons.stop();
  rmSync(folder, { recursive: true });
});

const UNSET = { storage: undefined } as unknown as MapOptions;

it("refuses a map on a daemon's host unless the program chooses a directory or false", async () => {
  await expect(replicatedMap(cluster, "m")).rejects.toThrow(/storage: is missing. Name a directory .* false/);
  await expect(replicatedMap(cluster, "m", UNSET)).rejects.toThrow("an environment variable is not set");
  await expect(replicatedMap(cluster, "m", { storage: "" })).rejects.toThrow(
    "the path of a directory, or false",
  );
});

it("lets later maps omit storage while the store is open", async () => {
  const maps = await Promise.all([
    replicatedMap(cluster, "a", { storage: false }),
    replicatedMap(cluster, "b"),
  ]);
  await expect(replicatedMap(cluster, "c", UNSET)).rejects.toThrow("storage: is undefined");
  for (const map of maps) await map.close();
  await expect(replicatedMap(cluster, "b")).rejects.toThrow("storage: is missing");
});

it("does not put a map into a temporary store if the cluster has a state directory", async () => {
  const embedded: Cluster = { ...cluster, stateDirectory: folder };
  await replicatedMap(embedded, "cache", { storage: false });
  await expect(replicatedMap(embedded, "orders")).rejects.toThrow("would not be kept in the stateDirectory");
});
