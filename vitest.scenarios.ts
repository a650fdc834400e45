import { defineConfig } from "vitest/config";

/**
 * Tests with C Corosync that run when somebody asks: recorded scenarios the other way round than the interop tests have
 * them, and the newest release of C.
 */
export default defineConfig({
  ssr: { resolve: { conditions: ["@corosync/source"] } },
  test: {
    globalSetup: "tools/test-run/seed.ts",
    name: "scenarios",
    include: ["tools/*/test/**/*.scenarios.ts"],
    fileParallelism: false,
    maxConcurrency: 3,
    teardownTimeout: 60_000,
  },
});
