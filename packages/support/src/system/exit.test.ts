import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";

const BUILT = new URL("../../dist/system/index.js", import.meta.url).href;

/** Runs a program in which opening the file `pipe` hangs. Returns its exit code or signal, and its output. */
function run(code: string, flags: string[] = []) {
  const cwd = mkdtempSync(join(tmpdir(), "exit-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  spawnSync("mkfifo", ["pipe"], { cwd });
  const program = `import fs from "node:fs"; import * as system from "${BUILT}"; ${code}`;
  const { status, signal, stdout } = spawnSync(
    process.execPath,
    [...flags, "--input-type=module", "-e", program],
    {
      cwd,
      encoding: "utf8",
      timeout: 50_000,
      killSignal: "SIGABRT",
    },
  );
  return [status ?? signal, stdout];
}

it("keeps the exit code while a call hangs in Node's pool", () => {
  expect(run('fs.open("pipe", () => {}); system.exitWithoutWaiting(21);')).toEqual([21, ""]);
});

it("keeps the exit code while a call hangs on a file thread", () => {
  const hang = 'system.files.open("pipe", "r"); await system.files.stat(".");';
  expect(run(`${hang} system.exitWithoutWaiting(21);`)).toEqual([21, ""]);
});

it("ends by a signal where node:ffi is not allowed", () => {
  const flags = ["--permission", "--allow-fs-read=*"];
  expect(run('fs.open("pipe", () => {}); system.exitWithoutWaiting(0);', flags)).toEqual(["SIGTERM", ""]);
});

it("exits as usual if nothing is pending", () => {
  expect(run('process.on("exit", console.log); system.exitWithoutWaiting(3);')).toEqual([3, "3\n"]);
});

it("ends a process whose last synchronous calls block", { tags: "slow" }, () => {
  expect(run('system.endProcessIfBlocked(1, () => fs.openSync("pipe"));')).toEqual(["SIGALRM", ""]);
});
