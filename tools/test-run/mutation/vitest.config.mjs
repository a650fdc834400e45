// StrykerJS runs this in a copy of the area's packages, where the workspace's links would lead back to the originals.
import { readFileSync } from "node:fs";
import { resolve } from "node:path";

const { packages, tests, maxTurns } = JSON.parse(process.env.MUTATION_AREA);

const alias = packages.flatMap((folder) => {
  const { name, exports = {} } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
  return Object.entries(exports).map(([entry, targets]) => ({
    find: new RegExp(`^${name}${entry.slice(1)}$`),
    replacement: resolve(folder, targets["@corosync/source"] ?? targets),
  }));
});

export default {
  resolve: { alias },
  test: {
    include: tests,
    tags: [{ name: "slow" }],
    setupFiles: [
      "tools/test-run/setup.ts",
      "tools/test-run/mutation/no-shrinking.mjs",
      ...(maxTurns ? ["tools/test-run/mutation/turn-limit.mjs"] : []),
    ],
    sequence: { setupFiles: "list" },
    // A test that a busy machine delays would count as having noticed its mutant. StrykerJS has its own limit.
    testTimeout: 0,
    hookTimeout: 0,
    // Modules are loaded anew for each mutant, and Node loads built ones faster than vitest does.
    isolate: false,
    server: { deps: { external: [/\/dist\//] } },
  },
};
