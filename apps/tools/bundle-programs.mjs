// Bundles the programs and their imports into the few files that `bin` starts, because loading the client's 200 modules
// takes Node several times as long as running a tool. The bundles are CommonJS, which starts faster than ES modules, so
// no program may use top-level await. `npm run compile` runs this after the compiler.
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

const MAIN = "-main.js";
const compiled = fileURLToPath(new URL("dist/", import.meta.url));
const mains = readdirSync(compiled).filter((file) => file.endsWith(MAIN));

const programs = await rolldown({
  input: Object.fromEntries(mains.map((file) => [file.slice(0, -MAIN.length), compiled + file])),
  platform: "node",
  // Koffi is optional and has a binary for each architecture, so it is loaded at run time.
  external: ["koffi"],
  onLog: (_level, { message }) => {
    throw new Error(message);
  },
});
await programs.write({
  dir: fileURLToPath(new URL("programs", import.meta.url)),
  format: "cjs",
  comments: false,
  entryFileNames: "[name].cjs",
  chunkFileNames: "[name].cjs",
  cleanDir: true,
});
await programs.close();
