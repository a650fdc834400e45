#!/usr/bin/env node
import { execFile, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

/** Compares a node in a thread of its own with one that shares its program's thread. */
const BENCH = join(import.meta.dirname, "embedded-bench.js");
const folder = mkdtempSync(join(tmpdir(), "bench-embedded-"));
const samples: Sample[] = [];
try {
  for (const thread of ["own", "shared"]) {
    const peer = spawn(process.execPath, [BENCH, "2", folder, "shared"], { stdio: "ignore" });
    try {
      const { stdout } = await promisify(execFile)(process.execPath, [BENCH, "1", folder, thread]);
      samples.push(...(JSON.parse(stdout) as Sample[]));
    } finally {
      peer.kill("SIGKILL");
    }
  }
} finally {
  rmSync(folder, { recursive: true });
}
console.log(formatTable(sampleCells("the node has", samples), process.argv.includes("--markdown")));
