import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LabProcess } from "@corosync/lab";
import { benchCommand } from "../bench-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const BENCH = join(import.meta.dirname, "../../dist/embedded/embedded-bench.js");

async function measure(): Promise<Sample[]> {
  const folder = mkdtempSync(join(tmpdir(), "bench-embedded-"));
  const args = (node: string) => [BENCH, node, mkdtempSync(join(folder, node))];
  const peer = new LabProcess([process.execPath, ...args("2")], { stdio: "ignore" });
  try {
    return JSON.parse((await promisify(execFile)(process.execPath, args("1"))).stdout);
  } finally {
    await peer.kill();
    rmSync(folder, { recursive: true });
  }
}

export const embeddedCommand = benchCommand("embedded", "latency and throughput of an embedded node", {
  rounds: 1,
  needsLab: false,
}).action(async ({ rounds, markdown }) => {
  const samples: Sample[] = [];
  for (let round = 0; round < rounds; round++) samples.push(...(await measure()));
  console.log(formatTable(sampleCells("", samples), markdown));
});
