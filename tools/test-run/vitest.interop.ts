import { mergeConfig, type ViteUserConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { FROM_BUILD } from "./from-build.ts";

const ALL = "{packages,apps,tools}/*/{src,test}/**/*.interop.test.ts";
/** These do not depend on how quickly a token comes round, so two of them run at a time. */
const TOLERANT =
  "{packages,apps,tools}/*/test/{doctor-other-user,stress,busy-clients,debian-package,unit-start,config-fuzz,libqb,example-page,chat-example,replicas}.interop.test.ts";
/**
 * Each of these runs one cluster at a time, sends little and mostly waits. Three of them run side by side, which is as
 * many clusters as a file with `describe.concurrent` runs.
 */
const WAITING = [
  "addressing",
  "cfg",
  "configuration-map",
  "corosync-2-file",
  "cpg-merge",
  "cpg-partitions",
  "cpg-processes",
  "daemon-log",
  "firewall",
  "interface-late",
  "knet-live",
  "member-list",
  "membership",
  "pacemaker",
  "partition",
  "quarantine",
  "quorum-votes",
  "rollout",
  "tools-without-ring",
  "transports",
  "unlisted-member",
  "ykd",
].map((name) => `tools/lab/test/${name}.interop.test.ts`);

/** These short files last long and are mostly idle. Vitest would start them last, with nothing left to run beside them. */
const SLOW = /\/(stress|pacemaker|partition|ykd)\.interop\.test\.ts$/;

class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => Number(!SLOW.test(moduleId));
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

/**
 * Tests with C Corosync. They lay out network namespaces and start daemons, and wait for real token timeouts.
 * A file that is not listed above runs alone. Within a file some tests run side by side: `describe.concurrent`.
 */
export default mergeConfig(FROM_BUILD, {
  test: {
    globalSetup: ["tools/test-run/build.ts", "tools/test-run/seed.ts"],
    setupFiles: "tools/test-run/failure-report.ts",
    // More would keep two processors busy, and nodes would miss tokens.
    maxConcurrency: 3,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    teardownTimeout: 60_000,
    sequence: { sequencer: SlowFirst },
    projects: [
      {
        extends: true,
        test: { name: "tolerant", include: [TOLERANT], maxWorkers: 2, sequence: { groupOrder: 1 } },
      },
      {
        extends: true,
        test: { name: "waiting", include: WAITING, maxWorkers: 3, sequence: { groupOrder: 2 } },
      },
      {
        extends: true,
        test: {
          name: "interop",
          include: [ALL],
          exclude: [TOLERANT, ...WAITING],
          maxWorkers: 1,
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
} satisfies ViteUserConfig);
