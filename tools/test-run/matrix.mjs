// @ts-check
// Prints the outputs from which the hosted workflows make their jobs. It needs nothing installed or built.
import { newSeed, root } from "./commands.mjs";
import { listSuites } from "./suites.mjs";

for (const run of /** @type {const} */ (["ci", "nightly"])) {
  const suites = listSuites(root).filter((suite) => suite[run]);
  console.log(`${run}=${JSON.stringify(suites.map(({ name }) => name))}`);
}
console.log(`seed=${newSeed()}`);
