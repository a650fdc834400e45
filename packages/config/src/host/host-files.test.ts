import { mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { hostFiles } from "./host-files.ts";

it.each([
  ["new", undefined],
  ["file", undefined],
  ["to-new", undefined],
  ["to-device", undefined],
  [".", "Is a directory"],
  ["file/new", "Not a directory"],
  ["missing/", "No such file or directory"],
  ["missing/new", "No such file or directory"],
  ["to-missing", "No such file or directory"],
  ["loop", "Too many levels of symbolic links"],
])("checks the log file %s without creating it", (name, reason) => {
  const folder = mkdtempSync(join(tmpdir(), "host-files-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "file"), "");
  const links = { "to-new": "new", "to-device": "/dev/null", "to-missing": "missing/new", loop: "loop" };
  for (const [link, target] of Object.entries(links)) symlinkSync(target, join(folder, link));
  const before = readdirSync(folder);
  expect(hostFiles.checkLogFile(join(folder, name))?.reason).toBe(reason);
  expect(readdirSync(folder)).toEqual(before);
});
