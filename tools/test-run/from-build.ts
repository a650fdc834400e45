import { dirname, relative, resolve } from "node:path";
import type { ViteUserConfig } from "vitest/config";
import { root } from "./commands.mjs";

const SOURCE = /^((?:packages|apps|tools)\/[^/]+)\/src\/(.+)(?<!\.test)\.ts$/;

/**
 * Makes tests import the compiled modules in place of the sources. Node loads those itself, whereas vitest would
 * compile the sources a second time, into slower code. `vi.mock` has no effect on their imports.
 */
export const FROM_BUILD: ViteUserConfig = {
  plugins: [
    {
      name: "from-build",
      enforce: "pre",
      resolveId(id, importer) {
        if (importer === undefined || !id.startsWith(".")) return null;
        const path = relative(root, resolve(dirname(importer), id));
        return SOURCE.test(path) ? resolve(root, path.replace(SOURCE, "$1/dist/$2.js")) : null;
      },
    },
  ],
  test: { server: { deps: { external: [/\/dist\/.*\.js$/] } } },
};
