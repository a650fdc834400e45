// Bundles the daemon into the few files that `bin` starts, because Node needs twice as long to load its 600 modules.
// The build runs this after the compiler, and the packages contain the same files.
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

const pathOf = (specifier) => fileURLToPath(import.meta.resolve(specifier));

/** Continues the compiler's source maps, so that those of the bundles lead to the TypeScript sources. */
const compilerMaps = {
  name: "compiler-maps",
  load: (id) =>
    existsSync(`${id}.map`)
      ? { code: readFileSync(id, "utf8"), map: readFileSync(`${id}.map`, "utf8") }
      : null,
};

await build({
  input: {
    corosync: pathOf("./dist/main.js"),
    // The daemon looks for the program of a service's child process under this name.
    "corosync-service": pathOf("@corosync/service/thread"),
  },
  platform: "node",
  // Koffi is optional and has a binary for each architecture, so it is loaded at run time.
  external: ["koffi"],
  plugins: [compilerMaps],
  // Every warning fails the build, and this one depends on the machine's load.
  checks: { pluginTimings: false },
  onLog: (_level, { message }) => {
    throw new Error(message);
  },
  output: {
    dir: pathOf("./programs"),
    cleanDir: true,
    chunkFileNames: "[name].js",
    // Node reads these files only with --enable-source-maps, so they cost a daemon nothing otherwise.
    sourcemap: true,
    sourcemapExcludeSources: true,
  },
});
