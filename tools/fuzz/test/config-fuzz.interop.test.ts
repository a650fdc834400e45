import { spawnSync } from "node:child_process";
import { resolve } from "node:path";
import { expect, it } from "vitest";

const TOOL = resolve(import.meta.dirname, "../dist/main.js");

it("corosync -t of both daemons judges generated files without an unexplained difference", () => {
  const limits = ["--executions", "400", "--seconds", "Infinity"];
  const args = [TOOL, "--target", "config", "--seed", process.env["TEST_SEED"]!, ...limits];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(status, stdout + stderr).toBe(0);
  expect(stdout).toMatch(/^400 files: C accepted [1-9]\d* and gave \d\d+ different messages; 0 unexplained/m);
  // Known differences prove that two different daemons were compared.
  expect(stdout).toMatch(/^known: /m);
}, 240_000);
