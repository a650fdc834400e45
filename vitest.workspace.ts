import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { defineConfig, mergeConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { GC_OPTIONS } from "./tools/test-run/commands.mjs";
import { FROM_BUILD } from "./tools/test-run/from-build.ts";

const PARENTS = ["packages", "apps", "tools"];
export const ALL = `{${PARENTS}}/*/**/*.test.ts`;
/** These replace modules with `vi.mock` or `vi.doMock`, which other files must not see. */
const MOCKING = "**/{openssl-lacking,service-file,journal-file,cluster-setup.long}.test.ts";
/** These run in virtual time and only compute, so CI gives them the processor time that other tests leave. */
export const SIMULATIONS = "packages/simulator/test/*.long.test.ts";
export const SIMULATION_TIMEOUT_MS = 600_000;

/** Mocks and the watch mode need the sources. */
const FROM_SOURCES = { ssr: { resolve: { conditions: ["@corosync/source"] } } };

/** The patterns that `npm test` leaves out, separated by spaces; set by tools/test-run. */
const leftOut = process.env["TESTS_LEFT_OUT"]?.split(" ") ?? [];
const areAllShort = leftOut.includes("**/*.long.test.ts");

/** The settings that all runs of unit tests share. */
export function project(
  name: string,
  include: string,
  exclude: string[] = [],
): TestProjectInlineConfiguration {
  const simulates = name === "simulations" || name === "simulator";
  return mergeConfig(name === "shared" || simulates ? FROM_BUILD : FROM_SOURCES, {
    test: {
      name,
      include: [include],
      exclude: ["**/*.interop.test.ts", "**/{dist,node_modules,template}/**", ...leftOut, ...exclude],
      // Loading all modules anew for each file took more than half of the time. A test leaves no state in one.
      isolate: include === MOCKING,
      // Short tests end before the time that V8 spends on inlining pays off.
      execArgv: areAllShort ? [...GC_OPTIONS, "--no-turbo-inlining"] : GC_OPTIONS,
      tags: [{ name: "slow", description: "left out of the quick run of `npm test`" }],
      setupFiles: ["tools/test-run/setup.ts", "tools/test-run/failure-report.ts"],
      // Generous, because the only thing that a slow machine should change is how long it takes. Simulations may
      // have to wait for a processor, too.
      testTimeout: simulates ? SIMULATION_TIMEOUT_MS : 60_000,
      hookTimeout: 60_000,
    },
  } satisfies TestProjectInlineConfiguration);
}

/** Projects share neither workers nor transformed modules, so a run of everything has as few as possible. */
const byKind = () => [
  project("shared", ALL, [MOCKING, SIMULATIONS]),
  project("isolated", MOCKING),
  project("simulations", SIMULATIONS),
];

const byFolder = () =>
  PARENTS.flatMap((parent) =>
    readdirSync(parent, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => project(name, `${parent}/${name}/**/*.test.ts`)),
  );

/**
 * The unit tests. With `--project`, every package, app and tool is a project, named after its folder:
 * `npx vitest run --config vitest.workspace.ts --project totem`. It then imports the sources. Otherwise tests use
 * the build, which is brought up to date; so do simulations, and the programs that tests start.
 */
export default defineConfig({
  test: {
    globalSetup: ["tools/test-run/build.ts", "tools/test-run/seed.ts"],
    // One less than there are processors, which is the default, leaves one of two idle: many tests wait for daemons.
    maxWorkers: Math.max(2, availableParallelism() - 1),
    projects: process.argv.some((arg) => arg.startsWith("--project")) ? byFolder() : byKind(),
  },
});
