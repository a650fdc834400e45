import { mergeConfig, type ViteUserConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { FROM_BUILD } from "./from-build.ts";

const ALL = "{packages,apps,tools}/*/{src,test}/**/*.interop.test.ts";
const named = (...names: string[]) => names.map((name) => ALL.replace("*.interop", `${name}.interop`));

/** These measure time, or have a short token timeout under load. `lab` watches the cleanup that every new lab does. */
const TIMED = named(
  "c-clients",
  "comparison",
  "cpg-during-sync",
  "doctor",
  "exporter-page",
  "failures",
  "lab",
  "load-test",
  "ping-heuristic",
  "slow-link",
);
/** These keep a processor busy, but do not depend on how quickly a token comes round. */
const BUSY = named(
  "busy-clients",
  "chat-example",
  "config-fuzz",
  "cpg-in-flight",
  "cpg-long-messages",
  "debian-package",
  "doctor-other-user",
  "example-page",
  "replica-storage",
  "replicas",
  "stress",
  "takeover",
  "total-order",
  "unit-start",
);
/** These run up to three clusters at a time, with `describe.concurrent`. */
const CONCURRENT = named(
  "distribution-files",
  "host-names",
  "host-network",
  "interface-down",
  "knet",
  "knet-settings",
  "one-way-link",
  "quorum-scenarios",
);

/** The groups run in turn, each with `maxWorkers` files at a time. CI starts the simulations after the early ones. */
const GROUPS = [
  { name: "early-busy", include: BUSY, maxWorkers: 2 },
  // All others run one cluster at a time, send little and mostly wait.
  { name: "early-waiting", include: [ALL], exclude: [...TIMED, ...BUSY, ...CONCURRENT], maxWorkers: 4 },
  { name: "concurrent", include: CONCURRENT, maxWorkers: 2 },
  { name: "timed", include: TIMED, maxWorkers: 1 },
];

/** These short files last long and are mostly idle. Vitest would start them last, with nothing left to run beside them. */
const SLOW = /\/(stress|pacemaker|partition|ykd)\.interop\.test\.ts$/;

class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => Number(!SLOW.test(moduleId));
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

/** Tests with C Corosync. They lay out network namespaces and start daemons, and wait for real token timeouts. */
export default mergeConfig(FROM_BUILD, {
  test: {
    globalSetup: ["tools/test-run/build.ts", "tools/test-run/seed.ts"],
    setupFiles: "tools/test-run/failure-report.ts",
    maxConcurrency: 3,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    teardownTimeout: 60_000,
    sequence: { sequencer: SlowFirst },
    projects: GROUPS.map((group, i) => ({
      extends: true,
      test: { ...group, sequence: { groupOrder: i + 1 } },
    })),
  },
} satisfies ViteUserConfig);
