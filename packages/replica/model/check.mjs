// @ts-check
// The script for `npm test -- model`: it has Spin search replica.pml once for each check, and compares the verdicts.
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * @typedef {object} Check
 * @property {string} name
 * @property {string} macros the bounds and the fault, as replica.pml names them
 * @property {string} [violates] the property that must fail; without it, all must hold in every state
 */

/** @type {Check[]} */
const CHECKS = [
  { name: "voters", macros: "TERMS=5 CHANGES" },
  { name: "new-member", macros: "TERMS=3 CHANGES MEMBERS=4 SNAPSHOTS" },
  { name: "holes", macros: "TERMS=3 COMMANDS=3" },
  { name: "recovery", macros: "TERMS=4 COMMANDS=1 UNSYNCED=1 SNAPSHOTS" },
  { name: "power-cuts", macros: "TERMS=3 COMMANDS=1 UNSYNCED=3" },
  { name: "holes-and-cuts", macros: "TERMS=3 COMMANDS=2 UNSYNCED=1" },
  { name: "voters-and-cuts", macros: "TERMS=4 CHANGES UNSYNCED=1" },
  { name: "voters-and-writes", macros: "TERMS=3 COMMANDS=1 CHANGES UNSYNCED=1 SNAPSHOTS" },
  { name: "reads-and-writes", macros: "TERMS=3 COMMANDS=1 CHANGES READS" },
  { name: "reads-and-voters", macros: "TERMS=4 CHANGES READS" },
  fault("IGNORES_OLD_LIST", "TERMS=3 CHANGES"),
  fault("FORGETS_PROMISE", "TERMS=3 UNSYNCED=1"),
  fault("ACKS_BEFORE_SYNC", "TERMS=2 COMMANDS=1 UNSYNCED=1"),
  fault("VOTES_BEFORE_SYNC", "TERMS=3 UNSYNCED=1"),
  fault("FORGETS_PIN", "TERMS=2 COMMANDS=1"),
  fault("IGNORES_ABSENT_VOTERS", "TERMS=2 COMMANDS=2"),
  fault("CHANGES_TOO_EARLY", "TERMS=4 CHANGES"),
  fault("TRUNCATES_SEPARATELY", "TERMS=3 COMMANDS=1 UNSYNCED=1"),
  fault("SNAPSHOT_DROPS_LOG", "TERMS=3 COMMANDS=1 SNAPSHOTS"),
  fault("READS_AFTER_HOLE", "TERMS=2 COMMANDS=1 READS", "readMissesNoEntry"),
  fault("READS_IN_OLD_TERM", "TERMS=3 READS", "readMissesNoTerm"),
];

const MEMORY_MB = 2000;

const names = process.argv.slice(2);
const unknown = names.find((name) => !CHECKS.some((check) => check.name === name));
if (unknown !== undefined) {
  const known = CHECKS.map(({ name }) => name).join(", ");
  console.error(`there is no check ${unknown}\nusage: npm test -- model [CHECK]...\nchecks: ${known}`);
  process.exit(2);
}

for (const check of CHECKS.filter(({ name }) => names.length === 0 || names.includes(name))) {
  const folder = mkdtempSync(join(tmpdir(), "replica-model-"));
  try {
    if (!passes(check, folder)) process.exitCode = 1;
  } catch (error) {
    console.error(/** @type {Error} */ (error).message);
    process.exitCode = 1;
    break;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** @param {string} name @param {string} bounds @returns {Check} */
function fault(name, bounds, violates = "baseHasCommitted") {
  return { name: name.toLowerCase().replaceAll("_", "-"), macros: `${bounds} FAULT=${name}`, violates };
}

/**
 * Runs a check and prints its result. A counterexample is printed too if it is unexpected, or the check was named.
 *
 * @param {Check} check
 * @param {string} folder for the generated files
 */
function passes({ name, macros, violates }, folder) {
  /** @param {string} program @param {string[]} args */
  const run = (program, ...args) => {
    const { error, status, stdout, stderr } = spawnSync(program, args, { cwd: folder, encoding: "utf8" });
    if (error) throw new Error(`${error.message}\nthe model needs: apt-get install spin gcc libc6-dev`);
    if (status !== 0) throw new Error(`${name}: ${program} failed\n${stdout}${stderr}`);
    return stdout;
  };
  const defines = macros.split(" ").map((macro) => `-D${macro}`);
  copyFileSync(new URL("replica.pml", import.meta.url), join(folder, "replica.pml"));
  run("spin", ...defines, "-a", "replica.pml");
  // A fault is found in less time than the optimizer takes.
  run(
    "gcc",
    violates ? "-O0" : "-O2",
    "-DSAFETY",
    "-DNOREDUCE",
    `-DMEMLIM=${MEMORY_MB}`,
    "-o",
    "pan",
    "pan.c",
  );
  // With -b, a search that reaches the limit of its depth is an error.
  const report = run("./pan", "-b", "-n", "-w24");

  const violated = /^pan:1: assertion violated (\w+)/m.exec(report)?.[1];
  const isComplete = /errors: 0$/m.test(report) && !/Search not completed|too small/.test(report);
  const verdict = violated ? `violates ${violated}` : isComplete ? "holds" : "incomplete";
  const expected = violates ? `violates ${violates}` : "holds";
  const states = /(\S+) states, stored/.exec(report)?.[1] ?? "?";
  const result = verdict === expected ? "as expected" : `FAILED, expected: ${expected}`;
  console.log(`${name.padEnd(22)}${states.padStart(9)} states  ${verdict}, ${result}`);
  if (verdict === "incomplete") console.log(report);
  else if (violated && (verdict !== expected || names.length > 0))
    console.log(run("spin", ...defines, "-t", "-T", "-B", "replica.pml"));
  return verdict === expected;
}
