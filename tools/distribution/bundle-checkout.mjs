// Bundles what the tests start hundreds of times, because Node needs three times as long to load the single modules.
// The build runs this after the compiler. These files are not published: src/library-package.ts makes those that are.
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

const inPackages = (path) => fileURLToPath(new URL(`../../packages/${path}`, import.meta.url));

/** `threadFile` looks beside its own module first, as it does in a user's bundle. */
const THREADS = "support/dist/system";
const BUNDLES = [
  { name: "corosync-thread", entry: "embedded/dist/thread-main.js", folder: THREADS },
  { name: "corosync-store", entry: "replica/dist/thread-main.js", folder: THREADS },
  { name: "corosync-service", entry: "service/dist/service-main.js", folder: THREADS },
  { name: "corosync-sam", entry: "sam/dist/index.js", folder: "sam/dist" },
];

/** Git leaves these files in place, and a commit without this script would silently run them, as in `git bisect`. */
const STALE_CHECK = `import { existsSync as $exists } from "node:fs";
const $has = (path) => $exists(new URL("../../../../tools/distribution/" + path, import.meta.url));
if ($has("package.json") && !$has("bundle-checkout.mjs"))
  throw new Error("Another commit has built this file. Remove .turbo and packages/support/dist, and build again.");`;

for (const { name, entry, folder } of BUNDLES)
  await build({
    input: { [name]: inPackages(entry) },
    platform: "node",
    external: ["koffi"],
    // Every warning fails the build, and this one depends on the machine's load.
    checks: { bundlerTimings: false },
    onLog: (_level, { message }) => {
      throw new Error(message);
    },
    output: {
      dir: inPackages(folder),
      chunkFileNames: `${name}-[name].js`,
      comments: false,
      banner: folder === THREADS ? STALE_CHECK : "",
    },
  });
