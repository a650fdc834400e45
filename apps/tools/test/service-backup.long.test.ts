import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { runService } from "../src/service/corosync-service.ts";
import { daemonCluster, type PairedDaemon } from "./daemon-pair.ts";
import { checkedOutput } from "./json-lines.ts";
import { service } from "./notes-service.mjs";

const TOOL = join(import.meta.dirname, "../bin/corosync-service.cjs");
const SECTION = `service {\nname: ${import.meta.dirname}/notes-service.mjs\n}\n`;
const folder = mkdtempSync(join(tmpdir(), "service-backup-"));
const file = join(folder, "notes.backup");
const lost = daemonCluster("lost", [1, 2, 3], SECTION);
const daemons = daemonCluster("new", [4, 5, 6], SECTION);
const [first, second, third] = daemons as [PairedDaemon, PairedDaemon, PairedDaemon];

/** Runs the tool in this process. Only standard error is a terminal. */
async function run({ socketDirectory }: PairedDaemon, ...args: string[]) {
  const output = { stdout: "", stderr: "" };
  const code = await runService(["--socket-dir", socketDirectory, ...args], {
    stdout: (text) => (output.stdout += text),
    stderr: (text) => (output.stderr += text),
    waitFor: () => undefined,
    stdin: () => Readable.from([]),
    drained: async () => undefined,
    beginChange: () => undefined,
    isTerminal: (descriptor) => descriptor === 2,
  });
  return { code, ...output, stdout: checkedOutput("corosync-service", args, output.stdout) };
}

const jsonOf = async (daemon: PairedDaemon, ...args: string[]) =>
  JSON.parse((await run(daemon, ...args, "--json")).stdout);
const notesOn = async (daemon: PairedDaemon) => (await jsonOf(daemon, "show", "notes", "notes")).result;
const stateOf = (daemon: PairedDaemon) => join(daemon.socketDirectory, "state");

function shell(script: string) {
  const env = { ...process.env, COROSYNC_SOCKET_DIR: first.socketDirectory, NODE: process.execPath, TOOL };
  return spawnSync("sh", ["-c", `tool() { "$NODE" "$TOOL" "$@"; }; ${script}`], { env, encoding: "utf8" });
}

beforeAll(() => Promise.all(lost.map((daemon) => daemon.start())));
afterAll(async () => {
  await Promise.all([...lost, ...daemons].map((daemon) => daemon.remove()));
  rmSync(folder, { recursive: true });
});

// The tests follow each other, and share the daemons.
it("a backup under load has every earlier command, after all state directories are destroyed", async () => {
  const clusters = await Promise.all(lost.map(({ socketDirectory }) => connect({ socketDirectory })));
  const acknowledged: string[] = [];
  let isLoaded = true;
  const callers = Array.from({ length: 24 }, async (_, caller) => {
    const notes = clusters[caller % 3]!.service(service);
    for (let count = 0; isLoaded; count++) {
      await notes.add(`${caller}/${count}`);
      acknowledged.push(`${caller}/${count}`);
    }
  });
  await waitFor(() => acknowledged.length >= 1000);
  const before = [...acknowledged];
  expect(await jsonOf(lost[1]!, "backup", "notes", file)).toMatchObject({ ok: true, service: "notes" });
  const count = acknowledged.length;
  await waitFor(() => acknowledged.length > count + 100);
  isLoaded = false;
  await Promise.all(callers);
  const history = await notesOn(lost[0]!);
  await Promise.all(clusters.map((cluster) => cluster.close()));
  await Promise.all(lost.map((daemon) => daemon.remove()));

  await Promise.all(daemons.map((daemon) => daemon.start()));
  expect(await run(third, "restore", "notes", file)).toMatchObject({ code: 0 });
  for (const daemon of daemons) {
    const notes = await notesOn(daemon);
    expect(new Set(before).difference(new Set(notes))).toEqual(new Set());
    expect(notes).toEqual(history.slice(0, notes.length));
    expect(notes.length).toBeLessThan(history.length);
  }
  expect(statSync(file).mode & 0o777).toBe(0o600);
});

it("a restore asks for --force, and the file that it keeps undoes it", async () => {
  await run(first, "call", "notes", "add", '"newer"');
  const refused = await run(first, "restore", "notes", file);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("add --force") });
  const { keptFile } = await jsonOf(first, "restore", "notes", file, "--force");
  expect(await notesOn(second)).not.toContain("newer");
  expect(await run(first, "restore", "notes", keptFile, "-f")).toMatchObject({
    code: 0,
  });
  expect((await notesOn(second)).at(-1)).toBe("newer");
});

it("a restore checks the whole file, and whose it is", async () => {
  const other = join(folder, "service_notes_2_1@old.journal");
  const refusalOf = async (name: string, path: string) =>
    (await run(first, "restore", name, path, "-f")).stderr;
  writeFileSync(other, readFileSync(file).subarray(0, -1));
  expect(await refusalOf("notes", other)).toMatch(/incomplete or damaged.* Nothing was changed/);
  writeFileSync(other, readFileSync(join(stateOf(first), "service_notes_4@new.journal")));
  expect(await refusalOf("notes", other)).toContain("its name must show that it belongs to this service");
  const cut = join(folder, "service_notes_4.cut");
  await run(first, "call", "notes", "add", '"newer"');
  await run(first, "backup", "notes", file);
  const journal = readFileSync(join(stateOf(first), "service_notes_4@new.journal"));
  writeFileSync(cut, journal.subarray(0, journal.lastIndexOf("\n") - 5));
  const [, intactBytes] = /head -c (\d+)/.exec(await refusalOf("notes", cut))!;
  writeFileSync(cut, journal.subarray(0, Number(intactBytes)));
  expect(await run(first, "restore", "notes", cut, "-n")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("The file is a journal."),
  });
  expect(await refusalOf("jobs", file)).toContain('a backup of the service "notes"');
  expect(await refusalOf("notes", TOOL)).toContain("neither a backup nor a journal");
  expect(await refusalOf("notes", join(folder, "missing"))).toContain("ENOENT");
  expect(await jsonOf(first, "restore", "notes", file, "--dry-run")).toMatchObject({ ok: true, version: 1 });
  expect((await notesOn(second)).at(-1)).toBe("newer");
});

it("a backup passes through a pipe, and a full disk is an error", () => {
  expect(shell("tool backup notes | gzip | gunzip | tool restore notes --force").stdout).toMatch(/^Restored/);
  expect(shell("tool backup notes /dev/stdout | tool restore notes -n").stdout).toMatch(
    /^The file is intact/,
  );
  for (const target of ["> /dev/full", "/dev/full"])
    expect(shell(`tool backup notes ${target}`)).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/^.*Cannot write .*ENOSPC.*\n$/),
    });
});

it("two backups to one file succeed, and touch no other file", async () => {
  writeFileSync(`${file}.new`, "precious");
  const results = await Promise.all([first, second].map((daemon) => run(daemon, "backup", "notes", file)));
  expect(results.map(({ code }) => code)).toEqual([0, 0]);
  expect(readFileSync(`${file}.new`, "utf8")).toBe("precious");
});

it("shows a state that is larger than any message, with progress on a terminal", async () => {
  const notes = Array.from({ length: 4 }, () => crypto.getRandomValues(Buffer.alloc(60_000)).toString("hex"));
  for (const note of [...notes, ...notes, ...notes]) await run(first, "call", "notes", "add", `"${note}"`);
  expect((await notesOn(second)).slice(-4)).toEqual(notes);
  expect((await run(second, "backup", "notes", file)).stderr).toMatch(/Writing the backup: \d+ MB/);
});

it("a waiting service keeps the earlier backup, and continues when it is forced", async () => {
  const earlier = readFileSync(file);
  await Promise.all(daemons.map((daemon) => daemon.stop()));
  for (const name of readdirSync(stateOf(second))) rmSync(join(stateOf(second), name));
  await Promise.all([second.start(), third.start()]);
  await third.logged("is waiting for node 4");
  expect((await run(third, "backup", "notes", file, "-t", "1")).stderr).toMatch(
    /Timed out.* waiting for node 4/,
  );
  expect(readFileSync(file).equals(earlier)).toBe(true);

  expect(await jsonOf(second, "force", "notes", "--dry-run")).toMatchObject({
    isForced: false,
    absentNodeIds: [4],
    continuesWith: { nodeId: 6 },
  });
  expect((await run(second, "force", "notes")).stdout).toMatch(
    /copy on node 6.*\n.*would be lost\.\nA newer state may be on node 4.*\nService notes is serving\.\n$/,
  );
  expect(await notesOn(second)).toContain("newer");
});

it("reset-time sees a clock that has only just been corrected, and then changes nothing", async () => {
  const [daemon] = daemonCluster("clock", [1], SECTION) as [PairedDaemon];
  onTestFinished(() => daemon.remove());
  const clock = join(folder, "clock");
  const setClock = (shiftMs: number) => {
    writeFileSync(`${clock}.new`, String(shiftMs));
    renameSync(`${clock}.new`, clock);
  };
  setClock(0);
  await daemon.start({
    NODE_OPTIONS: `--import ${import.meta.resolve("./shifted-clock.mjs")}`,
    CLOCK_FILE: clock,
  });
  await notesOn(daemon);
  setClock(3_600_000);
  // The node has just read its clock, so its next reading is a second away.
  await daemon.logged("has followed the nodes' clocks");
  setClock(0);
  expect(await jsonOf(daemon, "reset-time", "notes")).toEqual({
    ok: true,
    isReset: true,
    aheadMs: expect.closeTo(3_600_000, -3.3),
  });
  expect(await jsonOf(daemon, "reset-time", "notes")).toEqual({ ok: true, isReset: false, aheadMs: 0 });
});
