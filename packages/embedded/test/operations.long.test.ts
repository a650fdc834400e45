import { execFile } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { replicatedMap } from "@corosync/replica";
import { expect, it, onTestFinished, vi } from "vitest";
import { type EmbeddedCluster, openCluster } from "../src/index.ts";

const ROOT = join(import.meta.dirname, "../../..");
const PAGE = readFileSync(join(ROOT, "docs/operations.md"), "utf8");

it("does what each command on the page about operations says", { timeout: 120_000 }, async () => {
  vi.spyOn(process, "emitWarning").mockReturnValue();
  const cwd = mkdtempSync(join(tmpdir(), "operations-"));
  const prefix = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  const peers = [1, 2].map((at) => `${prefix}.${at}:${randomInt(10_000, 30_000)}`);
  const clusters: EmbeddedCluster[] = [];
  const stop = () => Promise.all(clusters.splice(0).map((cluster) => cluster.close()));
  onTestFinished(async () => {
    await stop();
    vi.restoreAllMocks();
    rmSync(cwd, { recursive: true });
  });
  const emptyDirectories = () => {
    for (const at of peers.keys()) rmSync(join(cwd, `state${at}`), { recursive: true, force: true });
    for (const at of peers.keys()) mkdirSync(join(cwd, `state${at}`));
  };
  const start = async () => {
    for (const [at, self] of peers.entries()) {
      const directories = { stateDirectory: join(cwd, `state${at}`), socketDirectory: join(cwd, `run${at}`) };
      clusters.push(await openCluster({ self, peers, insecure: true, ...directories }));
    }
  };
  const blocks = new Map(
    [...PAGE.matchAll(/```sh (\w+)\n(.*?)```/gs)].map(([, name, text]) => [name, text!]),
  );
  const run = async (name: string) => {
    const script = blocks
      .get(name)!
      .replaceAll("/run/web", join(cwd, "run0"))
      .replaceAll("/var/lib/web", "state0")
      .replaceAll("npx corosync-peers", `${process.execPath} ${ROOT}/packages/embedded/bin/corosync-peers.js`)
      .replaceAll("npx corosync-map", `${process.execPath} ${ROOT}/packages/replica/bin/corosync-map.js`);
    blocks.delete(name);
    return (await promisify(execFile)("/bin/sh", ["-ec", script], { cwd })).stdout;
  };

  emptyDirectories();
  await start();
  const orders = await replicatedMap(clusters[1]!, "orders");
  expect(await run("look")).toBe("paid\n42\t'paid'\n");
  await run("dump");
  expect(await orders.read("42")).toBe("paid");
  expect(await run("limit")).toBe("0.0 MiB of 512.0 MiB\n");
  await stop();
  await run("backup");
  await start();
  await (await replicatedMap(clusters[1]!, "orders")).set("43", "after the backup");
  await stop();
  emptyDirectories();
  await run("restore");
  await start();
  expect(await run("recover")).toBe(`${peers.map((name) => `${name} voter present\n`).join("")}42\t'paid'\n`);
  await (await replicatedMap(clusters[1]!, "orders")).set("43", "again");

  const tool = "COROSYNC_SOCKET_DIR=/run/web npx corosync-map orders";
  blocks.set("drop", `${tool} drop; ${tool} list 2>&1 || true; ${tool} get 42 2>&1 || echo $?`);
  expect(await run("drop")).toMatch(/^(corosync-map: .*CS_ERR_NOT_EXIST.*\n){2}2\n$/);
  expect([...blocks.keys()]).toEqual([]);
});
