import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { udpu } from "@corosync/totem";
import { openTotem, RingIdFile, totemConfig } from "@corosync/totem/internal";
import { afterEach, beforeEach, expect, it } from "vitest";
import { DaemonProcess, READY, runDaemon, Sandbox } from "./daemon-process.ts";

let sandbox: Sandbox;
let ringIdPath: string;
const cleanups: (() => Promise<void> | void)[] = [];
beforeEach(() => {
  sandbox = new Sandbox();
  ringIdPath = join(sandbox.stateDirectory, "ringid_1");
  cleanups.push(() => sandbox.remove());
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

/** Adds a second node to the sandbox's configuration and returns its address. */
function configureSecondNode(): string {
  const second = sandbox.address.replace(/\d+$/, (last) => String((Number(last) % 254) + 1));
  const config = readFileSync(sandbox.configPath, "utf8");
  const node = `nodelist {\nnode {\nnodeid: 2\nname: second\nring0_addr: ${second}\n}\n`;
  writeFileSync(sandbox.configPath, config.replace("nodelist {\n", node));
  return second;
}

async function joinAsSecondNode(address: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "second-"));
  cleanups.push(() => rmSync(directory, { recursive: true }));
  const driver = await openTotem({
    transport: udpu({ port: 5405 }),
    config: totemConfig(2),
    nodeId: 2,
    members: [
      { nodeId: 1, addresses: [sandbox.address] },
      { nodeId: 2, addresses: [address] },
    ],
    ringIds: new RingIdFile(directory, 2),
    log: () => undefined,
    onFatal: () => undefined,
  });
  cleanups.push(() => driver.close());
  driver.start();
}

it("ends with 21 when the ring id can not be stored at the start", async () => {
  mkdirSync(ringIdPath);
  const { code, stderr } = await runDaemon(["-f", ...sandbox.args]);
  expect(code).toBe(21);
  expect(stderr).toContain(
    `error   [MAIN  ] Cannot create the ring id file '${ringIdPath}': EISDIR: illegal operation on a directory`,
  );
  expect(stderr).toMatch(/Corosync Cluster Engine exiting with status 21 at /);
});

it("ends with 21 when the disk is full while it runs", async () => {
  const second = configureSecondNode();
  const daemon = new DaemonProcess(["-f", ...sandbox.args]);
  cleanups.push(() => daemon.signal("SIGKILL"));
  await daemon.logged(READY);
  rmSync(ringIdPath);
  symlinkSync("/dev/full", ringIdPath);
  await joinAsSecondNode(second);
  const { code, stderr } = await daemon.outcome;
  expect(code).toBe(21);
  expect(stderr).toMatch(
    /^error {3}\[MAIN {2}\] Cannot save the ring id [0-9a-f]+: ENOSPC: no space left on device/m,
  );
  expect(stderr).not.toMatch(/\b(emerg|alert)\b/);
});

it("creates the state directory again if it is removed while it runs", async () => {
  const second = configureSecondNode();
  const daemon = new DaemonProcess(["-f", ...sandbox.args]);
  cleanups.push(() => daemon.kill("SIGKILL").then(() => undefined));
  await daemon.logged(READY);
  rmSync(sandbox.stateDirectory, { recursive: true });
  await joinAsSecondNode(second);
  await daemon.logged("Members joined: 2");
  expect(daemon.errors.text).toContain(`${sandbox.stateDirectory} was removed, and has been created again.`);
  expect(readFileSync(ringIdPath).readBigUInt64LE()).toBeGreaterThan(0);
});
