import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { VERSION as ROLLDOWN_VERSION } from "rolldown";
import { installInto } from "./install-into.ts";
import { readManifest } from "./package-closure.ts";

/** The name in examples/service, which is the template. */
const EXAMPLE_NAME = "addresses";

/**
 * Makes a project with a service that is named after its folder, installs its packages, and builds it.
 * @param root the root folder of the built workspace
 * @throws Error if the folder exists or its name is invalid, or if a step fails; no files remain
 */
export async function createService(root: string, folder: string): Promise<void> {
  const name = basename(folder);
  if (!/^[a-z0-9][a-z0-9_-]{0,63}$/.test(name))
    throw new Error(
      `"${name}" is not a valid name for a service: use up to 64 lowercase letters, digits, "-" and "_"`,
    );
  if (existsSync(folder)) throw new Error(`${folder} exists already. Name a new folder.`);
  const { devDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const manifest = {
    name,
    version: "1.0.0",
    type: "module",
    // A program may have the libraries under either name. The bundle needs neither, and TypeScript tries both.
    exports: { types: "./dist/service.d.ts", default: `./dist/${name}.mjs` },
    imports: { "#corosync/*": { types: ["@corosync/*", "corosync/*"] } },
    files: ["dist", "!dist/*.test.*"],
    scripts: {
      build: "tsc && rolldown --config",
      test: "npm run build && node --enable-source-maps --test dist/service.test.js",
      prepack: "npm run build",
    },
    dependencies: { valibot: "^1.6.0" },
    // The tarballs in `vendor` are only for development.
    peerDependencies: { "@corosync/service": `^${readManifest(join(root, "packages", "service")).version}` },
    peerDependenciesMeta: { "@corosync/service": { optional: true } },
    devDependencies: {
      "@types/node": devDependencies["@types/node"],
      rolldown: `^${ROLLDOWN_VERSION}`,
      typescript: devDependencies.typescript,
    },
  };
  const rename = (file: string, before: string) => {
    const path = join(folder, file);
    writeFileSync(path, readFileSync(path, "utf8").replaceAll(before + EXAMPLE_NAME, before + name));
  };
  try {
    cpSync(join(root, "examples", "service"), folder, { recursive: true });
    rename("src/service.ts", 'name: "');
    rename("README.md", "/");
    rename("rolldown.config.mjs", "/");
    writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
    writeFileSync(join(folder, ".gitignore"), "node_modules/\ndist/\n");
    await installInto(
      root,
      folder,
      ["service", "client", "embedded", "simulator"].map((each) => `@corosync/${each}`),
      ["--save-dev"],
    );
    execFileSync("npm", ["run", "build", "--silent", "--prefix", folder], { stdio: "inherit" });
  } catch (error) {
    rmSync(folder, { recursive: true, force: true });
    throw error;
  }
}
