import { readFileSync } from "node:fs";
import { rolldown } from "rolldown";
import { shellCommandOf } from "./launcher.ts";

/**
 * Bundles programs and their imports into a few files, which Node starts in half the time that it needs for hundreds.
 * Code that several programs use goes into shared files.
 *
 * @param entries maps names to entry files; each gets a file `NAME.js` in `folder`
 * @throws when something that they import is missing
 */
export async function bundle(entries: ReadonlyMap<string, string>, folder: string): Promise<void> {
  const bundled = await rolldown({
    input: Object.fromEntries(entries),
    platform: "node",
    // koffi is loaded at run time, if it is installed, because its binaries depend on the processor.
    external: ["koffi"],
    onLog: (_level, { message }) => {
      throw new Error(message);
    },
  });
  await bundled.write({
    dir: folder,
    entryFileNames: "[name].js",
    chunkFileNames: "[name].js",
    // The bundler keeps an entry's shebang line, but not the comment that follows it.
    postBanner: ({ isEntry, name }) =>
      isEntry ? shellCommandOf(readFileSync(entries.get(name)!, "utf8")) : "",
  });
  await bundled.close();
}
