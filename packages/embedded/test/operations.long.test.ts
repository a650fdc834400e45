import { execFile } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { waitFor } from "@corosync/lab-process";
import { replicatedMap } from "@corosync/replica";
import { expect, it, onTestFinished, vi } from "vitest";
import { type EmbeddedCluster, openCluster } from "../src/index.ts";
import { temporaryDirectory } from "./memory-ring.ts";

const ROOT = join(import.meta.dirname, "../../..");
const PAGE = readFileSync(join(ROOT, "docs/programmers/embedded-operations.md"), "utf8");

/** The named shell blocks of the page. */
function namedScripts(): Map<string, string> {
  const scripts = new Map<string, string>();
  for (const { groups } of PAGE.matchAll(/```sh (?<name>\w+)\n(?<text>.*?)```/gs)) {
    const { name, text } = groups ?? {};
    if (name !== undefined && text !== undefined) scripts.set(name, text);
  }
  return scripts;
}

/** Starts two instances in a new folder, in which scripts can run as if the first were the page's service. */
async function startService() {
  vi.spyOn(process, "emitWarning").mockReturnValue();
  const cwd = temporaryDirectory();
  const prefix = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  const peers = [1, 2].map((at) => `${prefix}.${at}:${randomInt(10_000, 30_000)}`);
  const clusters: EmbeddedCluster[] = [];
  const stop = () => Promise.all(clusters.splice(0).map((cluster) => cluster.close()));
  onTestFinished(async () => {
    await stop();
    vi.restoreAllMocks();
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
  const runScript = async (text: string) => {
    const script = text
      .replaceAll("/run/web", join(cwd, "run0"))
      .replaceAll("/var/lib/web", "state0")
      .replaceAll("npx corosync-peers", `${process.execPath} ${ROOT}/packages/embedded/bin/corosync-peers.js`)
      .replaceAll(
        "npx corosync-map",
        `${process.execPath} ${ROOT}/packages/replica/bin/corosync-map.js --wait 600000`,
      );
    const { stdout } = await promisify(execFile)("/bin/sh", ["-ec", `umask 022\n${script}`], {
      cwd,
      env: { ...process.env, TMPDIR: cwd },
    });
    return stdout;
  };

  emptyDirectories();
  await start();
  const openOrders = () => replicatedMap(clusters[1]!, "orders");
  const setOrder = async (key: string, value: string) => {
    const orders = await openOrders();
    await orders.set(key, value);
  };
  const modeOf = (path: string) => statSync(resolve(cwd, path)).mode & 0o777;
  return { modeOf, peers, start, stop, emptyDirectories, runScript, openOrders, setOrder };
}

it("does what each command on the page about operations says", { timeout: 120_000 }, async () => {
  const { modeOf, peers, start, stop, emptyDirectories, runScript, openOrders, setOrder } =
    await startService();
  const notRun = namedScripts();
  const run = (name: string) => {
    const script = namedScripts().get(name) ?? expect.unreachable(`the page has no block "${name}"`);
    notRun.delete(name);
    return runScript(script);
  };

  const orders = await openOrders();
  expect(await run("look")).toBe("paid\n42\t'paid'\n");
  const copy = (await run("copy")).trim();
  expect(await runScript(`sqlite3 ${copy} "SELECT value FROM entries"`)).toContain("'paid");
  await run("dump");
  expect([modeOf(copy), modeOf("orders.dump")]).toEqual([0o600, 0o600]);
  expect(await orders.read("42")).toBe("paid");
  expect(await run("limit")).toBe("0.0 MiB of 512.0 MiB\n");

  await stop();
  await run("backup");
  expect([modeOf("web.backup"), modeOf("web.backup/store.db")]).toEqual([0o700, 0o600]);
  await start();
  await setOrder("43", "after the backup");

  await stop();
  emptyDirectories();
  await run("restore");
  await start();
  const voters = peers.map((name) => `${name} voter present\n`).join("");
  await waitFor(async () => expect(await run("present")).toBe(voters));
  expect(await run("recover")).toBe(`${voters}42\t'paid'\n`);
  await setOrder("43", "again");

  expect([...notRun.keys()]).toEqual([]);
});

it("lists a key with control characters on one line, and gives a script the exact value", {
  timeout: 120_000,
}, async () => {
  const { runScript, setOrder } = await startService();
  const value = "x\u202e";
  await setOrder("a\tb\n\x1b[2K", value);
  const tool = "COROSYNC_SOCKET_DIR=/run/web npx corosync-map orders";
  expect(
    await runScript(`${tool} list & ${tool} get "$(printf 'a\\tb\\n\\033[2K')" > value; wait; cat value`),
  ).toBe(`a\\tb\\n\\x1b[2K\t'x\\u202e'\n${value}\n`);
});

it("says that a map does not exist once corosync-map has dropped it", { timeout: 120_000 }, async () => {
  const { runScript, setOrder } = await startService();
  await setOrder("42", "paid");
  const tool = "COROSYNC_SOCKET_DIR=/run/web npx corosync-map orders";
  expect(await runScript(`${tool} drop`)).toBe("");
  expect(await runScript(`${tool} list 2>&1 || true`)).toMatch(/^corosync-map: .*CS_ERR_NOT_EXIST.*\n$/);
  expect(await runScript(`${tool} get 42 2>&1 || echo $?`)).toMatch(
    /^corosync-map: .*CS_ERR_NOT_EXIST.*\n2\n$/,
  );
});
