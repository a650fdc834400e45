// Bundles the programs and their imports into the few files that `bin` starts, because loading the client's 200 modules
// takes Node several times as long as running a tool. The bundles are CommonJS, which starts faster than ES modules, so
// no program may use top-level await. The build runs this after the compiler.
import { readdirSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

const compiled = fileURLToPath(new URL("dist/", import.meta.url));
const names = readdirSync(new URL("bin", import.meta.url)).map((file) => file.replace(".cjs", ""));

const programs = fileURLToPath(new URL("programs", import.meta.url));

rmSync(programs, { recursive: true, force: true });
// Each program is bundled by itself, because a shared file would make it load what only the others need.
for (const name of names) {
  await build({
    input: `${compiled}${name.replace("corosync-", "")}/main.js`,
    platform: "node",
    // Koffi is optional and has a binary for each architecture, so it is loaded at run time.
    external: ["koffi"],
    // A module is left out if nothing uses its exports, and so is a layout that nothing reads. Compiling the bundle is
    // the largest part of a tool's own time, and no module of these programs is imported only for its side effects.
    treeshake: { moduleSideEffects: false, manualPureFunctions: ["struct"] },
    // A slow machine must not fail the build.
    checks: { bundlerTimings: false },
    onLog: (_level, { message }) => {
      throw new Error(message);
    },
    output: {
      dir: programs,
      format: "cjs",
      comments: false,
      // A single other character would make V8 store and scan the whole file with two bytes for each character.
      charset: "ascii",
      // A real `import()` would start Node's loader of modules.
      dynamicImportInCjs: false,
      entryFileNames: `${name}.cjs`,
      chunkFileNames: `${name}.[name].cjs`,
    },
  });
}
