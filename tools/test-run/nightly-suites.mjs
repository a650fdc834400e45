// @ts-check
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { vitestOnNode } from "./commands.mjs";
import { AREAS } from "./mutation-areas.mjs";

/**
 * @typedef {object} Suite
 * @property {string} name
 * @property {string[]} command
 * @property {boolean} needsLab whether it needs root and the packages of the interop tests
 * @property {string[]} [programs] what it needs besides, each from the Debian package of that name, or from docker.io
 */

const SCENARIOS = ".scenarios.ts";
/** @type {Record<string, string[]>} */
const PROGRAMS = {
  newest: ["debootstrap"],
  "debian-12": ["debootstrap"],
  "rpm-package": ["rpm", "rpmlint"],
  containers: ["debootstrap", "dockerd", "docker-compose"],
};

/**
 * Lists the suites that CI does not run. Every `*.scenarios.ts` file is one, so that none can be forgotten.
 *
 * @param {string} root folder of the workspace
 * @returns {Suite[]}
 */
export function nightlySuites(root) {
  const scenarios = readdirSync(join(root, "tools"))
    .map((tool) => `tools/${tool}/test`)
    .filter((folder) => existsSync(join(root, folder)))
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
        .filter((file) => file.endsWith(SCENARIOS))
        .map((file) => ({
          name: file.slice(0, -SCENARIOS.length),
          command: ["vitest", "run", "--config", "vitest.scenarios.ts", `${folder}/${file}`],
          needsLab: true,
          programs: PROGRAMS[file.slice(0, -SCENARIOS.length)] ?? [],
        })),
    );
  const unitTests = ["run", "--config", "vitest.workspace.ts", join(root, "packages/")];
  const onNode24 = ["env", "TESTS_LEFT_OUT=**/*.long.test.ts", ...vitestOnNode(24), ...unitTests];
  return [
    { name: "mutants", command: script("simulate:mutants"), needsLab: false },
    ...Object.keys(AREAS).map((area) => ({
      name: `mutation-${area}`,
      command: script("test:mutation", area),
      needsLab: false,
    })),
    { name: "differential", command: script("simulate:differential", "--seeds", "100"), needsLab: false },
    { name: "model", command: script("test:model"), needsLab: false, programs: ["spin", "gcc"] },
    { name: "node-24", command: onNode24, needsLab: false },
    ...scenarios,
    { name: "doctor", command: script("test:doctor"), needsLab: true },
    { name: "linearizability", command: script("test:linearizability"), needsLab: true },
    {
      name: "linearizability-embedded",
      command: script("test:linearizability", "--embedded"),
      needsLab: true,
    },
    { name: "linearizability-on-c", command: script("test:linearizability", "--c-daemons"), needsLab: true },
  ];
}

/** @param {string} name @param {string[]} args */
function script(name, ...args) {
  return ["npm", "run", "--silent", name, "--", ...args];
}

/**
 * @param {Suite[]} suites
 * @param {string[]} names
 * @returns {Suite[]} those with one of the names; all if there is no name
 * @throws {Error} that lists the suites, if a name is unknown
 */
export function selectSuites(suites, names) {
  const known = suites.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown === undefined) return suites.filter(({ name }) => names.length === 0 || names.includes(name));
  throw new Error(
    `there is no suite ${unknown}\nusage: npm run test:nightly -- [SUITE]...\nsuites: ${known.join(", ")}`,
  );
}
