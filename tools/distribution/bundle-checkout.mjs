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
    output: { dir: inPackages(folder), chunkFileNames: `${name}-[name].js`, comments: false },
  });
