// @ts-check
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { GC_OPTIONS, vitestOnNode } from "./commands.mjs";
import { AREAS } from "./mutation-areas.mjs";

/**
 * @typedef {object} Suite
 * @property {string} name
 * @property {string} about one line for `npm test -- --help`
 * @property {string[]} command
 * @property {boolean} [needsLab] whether it needs root and the packages of the interop tests
 * @property {string[]} [programs] what it needs besides, each from the Debian package of that name, or from docker.io
 * @property {boolean} [simulates] whether it only simulates, and therefore runs on the faster Node of the packages
 * @property {boolean} [nightly] whether `npm test -- nightly` runs it
 * @property {boolean} [ci] whether it is a job of the hosted CI
 */

/**
 * The oldest supported releases of Node 20, 22 and 24, and the newest of 24 and 26; the other releases lie between these.
 * The store needs `crc32` of 22.2.
 */
const NODES = ["20.19.0", "22.2.0", "24.0.0", "24", "26"];
const SCENARIOS = ".scenarios.ts";
/** @type {Record<string, string[]>} */
const PROGRAMS = {
  newest: ["debootstrap"],
  "debian-12": ["debootstrap"],
  "debian-13-node": ["debootstrap"],
  release: ["rpm"],
  "rpm-package": ["rpm", "rpmlint", "dnf", "zypper", "createrepo_c"],
  "routine-operations": ["corosync-qnetd"],
  sbd: ["sbd", "corosync-qnetd"],
  systemd: ["corosync-qnetd"],
  containers: ["debootstrap", "dockerd", "docker-compose"],
};

/** The stages of CI (test-run.mjs), and over how many hosted jobs vitest spreads the files of each. */
export const CI_STAGES = { checks: 1, unit: 2, sockets: 1, simulations: 2, interop: 4, fuzz: 1 };
/** The tests of these folders have a hosted job of their own. */
const STORE = ["packages/replica/", "packages/adapters/", "packages/embedded/"];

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
  /** @param {string} program */
  const simulate = (program) => ["node", ...GC_OPTIONS, `packages/simulator/dist/cli/${program}.js`];
  const differential = simulate("differential");
  /** @type {Suite[]} */
  const nightly = [
    { name: "unit", about: "the unit tests", command: [...withoutLong, "vitest", ...unit] },
    {
      name: "long",
      about: "the tests that take seconds, *.long.test.ts",
      command: ["vitest", ...unit, ".long.test.ts"],
    },
    {
      name: "fuzz",
      about: "five minutes of fuzzing (docs/contributors/testing.md)",
      command: ["node", "tools/fuzz/dist/main.js", "--seconds", "300", ...seed],
    },
    ...Object.keys(AREAS).map((area) => ({
      name: `mutation-${area}`,
      about: "mutation testing (docs/contributors/testing.md)",
      command: ["node", "tools/test-run/mutation.mjs", area],
    })),
    {
      name: "differential",
      simulates: true,
      about: "simulates long, narrow and lossy lines under load, and compares delays and throughput with C",
      command: [...differential, ...seed, "--seeds", "200"],
    },
    {
      name: "differential-slow",
      simulates: true,
      about: "the same, with slow processors and rings of 16",
      command: [...differential, "--slow", ...seed, "--seeds", "100"],
    },
    {
      name: "merge",
      simulates: true,
      about: "simulates 1,000 cases of random cuts, after which the nodes must merge",
      command: ["env", "MERGE_SEEDS=1000", "vitest", ...unit, "merge.long"],
    },
    {
      name: "unstable",
      simulates: true,
      about: "simulates 1,000 clusters in which an unstable minority must not stop the others",
      command: ["env", "HOST_SEEDS=1000", "vitest", ...unit, "lost-hosts.long", "-t", "unstable"],
    },
    {
      name: "faults",
      simulates: true,
      about: "simulates 900 drawn faults, and compares the lost hosts and the downtime with C",
      command: [...simulate("faults"), ...seed, "--seeds", "900"],
    },
    {
      name: "service-history",
      simulates: true,
      about: "simulates a service on 1,020 seeds, with cuts, restarts, lost disks and upgrades",
      command: ["env", "SERVICE_SEEDS=1020", "vitest", ...unit, "service-history"],
    },
    {
      name: "service-sequences",
      about: "every sequence of three commands and faults on a service; CI takes two",
      command: ["env", "SERVICE_DEPTH=3", "vitest", ...unit, "all-sequences", "--testTimeout=1800000"],
    },
    {
      name: "replay",
      simulates: true,
      about: "simulates 1,000 clusters whose network sends earlier packets again",
      command: ["env", "REPLAY_SEEDS=1000", "vitest", ...unit, "replay.long"],
    },
    {
      name: "model",
      about: "checks models of the rule for safe packets and, with Spin, of the replica protocol",
      command: [
        "sh",
        "-c",
        'node "$0" && node "$@"',
        "packages/totem/model/safe-packets.mjs",
        "packages/replica/model/check.mjs",
      ],
      programs: ["spin", "gcc"],
    },
    ...NODES.map((version) => ({
      name: `node-${version}`,
      about: `the unit tests of packages/ and apps/ on Node ${version}`,
      command: [
        ...withoutLong,
        ...vitestOnNode(version),
        ...unit,
        join(root, "packages/"),
        join(root, "apps/"),
      ],
    })),
    {
      name: "interop-all",
      about: "the interop tests in all their variants",
      command: ["env", "COROSYNC_INTEROP_ALL=1", ...interop],
      needsLab: true,
    },
    ...scenarios(root),
    // C occasionally breaks virtual synchrony by itself: see docs/administrators/compatibility.md.
    inLab(
      "stress",
      "2 C nodes and 3 of ours under kills, pauses, partitions and loss",
      "stress",
      "--no-synchrony-with-c",
      ...seed,
    ),
    inLab(
      "memory",
      "measures the memory of daemons while a member and clients come and go",
      "stress",
      "--churn",
      ...seed,
    ),
    inLab(
      "comparison",
      "40 random cases on real daemons, ours and C (docs/contributors/testing.md)",
      "comparison",
      ...seed,
    ),
    inLab(
      "doctor",
      "injects faults, asks corosync-doctor for their causes, and writes docs/administrators/doctor.md",
      "doctor",
    ),
    inLab(
      "linearizability",
      "checks ten minutes of reads and writes of a map under faults",
      "linearizability",
      ...seed,
    ),
    inLab("linearizability-embedded", "the same on embedded nodes", "linearizability", "--embedded", ...seed),
    inLab("linearizability-on-c", "the same on C daemons", "linearizability", "--c-daemons", ...seed),
  ];
  return [
    {
      name: "changed",
      about: "the unit tests of the packages that differ from main, and of those that depend on them",
      command: [...withoutLong, "node", "tools/test-run/changed.mjs", "vitest", ...unit],
    },
    {
      name: "interop",
      about: "mixed rings with C Corosync; the seed chooses which hosts run C",
      command: interop,
      needsLab: true,
    },
    ...nightly.map((suite) => ({ ...suite, nightly: true })),
    ...ciJobs(),
  ];
}

/** @returns {Suite[]} the parts of `CI=true npm test`, for as many machines */
function ciJobs() {
  /** @param {string} name @param {string[]} args @param {string[]} [env] */
  const job = (name, args, env = []) => ({
    name: `ci-${name}`,
    about: `a job of CI: ${args.join(" ")}`,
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
          about: `${folder}/${file}`,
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
 * @throws {Error} that lists the suites, if a name is unknown
 */
export function selectSuites(suites, args) {
  /** @param {string} name */
  const named = (name) =>
    suites.filter((suite) => (name === "nightly" ? suite.nightly : suite.name === name));
  const unknown = args.find((name) => named(name).length === 0);
  if (unknown === undefined) return args.flatMap(named);
  const first = suites.find(({ name }) => name === args[0]);
  if (first !== undefined && unknown === args[1])
    return [{ ...first, command: [...first.command, ...args.slice(1)] }];
  const nightly = {
    name: "nightly",
    about: "all of these but changed, interop and ci-*, with new seeds; takes hours",
    needsLab: true,
  };
  throw new Error(
    [
      ...(unknown === "--help" ? [] : [`there is no suite ${unknown}`]),
      "usage: npm test [-- SUITE... | -- SUITE ARGUMENT...]",
      ...[...suites, nightly].map(
        ({ name, about, needsLab }) => `  ${name.padEnd(32)}${about}${needsLab ? "; needs root" : ""}`,
      ),
    ].join("\n"),
  );
}
