import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { root } from "./commands.mjs";

const ONLY_IMPORTS = "packages/totem/src/ring/rtt-estimator.test.ts";
const STARTS_PROCESS = "apps/tools/test/closed-pipe.test.ts";
const LONG = "packages/replica/test/exit.long.test.ts";

it("npm run test-file builds only for the files that may use the build", { tags: "slow" }, () => {
  // Turbo is replaced by a program that always fails, so a file fails if it asks for the build.
  const env = {
    ...process.env,
    TURBO_BINARY_PATH: "/usr/bin/false",
    TESTS_LEFT_OUT: undefined,
    NO_COLOR: "1",
  };
  const args = ["run", "test-file", "--", "--reporter=default", ONLY_IMPORTS, STARTS_PROCESS, LONG];
  const { stdout, stderr } = spawnSync("npm", args, { cwd: root, env, encoding: "utf8" });
  expect(stdout).toContain(`✓ |unit| ${ONLY_IMPORTS}`);
  expect(stdout).toContain(`${STARTS_PROCESS} (1 test | 1 failed)`);
  expect(stdout).toContain(`${LONG} (0 test)`);
  expect(stderr).toMatch(/failed: .*turbo run build/);
});
