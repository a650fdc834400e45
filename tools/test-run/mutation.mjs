// @ts-check
// The script for `npm test -- mutation AREA`: StrykerJS generates the mutants of an area, and runs its tests on each.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { installPackages } from "../start/installation.mjs";
import { root, run } from "./commands.mjs";
import { AREAS } from "./mutation-areas.mjs";
import { judge } from "./mutation-verdict.mjs";

const TOOLS = "tools/test-run/mutation";

const [name = "", option, ...rest] = process.argv.slice(2);
const area = AREAS[name];
const isRepeat = option === "--survivors";
if (area === undefined || (option !== undefined && !isRepeat) || rest.length > 0) {
  console.error(`usage: npm test -- mutation AREA [--survivors]\nareas: ${Object.keys(AREAS).join(", ")}`);
  process.exit(2);
}
const output = join(root, "node_modules/.cache/mutation", name);
const reportFile = join(output, "report.json");
const reasonsFile = `${TOOLS}/survivors/${name}.json`;
const reasons = existsSync(join(root, reasonsFile)) ? readJson(join(root, reasonsFile)) : {};

const mutate = isRepeat ? lastSurvivors() : [...area.files, "!**/*.test.ts"];
const packages = [
  ...new Set([...area.files, ...area.tests].map((path) => path.replace("!", "").split("/", 2).join("/"))),
];
const options = {
  mutate,
  // Tests should not pin the wording of messages, and the compiler checks the other strings. The lists of survivors do
  // not cover deleted calls and bitwise operators.
  mutator: { excludedMutations: ["StringLiteral", "CallExpression", "BitwiseOperator"] },
  // Only these are copied to the folder in which the mutants run.
  ignorePatterns: [
    "/*/*/**",
    "!/{packages,apps,tools,examples}/*/tsconfig.json",
    ...packages.map((folder) => `!/${folder}/{src/**,test/**,package.json}`),
    `!/${TOOLS}/*.mjs`,
    "!/tools/test-run/setup.ts",
  ],
  plugins: [join(root, TOOLS, "node_modules/@stryker-mutator/vitest-runner/dist/src/index.js")],
  allowConsoleColors: false,
  testRunner: "vitest",
  vitest: { configFile: `${TOOLS}/vitest.config.mjs`, related: false },
  concurrency: 1,
  // StrykerJS would read this file with the compiler's API, which TypeScript 7 does not have.
  tsconfigFile: "none",
  disableTypeChecks: false,
  // A busy machine must not pass for an endless loop, which would count as noticed.
  timeoutMS: 30_000,
  tempDirName: `.stryker-tmp/${name}`,
  cleanTempDir: "always",
  reporters: ["json", "progress-append-only"],
  jsonReporter: { fileName: reportFile },
};

await installPackages(join(root, TOOLS));
mkdirSync(output, { recursive: true });
writeFileSync(join(output, "options.json"), JSON.stringify(options));
const command = [join(root, TOOLS, "node_modules/.bin/stryker"), "run", join(output, "options.json")];
const env = { MUTATION_AREA: JSON.stringify({ packages, tests: area.tests, maxTurns: area.maxTurns }) };
if ((await run(`mutants of ${name}`, command, { env })) !== 0) process.exit(1);

const { total, survivors, unexplained, unused } = judge(readJson(reportFile), reasons);
for (const { file, location, change } of unexplained)
  console.error(`${file}:${location.start.line}: ${change}`);
const stale = isRepeat ? [] : unused;
for (const change of stale) console.error(`${reasonsFile}: remove what no longer survives: ${change}`);
const noticed = total - survivors.length;
console.log(
  `${name}: the tests notice ${noticed} of ${total} mutants (${((100 * noticed) / total).toFixed(1)} %)`,
);
if (unexplained.length > 0) console.error(`${unexplained.length} need a test, or a reason in ${reasonsFile}`);
if (total === 0 || unexplained.length + stale.length > 0) process.exitCode = 1;

/** The places of the mutants that the last run left without a test or a reason. Their files must not have changed. */
function lastSurvivors() {
  const { unexplained } = existsSync(reportFile) ? judge(readJson(reportFile), reasons) : { unexplained: [] };
  if (unexplained.length === 0) {
    console.error(`No run has left a survivor in ${name}. Run it without --survivors.`);
    process.exit(2);
  }
  return unexplained.map(
    ({ file, location: { start, end } }) =>
      `${file}:${start.line}:${start.column - 1}-${end.line}:${end.column - 1}`,
  );
}

/** @param {string} file */
function readJson(file) {
  return JSON.parse(readFileSync(file, "utf8"));
}
