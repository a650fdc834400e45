import { fileURLToPath } from "node:url";
import { LabProcess } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { temporaryDirectory } from "./memory-ring.ts";

const PROGRAM = fileURLToPath(new URL("./heap-program.mjs", import.meta.url));
/** Compiled code that comes and goes would hide a small leak. */
const FLAGS = ["--expose-gc", "--jitless", "--no-flush-bytecode", "--single-threaded-gc"];

it("the heap levels off under every public stream and repeated call", async () => {
  await using program = new LabProcess([process.execPath, ...FLAGS, PROGRAM, temporaryDirectory()]);
  await program.waitForLog(/^done/);
  expect(program.log.lines.filter((line) => line.startsWith("grows"))).toEqual([]);
}, 300_000);
