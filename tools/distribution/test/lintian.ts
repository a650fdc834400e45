import { spawnSync } from "node:child_process";
import { dirname } from "node:path";
import { expect } from "vitest";

/** Checks that lintian finds no errors and no warnings. @param file in a folder that the caller removes */
export function expectLintianAccepts(file: string): void {
  // Lintian leaves files in its temporary folder.
  const { stdout, status } = spawnSync("lintian", ["--allow-root", "--fail-on", "warning", file], {
    encoding: "utf8",
    env: { ...process.env, TMPDIR: dirname(file) },
  });
  expect([stdout, status]).toEqual(["", 0]);
}
