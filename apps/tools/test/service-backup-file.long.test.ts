import { spawnSync } from "node:child_process";
import {
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished } from "vitest";
import { daemonCluster } from "./daemon-pair.ts";

const TOOL = join(import.meta.dirname, "../bin/corosync-service.cjs");
const daemon = daemonCluster(
  "alone",
  [1],
  `service {\nname: ${import.meta.dirname}/notes-service.mjs\n}\n`,
)[0]!;
const env = { ...process.env, COROSYNC_SOCKET_DIR: daemon.socketDirectory, NODE: process.execPath, TOOL };
let folder: string;
const textOf = (name: string) => readFileSync(join(folder, name), "utf8");

/** Runs the tool in the test's folder. `args` may have redirections. */
function tool(args: string, launcher = "") {
  return spawnSync("sh", ["-c", `${launcher} "$NODE" "$TOOL" ${args}`], {
    env,
    cwd: folder,
    encoding: "utf8",
  });
}

beforeAll(() => daemon.start());
afterAll(() => daemon.remove());
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "backup-file-"));
  writeFileSync(join(folder, "file"), "earlier");
});
afterEach(() => rmSync(folder, { recursive: true }));

it("a backup to standard output fails if the room ends within its last line", () => {
  expect(tool("backup notes >whole").status).toBe(0);
  const roomBytes = statSync(join(folder, "whole")).size - 100;
  expect(tool("backup notes >cut", `prlimit --fsize=${roomBytes}`)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("The output is incomplete."),
  });
});

it("a backup that has no room leaves only the earlier file", () => {
  expect(tool("backup notes file", "prlimit --fsize=100")).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("Cannot write the backup to file: EFBIG"),
  });
  expect([readdirSync(folder), textOf("file")]).toEqual([["file"], "earlier"]);
});

it("a backup into a directory that cannot be read succeeds with a warning", () => {
  const launcher = process.geteuid?.() === 0 ? "setpriv --bounding-set=-dac_override,-dac_read_search" : "";
  chmodSync(folder, 0o300);
  const result = tool("backup notes file", launcher);
  chmodSync(folder, 0o700);
  expect(result).toMatchObject({ status: 0, stderr: expect.stringContaining("cannot be flushed") });
  expect(textOf("file")).toContain('"service":"notes"');
});

it("a backup is written through a dangling link", () => {
  symlinkSync("target", join(folder, "link"));
  expect(tool("backup notes link").status).toBe(0);
  expect(textOf("target")).toContain('"service":"notes"');
});

it.each([
  ["backup notes file", 3],
  ["call notes add 1", 3],
  ["call notes count", 1],
])("%s exits with %i if its result cannot be printed", (args, status) => {
  expect(tool(`${args} >/dev/full`).status).toBe(status);
});

it("an interrupted backup leaves only the earlier file", async () => {
  daemon.signal("SIGSTOP");
  onTestFinished(() => daemon.signal("SIGCONT"));
  await using backup = new LabProcess([process.execPath, TOOL, "backup", "notes", "file"], {
    env,
    cwd: folder,
  });
  await waitFor(() => readdirSync(folder).length === 2);
  expect((await backup.kill("SIGTERM")).signal).toBe("SIGTERM");
  expect([readdirSync(folder), textOf("file")]).toEqual([["file"], "earlier"]);
});
