import { cpSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { replicatedMap } from "@corosync/replica";
import { expect, it, onTestFinished, vi } from "vitest";
import { openCluster } from "../src/index.ts";
import { ANNOUNCEMENT, PEER_STATUS, readJson } from "../src/peer-messages.ts";
import { service as ledger } from "./ledger-service.mjs";
import { temporaryDirectory } from "./memory-ring.ts";

/** Copies a recorded directory. `expectUnchanged` compares each of its files with the recording, byte for byte. */
function copyOf(name: string) {
  const recorded = join(import.meta.dirname, "directories", name);
  const path = temporaryDirectory();
  cpSync(recorded, path, { recursive: true });
  const expectUnchanged = () => {
    for (const file of readdirSync(recorded))
      expect(readFileSync(join(path, file), "hex")).toBe(readFileSync(join(recorded, file), "hex"));
  };
  return { path, expectUnchanged };
}

/** The store accepts a copied directory only with `recover`. */
async function openOrders(storage: string) {
  const warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warnings.mockRestore());
  const cluster = await openCluster();
  onTestFinished(() => cluster.close());
  return await replicatedMap(cluster, "orders", { storage, recover: true });
}

it("opens the recorded store of format 2", { tags: "slow" }, async () => {
  const orders = await openOrders(copyOf("format-2").path);
  expect([...orders.entries()]).toEqual([
    ["1", { paid: true, at: new Date(5), bytes: Buffer.of(1, 2), tags: new Set([3n]) }],
    ["count", 2],
    ["text", "line"],
  ]);
  expect(await orders.increment("count")).toBe(3);
});

it.each([
  ["format-1", /the database has format 1, .*"corosync-map NAME dump > FILE".*"corosync-map NAME restore/],
  ["format-255", /the database has format 255, which is from a newer release/],
])("refuses the recorded store %s, and leaves it unchanged", { tags: "slow" }, async (name, message) => {
  const { path, expectUnchanged } = copyOf(name);
  await expect(openOrders(path)).rejects.toThrow(message);
  expectUnchanged();
  // SQLite may create this file even for a reader.
  expect(statSync(join(path, "store.db-wal"), { throwIfNoEntry: false })?.size ?? 0).toBe(0);
});

it("refuses the recorded files of a service in format 1, and leaves them unchanged", async () => {
  const { path, expectUnchanged } = copyOf("service-format-1");
  const opening = openCluster({ stateDirectory: path, services: [ledger] });
  await expect(opening).rejects.toThrow(/service_ledger_1 .* has format 1, .*move this file/);
  expectUnchanged();
});

it("reads the recorded messages of the peers in format 1", () => {
  const announcement = '{"from":"a:5405","address":"192.0.2.1","isInCluster":true,"peers":[["b:5405",null]]}';
  const status =
    '{"ring":8,"name":"a:5405","option":["a:5405"],"term":{"epoch":1,"term":2,"voters":{"current":[[3,"3.x"]],"previous":null}}}';
  expect(readJson(ANNOUNCEMENT, Buffer.from(announcement))).toEqual(JSON.parse(announcement));
  expect(readJson(PEER_STATUS, Buffer.from(status))).toEqual(JSON.parse(status));
});
