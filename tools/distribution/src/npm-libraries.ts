/**
 * The libraries in the npm package `corosync`, where `corosync/totem` stands for `@corosync/totem`.
 *
 * The libraries are laid out as they are published, with their dependencies, in `lib/node_modules`. There they find each
 * other, their types and their threads as in any project, and there is one copy of each class. npm treats that folder
 * as plain files, whereas it would remove from the package's own `node_modules` what the repository's package.json does
 * not declare. An export cannot point into a `node_modules`, so each has a file in `lib` that exports everything again.
 */
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { copyrightText } from "./copyright.ts";
import { distinctPackages, layOutLibrary } from "./library-package.ts";
import type { NpmPackage } from "./npm-package.ts";
import {
  type ClosurePackage,
  libraryFolders,
  type Manifest,
  packageClosure,
  readManifest,
  writeManifest,
} from "./package-closure.ts";

/** Dependencies with a binary for each processor. npm installs them, and can do without them if it is offline. */
const NATIVE = ["koffi"];
/** npm applies a library's `files` only when it packs that library. The sources are left out too, because of their size. */
const LEFT_OUT = [/^(?!(bin|dist|LICENSE|package\.json)(\/|$))./, /\.d\.ts\.map$/, /\.tsbuildinfo$/];
const SCOPE = "@corosync/";

/** Adds all libraries and their commands to a package that has the daemon and the tools. */
export async function addLibraries(root: string, { folder, packages }: NpmPackage): Promise<void> {
  const libraries = libraryFolders(root).map(readManifest);
  const closure = packageClosure(
    root,
    libraries.map(({ name }) => name),
  );
  const native = packageClosure(root, NATIVE).map(({ manifest }) => manifest.name);
  const copied = closure.filter(({ manifest }) => !native.includes(manifest.name));
  for (const member of copied)
    await layOutMember(root, member, join(folder, "lib/node_modules", member.manifest.name));
  writeFileSync(join(folder, "COPYRIGHT"), copyrightText(root, distinctPackages([...packages, ...copied])));

  const manifest = readManifest(folder);
  const ranges = libraries.flatMap((each) =>
    Object.entries({ ...each.dependencies, ...each.optionalDependencies }),
  );
  writeManifest(folder, {
    ...manifest,
    bin: { ...manifest.bin, ...Object.fromEntries(libraries.flatMap((each) => writeCommands(folder, each))) },
    exports: {
      ...Object.fromEntries(libraries.flatMap((each) => writeExports(folder, each))),
      "./deployment/*": "./deployment/*",
      "./package.json": "./package.json",
    },
    optionalDependencies: Object.fromEntries(ranges.filter(([name]) => NATIVE.includes(name))),
  });
}

/**
 * Adds this machine's copies of the optional dependencies, for the programs and for the libraries. npm 11 loses those
 * that it has installed when it installs a git URL globally; see tools/start/git-clone.mjs.
 */
export function addNativePackages(root: string, npmPackage: NpmPackage): void {
  for (const user of ["programs", "lib"])
    for (const { folder, manifest } of packageClosure(root, NATIVE, true))
      cpSync(folder, join(npmPackage.folder, user, "node_modules", manifest.name), { recursive: true });
}

async function layOutMember(root: string, { folder, own }: ClosurePackage, target: string): Promise<void> {
  if (!own) return cpSync(folder, target, { recursive: true });
  await layOutLibrary(root, folder, target, LEFT_OUT);
  const manifest = readManifest(target);
  // A bundler must keep the module of a thread, although the file in `lib` imports nothing from it.
  const thread = manifest.exports?.["./thread"];
  if (thread) writeManifest(target, { ...manifest, sideEffects: [thread.default] });
}

/** Writes a module and its types for each public entry of a library. @returns the entries for `exports` */
function writeExports(folder: string, { name, exports = {} }: Manifest): Array<[string, object]> {
  return Object.keys(exports)
    .filter((entry) => !entry.startsWith("./internal"))
    .map((entry) => {
      const specifier = join(name, entry);
      const path = specifier.slice(SCOPE.length);
      const files = { types: `./lib/${path}.d.ts`, default: `./lib/${path}.js` };
      mkdirSync(dirname(join(folder, files.default)), { recursive: true });
      for (const file of Object.values(files))
        writeFileSync(join(folder, file), `export * from "${specifier}";\n`);
      return [`./${path}`, files];
    });
}

/** Writes a program that starts each command of a library. @returns the entries for `bin` */
function writeCommands(folder: string, { name, bin = {} }: Manifest): Array<[string, string]> {
  return Object.entries(bin).map(([command, file]) => {
    const program = `#!/usr/bin/env node\nimport "${join("../lib/node_modules", name, file)}";\n`;
    writeFileSync(join(folder, file), program, { mode: 0o755 });
    return [command, normalize(file)];
  });
}
