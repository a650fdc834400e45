import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { promisify } from "node:util";
import { integer, LabProcess } from "@corosync/lab";
import { benchCommand, inTurns } from "../bench-command.ts";
import { formatTable, median, type Sample, sampleCells } from "../sample-table.ts";

const ROOT = resolve(import.meta.dirname, "../../../..");
const PROGRAMS = resolve(import.meta.dirname, "../../startup");
const PORT = 45_505;
const TIME = "processor time, ms";
const MEMORY = "resident memory, MB";

/** Installs the packages of a built checkout as a user would. @returns the project, which has the programs */
async function install(checkout: string, folder: string): Promise<string> {
  const project = mkdtempSync(join(folder, "project-"));
  cpSync(PROGRAMS, project, { recursive: true });
  writeFileSync(join(project, "package.json"), "{}");
  const installInto = join(checkout, "tools/distribution/dist/install-into-main.js");
  await promisify(execFile)(process.execPath, [
    installInto,
    project,
    "@corosync/embedded",
    "@corosync/replica",
  ]);
  return project;
}

/** Runs programs together, until each has printed what it has used. */
async function usage(column: string, cwd: string, commands: readonly string[][]): Promise<Sample[]> {
  const programs = commands.map((command) => new LabProcess([process.execPath, ...command], { cwd }));
  try {
    const lines = await Promise.all(programs.map((program) => program.waitForLog(/^\{/)));
    return lines.flatMap((line) => {
      const { user, system, rss } = JSON.parse(line);
      return [
        { row: TIME, column, value: (user + system) / 1000 },
        { row: MEMORY, column, value: rss / 2 ** 20 },
      ];
    });
  } finally {
    await Promise.all(programs.map((program) => program.kill()));
  }
}

export const startupCommand = benchCommand(
  "startup",
  "processor time and memory of a program with the installed packages, up to its first acknowledged write",
  { needsLab: false },
)
  .option("--beside <checkout>", "another checkout, built, to compare with")
  .option("--instances <count>", "instances that start together", integer(1, 9), 3)
  .action(async ({ rounds, markdown, beside, instances }) => {
    const folder = mkdtempSync(join(tmpdir(), "bench-startup-"));
    try {
      const projects = new Map([["this checkout", await install(ROOT, folder)]]);
      if (beside !== undefined) {
        const checkout = resolve(process.env["INIT_CWD"] ?? ".", beside);
        projects.set(basename(checkout), await install(checkout, folder));
      }
      const peers = Array.from({ length: instances }, (_, index) => `127.0.0.1:${PORT + index}`);
      const empty: Sample[] = [];
      const samples: Sample[] = [];
      for (const [column, project] of inTurns(rounds, [...projects])) {
        empty.push(...(await usage("Node with an empty worker", project, [["empty-worker.mjs"]])));
        const command = (self: string) => [
          "first-write.mjs",
          self,
          peers.join(),
          mkdtempSync(join(folder, "state-")),
        ];
        samples.push(...(await usage(column, project, peers.map(command))));
      }
      const emptyMb = median(empty.filter(({ row }) => row === MEMORY).map(({ value }) => value));
      const above = samples
        .filter(({ row }) => row === MEMORY)
        .map(({ column, value }) => ({ row: "above an empty worker, MB", column, value: value - emptyMb }));
      for (const table of [empty, [...samples, ...above]])
        console.log(`${formatTable(sampleCells("", table), markdown)}\n`);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
