import { exec, execFile, execFileSync, execSync, fork, spawn, spawnSync } from "node:child_process";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { expect, it, onTestFinished, vi } from "vitest";
import { beforeFirstProgram } from "./before-first-program.ts";

const STARTS = {
  spawn: () => spawn("true"),
  fork: () => fork("/dev/null"),
  exec: () => exec("true"),
  "execFile with a promise": () => promisify(execFile)("true"),
  spawnSync: () => spawnSync("true"),
  execSync: () => execSync("true"),
  execFileSync: () => execFileSync("true"),
  Worker: () => new Worker("", { eval: true }),
};

it.each(Object.entries(STARTS))("%s starts nothing for as long as the preparation fails", (_name, start) => {
  onTestFinished(
    beforeFirstProgram(() => {
      throw new Error("the build failed");
    }),
  );
  expect(start).toThrow("the build failed");
  expect(start).toThrow("the build failed");
});

it("prepares only once, and only when a program starts", () => {
  const prepare = vi.fn(() => spawnSync("true"));
  onTestFinished(beforeFirstProgram(prepare));
  expect(prepare).not.toHaveBeenCalled();
  expect(execSync("echo first", { encoding: "utf8" })).toBe("first\n");
  execSync("true");
  expect(prepare).toHaveBeenCalledOnce();
});
