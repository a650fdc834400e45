import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createLab, type Lab, type LabProcess, number } from "@corosync/lab";
import { benchCommand } from "../bench-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const BENCH = join(import.meta.dirname, "../../dist/replica/state-bench.js");
const LIMIT = { timeoutMs: 300_000 };
const CALM_MS = 2000;

type Figures = Record<string, number>;

function start(lab: Lab, host: number, ...args: string[]): LabProcess {
  return lab.host(host).spawn([process.execPath, "--max-old-space-size=8192", BENCH, ...args], args[0]);
}

async function nextFigures(program: LabProcess): Promise<Figures> {
  return JSON.parse(await program.ask("", /^\{/, LIMIT));
}

/** Copies a file from host 3 to host 2, and then lets a program on host 2 join while the one on host 1 writes. */
async function measure(lab: Lab, writer: LabProcess, megabytes: number): Promise<Figures> {
  const { copyMs } = await nextFigures(start(lab, 2, "copy", `${megabytes}`, lab.host(3).address));
  await nextFigures(writer);
  await pause(CALM_MS);
  const calm = await nextFigures(writer);
  const joiner = start(lab, 2, "join", `${megabytes}`);
  const { joinMs, pauseMs, residentMegabytes } = await nextFigures(joiner);
  const meanwhile = await nextFigures(writer);
  await joiner.exited;
  return {
    "copying a file, s": copyMs! / 1000,
    "joining the map, s": joinMs! / 1000,
    "joining : copying": joinMs! / copyMs!,
    "longest pause of the program that joins, ms": pauseMs!,
    "its memory at most, MB": residentMegabytes!,
    "writes a second of another member, before": calm["rate"]!,
    "writes a second of another member, meanwhile": meanwhile["rate"]!,
    "longest write before, ms": calm["longestMs"]!,
    "longest write meanwhile, ms": meanwhile["longestMs"]!,
  };
}

export const joinCommand = benchCommand(
  "join",
  "joining a large replicated map, compared with copying a file of that size",
  { rounds: 3 },
)
  .option("--megabytes <count>", "size of the map", number(1, 4000), 1000)
  .option("--c-daemons", "run on C Corosync", false)
  .action(async ({ megabytes, rounds, cDaemons, markdown }) => {
    await using lab = await createLab();
    lab.writeConfig();
    for (const host of lab.hosts) host.start(cDaemons ? "c" : "ts");
    await lab.waitForRing();
    const writer = start(lab, 1, "write");
    await start(lab, 3, "fill", `${megabytes}`).waitForLog(/^ready/, LIMIT);
    const samples: Sample[] = [];
    const measureLink = async (column: string) => {
      for (let round = 0; round < rounds; round++)
        for (const [row, value] of Object.entries(await measure(lab, writer, megabytes)))
          samples.push({ row, column, value });
    };
    await measureLink("link without a limit");
    for (const host of lab.hosts)
      await host.run("tc qdisc add dev eth0 root tbf rate 1gbit burst 256k latency 10ms".split(" "));
    await measureLink("1 Gbit/s");
    const withoutRatios = sampleCells(`${megabytes} MB`, samples).map((row) => row.slice(0, -1));
    console.log(formatTable(withoutRatios, markdown));
  });
