import { execFile, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { benchCommand, inTurns } from "../bench-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const BENCH = join(import.meta.dirname, "../../dist/embedded/embedded-bench.js");

async function measure(thread: string): Promise<Sample[]> {
  const folder = mkdtempSync(join(tmpdir(), "bench-embedded-"));
  const peer = spawn(process.execPath, [BENCH, "2", folder, "shared"], { stdio: "ignore" });
  try {
    return JSON.parse((await promisify(execFile)(process.execPath, [BENCH, "1", folder, thread])).stdout);
  } finally {
    peer.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  }
}

export const embeddedCommand = benchCommand(
  "embedded",
  "an embedded node in a worker thread, compared with one in the program's thread",
  { rounds: 1, needsLab: false },
).action(async ({ rounds, markdown }) => {
  const samples: Sample[] = [];
  for (const thread of inTurns(rounds, ["own", "shared"])) samples.push(...(await measure(thread)));
  console.log(formatTable(sampleCells("the node has", samples), markdown));
});
