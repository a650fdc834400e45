// @ts-check
// Mutation testing: applies one mutant at a time to a copy of the sources, and reports whether the runs in
// budget.mjs kill it.
import { Command } from "@commander-js/extra-typings";
import { mutants } from "./mutants.mjs";
import { WorkingCopy } from "./working-copy.mjs";

const NAME_WIDTH = 56;

const values = new Command("npm test -- mutants")
  .option("--only <text,...>", "only the mutants whose name contains one of the texts", "")
  .option("--workers <count>", "how many mutants run at once", "2")
  .parse()
  .opts();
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
console.log(`${chosen.length - survivors.length} of ${chosen.length} mutants killed in ${seconds} s`);
for (const name of survivors) console.log(`survived: ${name}`);
process.exitCode = survivors.length > 0 || chosen.length === 0 ? 1 : 0;

/** @param {WorkingCopy} copy */
async function work(copy) {
  for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
    const { run, finding } = await copy.try(mutant);
    if (finding === null) survivors.push(mutant.name);
    const by = run === null ? "" : `${run.profile} ${run.seed}`;
    const result = finding === null ? "SURVIVED" : finding.slice(0, 90);
    console.log(`${mutant.name.padEnd(NAME_WIDTH)}  ${by.padEnd(8)}  ${result}`);
  }
}
