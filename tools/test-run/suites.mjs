// @ts-check
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { GC_OPTIONS, vitestOnNode } from "./commands.mjs";
import { AREAS } from "./mutation-areas.mjs";

/**
 * @typedef {object} Suite
 * @property {string} name the arguments of `npm test` that select it: one word, or two as in `node 26`
 * @property {string} [about] for `npm test -- --help`, where suites with the same first word share a line
 * @property {string} [parameter] what stands for the second word there, if one is required
 * @property {string[]} command
 * @property {boolean} [needsLab] whether it needs root and the packages of the interop tests
 * @property {string[]} [programs] what it needs besides, each from the Debian package of that name, or from docker.io
 * @property {boolean} [nightly] whether `npm test -- nightly` runs it
 * @property {boolean} [ci] whether it is a job of the hosted CI
 * @property {boolean} [background] whether the next suites start without waiting for it; it then has a low priority
 */

/** The oldest supported release of Node, and the newest release of its line. */
const NODES = ["26.0.0", "26"];
const SCENARIOS = ".scenarios.ts";
const LINE_OF_WORDS = /\S.{0,119}(?= |$)/g;
/** @type {Record<string, string[]>} */
const PROGRAMS = {
  newest: ["debootstrap"],
  "debian-12": ["debootstrap"],
  release: ["rpm"],
  "rpm-package": ["rpm", "rpmlint", "dnf", "zypper", "createrepo_c"],
  "routine-operations": ["corosync-qnetd"],
  sbd: ["sbd", "corosync-qnetd"],
  procedures: ["sbd", "corosync-qnetd"],
  systemd: ["corosync-qnetd"],
  alerts: ["prometheus"],
  exporter: ["prometheus", "rpm"],
  containers: ["debootstrap", "dockerd", "docker-compose"],
};

/** The stages of CI (test-run.mjs), and over how many hosted jobs vitest spreads the files of each. */
export const CI_STAGES = { checks: 1, unit: 2, simulations: 2, interop: 4, fuzz: 1 };
/** The tests of these folders have a hosted job of their own. */
const STORE = ["packages/replica/", "packages/adapters/", "packages/embedded/"];

/** Long tests with more cases than in CI: the variables that set their number, and the arguments of vitest. */
const SWEEPS = {
  merge: ["MERGE_SEEDS=1000", "merge.long"],
  unstable: ["HOST_SEEDS=1000", "lost-hosts.long", "-t", "unstable"],
  replay: ["REPLAY_SEEDS=1000", "replay.long"],
  slowdowns: ["SLOWDOWN_SEEDS=500", "slowdowns.long"],
  "service-history": ["SERVICE_SEEDS=1020", "service-history"],
  "service-sequences": ["SERVICE_DEPTH=3 SERVICE_SEQUENCES=5000", "sequences.long", "--testTimeout=1800000"],
};

/** What a release needs besides CI. docs/contributors/releasing.md has their times. */
const RELEASE_CHECK = [
  "release",
  "faults",
  "git-install",
  "debian-12",
  "rpm-package",
  "systemd",
  "alerts",
  "exporter",
  "upgrade",
  "newest",
  "routine-operations",
  "sbd",
  "procedures",
  "linearizability",
  "memory",
];
/**
 * This simulation has no time limit and needs one processor, while most other suites wait for their daemons. It must
 * start after `release`, which deletes the built modules.
 */
const IN_BACKGROUND = "faults";

/**
 * Lists everything that `npm test -- SUITE` can run.
 *
 * @param {string} root folder of the workspace
 * @param {string} [firstSeed] for the programs; tests read it from `TEST_SEED`
 * @returns {Suite[]}
 */
export function listSuites(root, firstSeed = "1") {
  const seed = ["--seed", firstSeed];
  const unit = ["run", "--config", "vitest.workspace.ts"];
  const interop = ["vitest", "run", "--config", "tools/test-run/vitest.interop.ts"];
  const withoutLong = ["env", "TESTS_LEFT_OUT=**/*.long.test.ts"];
  /** @param {string} name @param {string} about @param {string} program @param {string[]} args */
  const inLab = (name, about, program, ...args) => ({
    name,
    about,
    command: ["node", `tools/lab/dist/${program}/main.js`, ...args],
    needsLab: true,
  });
  /** @param {string} name @param {string} about @param {number} count of seeds */
  const simulation = (name, about, count) => ({
    name,
    about,
    command: ["node", ...GC_OPTIONS, `packages/simulator/dist/cli/${name}.js`, ...seed, `--seeds=${count}`],
  });
  /** @param {Suite} suite @param {string[]} args */
  const variant = (suite, ...args) => ({ ...withArguments(suite, args), name: `${suite.name} ${args[0]}` });
  const differential = simulation("differential", "simulates bad lines, and compares the delays with C", 200);
  const linearizability = inLab(
    "linearizability",
    "a map and a service under faults",
    "linearizability",
    ...seed,
  );
  /** @type {Suite[]} */
  const nightly = [
    { name: "unit", about: "the unit tests", command: [...withoutLong, "vitest", ...unit] },
    {
      name: "long",
      about: "the tests that take seconds, *.long.test.ts",
      command: ["vitest", ...unit, ".long.test.ts"],
    },
    ...Object.entries(SWEEPS).map(([name, [cases = "", ...args]]) => ({
      name: `sweep ${name}`,
      parameter: "NAME",
      about: "a long test with many more cases",
      command: ["env", ...cases.split(" "), "vitest", ...unit, ...args],
    })),
    ...NODES.map((version) => ({
      name: `node ${version}`,
      parameter: "VERSION",
      about: "the unit tests of packages/ and apps/ on another Node",
      command: [
        ...withoutLong,
        ...vitestOnNode(version),
        ...unit,
        join(root, "packages/"),
        join(root, "apps/"),
      ],
    })),
    ...Object.keys(AREAS).map((area) => ({
      name: `mutation ${area}`,
      parameter: "AREA",
      about: "checks that the tests notice small changes to the code",
      command: ["node", "tools/test-run/mutation.mjs", area],
    })),
    {
      name: "fuzz",
      about: "five minutes of fuzzing",
      command: ["node", "tools/fuzz/dist/main.js", "--seconds", "300", ...seed],
    },
    {
      name: "model",
      about: "checks models of safe packets and of the replica protocol",
      command: [
        "sh",
        "-c",
        'node "$0" && node "$@"',
        "packages/totem/model/safe-packets.mjs",
        "packages/replica/model/check.mjs",
      ],
      programs: ["spin", "gcc"],
    },
    simulation("faults", "simulates faults, and compares the lost hosts with C", 900),
    differential,
    variant(differential, "--slow", "--seeds=100"),
    inLab("comparison", "such cases on real daemons, ours and C", "comparison", ...seed),
    inLab("memory", "looks for leaks while members come and go", "stress", "--churn", ...seed),
    inLab("doctor", "asks corosync-doctor about injected faults", "doctor"),
    linearizability,
    variant(linearizability, "--embedded"),
    variant(linearizability, "--c-daemons"),
    {
      name: "interop-all",
      about: "mixed rings with C Corosync, in all variants",
      command: ["env", "COROSYNC_INTEROP_ALL=1", ...interop],
      needsLab: true,
    },
    ...scenarios(root),
  ];
  return [
    {
      name: "changed",
      about: "the unit tests that your changes since main can affect",
      command: [...withoutLong, "node", "tools/test-run/changed.mjs", "vitest", ...unit],
    },
    ...nightly.map((suite) => ({ ...suite, nightly: true })),
    { name: "interop", about: "the variants that the seed chooses", command: interop, needsLab: true },
    // C occasionally breaks virtual synchrony by itself (spec totem 19).
    inLab("stress", "interop's random faults, with your options", "stress", "--no-synchrony-with-c", ...seed),
    ...ciJobs(),
  ];
}

/** @param {Suite} suite @param {string[]} args @returns {Suite} */
function withArguments(suite, args) {
  return { ...suite, command: [...suite.command, ...args] };
}

/** @returns {Suite[]} the parts of `CI=true npm test`, for as many machines */
function ciJobs() {
  /** @param {string} name @param {string[]} args @param {string[]} [env] */
  const job = (name, args, env = []) => ({
    name: `ci ${name}`,
    parameter: "JOB",
    about: "a job of the hosted CI",
    command: ["env", "CI=true", ...env, "node", "tools/test-run/test-run.mjs", ...args],
    ci: true,
  });
  const withoutStore = `TESTS_LEFT_OUT=${STORE.map((folder) => `${folder}**`).join(" ")}`;
  const stages = Object.entries(CI_STAGES).flatMap(([stage, count]) =>
    Array.from({ length: count }, (_, i) => {
      const env = stage === "unit" ? [withoutStore] : [];
      return count === 1
        ? job(stage, [stage], env)
        : job(`${stage}-${i + 1}`, [stage, `--shard=${i + 1}/${count}`], env);
    }),
  );
  return [...stages, job("store", ["unit", ...STORE])];
}

/**
 * Every `*.scenarios.ts` file is a suite, so that none can be forgotten.
 *
 * @param {string} root
 * @returns {Suite[]}
 */
function scenarios(root) {
  return readdirSync(join(root, "tools"))
    .map((tool) => `tools/${tool}/test`)
    .filter((folder) => existsSync(join(root, folder)))
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
        .filter((file) => file.endsWith(SCENARIOS))
        .map((file) => ({
          name: file.slice(0, -SCENARIOS.length),
          command: ["vitest", "run", "--config", "tools/test-run/vitest.scenarios.ts", `${folder}/${file}`],
          needsLab: true,
          programs: PROGRAMS[file.slice(0, -SCENARIOS.length)] ?? [],
        })),
    );
}

/**
 * Reads the arguments of `npm test`: the names of suites, or one name and the arguments of that suite.
 *
 * @param {Suite[]} suites
 * @param {string[]} args
 * @returns {Suite[]}
 * @throws {Error} that lists the choices, if a name is unknown
 */
export function selectSuites(suites, args) {
  /** @param {string} name @returns {Suite[]} */
  const named = (name) =>
    name === "release-check"
      ? RELEASE_CHECK.flatMap(named).map((suite) => ({ ...suite, background: suite.name === IN_BACKGROUND }))
      : suites.filter((suite) => (name === "nightly" ? suite.nightly : suite.name === name));
  /** @type {Suite[]} */
  const selected = [];
  const rest = [...args];
  while (rest.length > 0) {
    const words = [2, 1].find((count) => named(rest.slice(0, count).join(" ")).length > 0);
    if (words === undefined) break;
    selected.push(...named(rest.splice(0, words).join(" ")));
  }
  const [unknown] = rest;
  if (unknown === undefined || selected.length === 1)
    return selected.map((suite) => withArguments(suite, rest));
  const choices = suites.flatMap(({ name }) => (name.startsWith(`${unknown} `) ? name.split(" ")[1] : []));
  if (choices.length > 0) throw new Error(`${unknown} needs one of: ${choices.join(", ")}`);
  throw new Error(`${unknown === "--help" ? "" : `there is no suite ${unknown}\n`}${usage(suites)}`);
}

/** @param {Suite[]} suites */
function usage(suites) {
  /** @param {Omit<Suite, "command">} suite */
  const line = ({ name, parameter = "", about, needsLab }) =>
    `  ${`${name.split(" ")[0]} ${parameter}`.padEnd(17)}${about}${needsLab ? "; needs root" : ""}`;
  const others = suites.filter(({ about }) => !about).map(({ name }) => name);
  return [
    "usage: npm test [-- SUITE... | -- SUITE ARGUMENT...]",
    ...new Set(suites.filter(({ about }) => about).map(line)),
    line({ name: "release-check", about: "what a release needs besides CI", needsLab: true }),
    line({ name: "nightly", about: "the nightly jobs, with a new seed; takes many hours", needsLab: true }),
    ...(`Files *${SCENARIOS}, which need root: ${others.join(" ")}`.match(LINE_OF_WORDS) ?? []),
  ].join("\n");
}
