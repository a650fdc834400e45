import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { replicatedMap } from "@corosync/replica";
import { expect, it, onTestFinished, vi } from "vitest";
import { openCluster } from "../src/index.ts";
import { ANNOUNCEMENT, PEER_STATUS, readJson } from "../src/peer-messages.ts";

/** Opens a map in a copy of a recorded directory. The store accepts a copied directory only with `recover`. */
async function openCopy(name: string) {
  const storage = mkdtempSync(join(tmpdir(), "format-"));
  const warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  const cluster = await openCluster();
  onTestFinished(async () => {
    await cluster.close();
    warnings.mockRestore();
    rmSync(storage, { recursive: true });
  });
  cpSync(join(import.meta.dirname, "directories", name), storage, { recursive: true });
  return await replicatedMap(cluster, "orders", { storage, recover: true });
}

it("opens the recorded directory of format 1", async () => {
  const orders = await openCopy("format-1");
  expect([...orders.entries()]).toEqual([
    ["1", { paid: true, at: new Date(5), bytes: Buffer.of(1, 2), tags: new Set([3n]) }],
    ["count", 2],
    ["text", "line"],
  ]);
  expect(await orders.increment("count")).toBe(3);
});

it("refuses a directory of a later format, and does not call it damaged", async () => {
  await expect(openCopy("format-255")).rejects.toThrow(
    "the database has format 255, which is from a newer release",
  );
});

it("reads the recorded messages of the peers in format 1", () => {
  const announcement = '{"from":"a:5405","address":"192.0.2.1","isInCluster":true,"peers":[["b:5405",null]]}';
  const status =
    '{"ring":8,"name":"a:5405","option":["a:5405"],"term":{"epoch":1,"term":2,"voters":{"current":[[3,"3.x"]],"previous":null}}}';
  expect(readJson(ANNOUNCEMENT, Buffer.from(announcement))).toEqual(JSON.parse(announcement));
  expect(readJson(PEER_STATUS, Buffer.from(status))).toEqual(JSON.parse(status));
});
