import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { makeDistribution } from "@corosync/distribution";
import { createLab } from "@corosync/lab";
import { benchCommand } from "../bench-command.ts";
import { formatTable, median } from "../sample-table.ts";

const ROOT = resolve(import.meta.dirname, "../../../..");
const COMMANDS = [
  "corosync-quorumtool -s",
  "corosync-cfgtool -s",
  "corosync-cmapctl totem.",
  "corosync-cpgtool",
  "corosync-keygen -h",
  "corosync-blackbox -h",
  "corosync-sam run -q -p quit true",
  "corosync-exporter -h",
  "corosync-doctor -h",
];

export const startCommand = benchCommand(
  "start",
  "run time of the administrator's tools, compared with `node -e 0`",
  { rounds: 21 },
).action(async ({ rounds, markdown }) => {
  const folder = mkdtempSync(join(tmpdir(), "bench-start-"));
  await using lab = await createLab(undefined, { hostCount: 1 });
  try {
    lab.writeConfig({ votequorum: true });
    const host = lab.host(1);
    await host.start("ts").waitForMembers([1]);
    const installed = await installedPackage(folder);
    const folders = [installed, join(ROOT, "apps/tools")];
    const lines = COMMANDS.flatMap((command) => {
      const [name, ...args] = command.split(" ");
      return folders.map((root) => [join(root, "bin", `${name}.cjs`), ...args]);
    });
    const commands = [["-e", "0"], ...lines].map((args) => host.enter([process.execPath, ...args]));
    const [bareMs, ...times] = runTimes(commands, rounds);
    const more = times.map((ms) => (ms - bareMs!).toFixed(0));
    const rows = COMMANDS.map((command) => [command, ...more.splice(0, folders.length)]);
    const titles = [
      `ms more than \`node -e 0\`, which takes ${bareMs!.toFixed(0)}`,
      "installed package",
      "checkout",
    ];
    console.log(formatTable([titles, ...rows], markdown));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

/** Makes the npm package and unpacks it in a folder. @returns the package's folder */
async function installedPackage(folder: string): Promise<string> {
  const { tarball } = await makeDistribution({ root: ROOT, out: folder, epoch: 0, debian: false });
  execFileSync("tar", ["-xzf", tarball, "-C", folder]);
  return join(folder, "package");
}

/** Runs every command once a round. @returns the median of each in ms @throws when one fails */
function runTimes(commands: readonly (readonly string[])[], rounds: number): number[] {
  const times = commands.map((): number[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [index, [file, ...args]] of commands.entries()) {
      const startMs = performance.now();
      const { status, stderr } = spawnSync(file!, args, { encoding: "utf8" });
      times[index]!.push(performance.now() - startMs);
      if (status !== 0) throw new Error(`${args.join(" ")} ended with ${status}:\n${stderr}`);
    }
  }
  return times.map(median);
}
