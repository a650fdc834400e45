import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempDisposableSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { checkPacemakerForJoin } from "./pacemaker.ts";

it("prints a command that moves the configuration aside, whatever the name of its directory", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "pacemaker-"));
  const cibDirectory = join(folder.path, "it's $(true)");
  mkdirSync(cibDirectory);
  writeFileSync(join(cibDirectory, "cib.xml"), "");
  const pacemaker = {
    cibDirectory,
    stopCommand: "",
    isRunning: () => false,
    fencingHistory: async () => null,
  };
  const { message } = await Promise.try(checkPacemakerForJoin, pacemaker, false).catch((error) => error);
  execFileSync("sh", ["-c", /mkdir .*/.exec(message)![0]], { cwd: folder.path });
  expect(readdirSync(cibDirectory)).toEqual([]);
  expect(readdirSync(folder.path, { recursive: true })).toHaveLength(3);
});
