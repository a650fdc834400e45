// @ts-check
// Plants faults in a copy of the sources, one at a time, and tells which of them the simulator finds
// within the budget of budget.mjs.
// Usage: main.mjs [--only TEXT[,TEXT]...] [--workers COUNT]
import { parseArgs } from "node:util";
import { mutants } from "./mutants.mjs";
import { WorkingCopy } from "./working-copy.mjs";

const NAME_WIDTH = 56;

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    workers: { type: "string", default: "2" },
  },
});
const chosen = mutants.filter(({ name }) => values.only.split(",").some((text) => name.includes(text)));
const waiting = [...chosen];
/** @type {string[]} */
const survivors = [];
const startMs = Date.now();
const first = await WorkingCopy.build();
try {
  const copies = [first, ...Array.from({ length: Number(values.workers) - 1 }, () => first.duplicate())];
  await Promise.all(copies.map(work));
  for (const copy of copies.slice(1)) copy.remove();
} finally {
  first.remove();
}
const seconds = Math.round((Date.now() - startMs) / 1000);
console.log(`${chosen.length - survivors.length} of ${chosen.length} planted faults found in ${seconds} s`);
for (const name of survivors) console.log(`survives: ${name}`);
process.exitCode = survivors.length > 0 || chosen.length === 0 ? 1 : 0;

/** @param {WorkingCopy} copy */
async function work(copy) {
  for (let fault = waiting.shift(); fault !== undefined; fault = waiting.shift()) {
    const { run, finding } = await copy.try(fault);
    if (finding === null) survivors.push(fault.name);
    const by = run === null ? "" : `${run.profile} ${run.seed}`;
    const words = finding === null ? "SURVIVES" : finding.slice(0, 90);
    console.log(`${fault.name.padEnd(NAME_WIDTH)}  ${by.padEnd(8)}  ${words}`);
  }
}
