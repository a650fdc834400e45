import { mergeConfig, type ViteUserConfig } from "vitest/config";
import { FROM_BUILD } from "./from-build.ts";

/** The nightly tests. Each file is a suite: `npm test -- NAME`. */
export default mergeConfig(FROM_BUILD, {
  test: {
    globalSetup: ["tools/test-run/build.ts", "tools/test-run/seed.ts"],
    setupFiles: "tools/test-run/failure-report.ts",
    name: "scenarios",
    include: ["tools/*/test/**/*.scenarios.ts"],
    fileParallelism: false,
    maxConcurrency: 3,
    teardownTimeout: 60_000,
  },
} satisfies ViteUserConfig);
