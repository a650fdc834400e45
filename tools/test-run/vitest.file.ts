import { join } from "node:path";
import { defineConfig, mergeConfig } from "vitest/config";
import { ALL, project, SIMULATION_TIMEOUT_MS, SIMULATIONS } from "../../vitest.workspace.ts";
import { root } from "./commands.mjs";

/** Each file, and each run in watch mode, gets a new worker, which decides again whether to build. */
const ON_DEMAND = { setupFiles: ["tools/test-run/build-on-demand.ts"], isolate: true };

/** `npm run test-file`: the tests import the sources, and the build runs only for those that need it. */
export default defineConfig({
  test: {
    globalSetup: ["tools/test-run/seed.ts"],
    // A build must not replace the programs that another file is running.
    maxWorkers: 1,
    // Vitest knows which modules a test imports, but not which programs it starts.
    forceRerunTriggers: [join(root, "{packages,apps,tools,examples}/*/src/**")],
    projects: [
      mergeConfig(project("unit", ALL, [SIMULATIONS]), { test: ON_DEMAND }),
      mergeConfig(project("long simulations", SIMULATIONS), {
        test: { ...ON_DEMAND, testTimeout: SIMULATION_TIMEOUT_MS },
      }),
    ],
  },
});
