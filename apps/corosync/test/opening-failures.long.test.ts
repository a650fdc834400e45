import { execFile } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

const PROGRAM = fileURLToPath(new URL("./opening-failures.mjs", import.meta.url));

let sandbox: Sandbox;
let daemon: DaemonProcess;
beforeAll(async () => {
  sandbox = new Sandbox();
  daemon = new DaemonProcess(["-f", ...sandbox.args]);
  await daemon.logged(READY);
});
afterAll(async () => {
  await daemon.kill("SIGKILL");
  sandbox.remove();
});

it.for([
  "createRing",
  "openCluster with members",
  "openCluster with peers",
  "openTestCluster",
  "connect",
  "groups and locks",
  "sam",
])("%s: each failure gives one error, and leaves nothing open or running", async (call, { signal }) => {
  const args = [PROGRAM, call, mkdtempSync(join(sandbox.path, "f-")), sandbox.path];
  const { stdout } = await promisify(execFile)(process.execPath, args, { signal });
  expect(stdout).toMatch(/^[1-9]\d* cases passed\n$/);
});
