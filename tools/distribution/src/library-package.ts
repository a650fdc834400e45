/**
 * The libraries as they are published. Node takes longer to find and link a module than to compile it, so the modules
 * of each package are bundled into one file for each entry. A checkout keeps one file for each module, which the
 * fuzzer and the tools' own bundles need.
 */
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { type OutputChunk, type Plugin, rolldown } from "rolldown";
import { copyrightText } from "./copyright.ts";
import {
  type ClosurePackage,
  type Manifest,
  packageClosure,
  readManifest,
  writeManifest,
} from "./package-closure.ts";
import { addServiceTool } from "./service-tool.ts";

/** Packages of which we use a few functions. Each bundle gets a copy of those, and of the licence. */
const COPIED = ["valibot", "devalue", "@noble/hashes", "sorted-btree"];
/**
 * Most of a service's package is its engine, which a client does not need. The packages that define errors and
 * sessions remain imports, because `instanceof` needs one copy of each class in a thread.
 */
const COPIED_INTO_CLIENT = ["cfg", "cmap", "cpg", "pload", "quorum", "votequorum"].map(
  (name) => `@corosync/${name}`,
);
/** How a module names the file of a worker thread. */
const WORKER_URL = /new URL\("(\.[^"]+\.js)", import\.meta\.url\)/g;

/**
 * Lays out packages of the built workspace as they are published, in a temporary workspace that lasts for the call of
 * `use`. Those in `packages/` are bundled.
 */
export async function withPublished<Result>(
  root: string,
  folders: readonly string[],
  use: (copies: string[], workspace: string) => Result,
): Promise<Result> {
  const workspace = mkdtempSync(join(tmpdir(), "published-"));
  try {
    const workspaces = folders.map((folder) => relative(root, folder));
    writeFileSync(join(workspace, "package.json"), JSON.stringify({ private: true, workspaces }));
    for (const path of workspaces) {
      const [folder, target] = [join(root, path), join(workspace, path)];
      if (dirname(path) === "packages") await layOutLibrary(root, folder, target);
      else copyPackage(folder, target);
    }
    return use(
      workspaces.map((path) => join(workspace, path)),
      workspace,
    );
  } finally {
    rmSync(workspace, { recursive: true });
  }
}

/** The manifest's `files` later selects what is packed. */
function copyPackage(folder: string, target: string, leftOut: readonly RegExp[] = []): void {
  const isCopied = (path: string) =>
    path !== "node_modules" && path !== "test" && !leftOut.some((pattern) => pattern.test(path));
  cpSync(folder, target, { recursive: true, filter: (path) => isCopied(relative(folder, path)) });
}

/**
 * Copies the package in `folder` to `target`, with bundles in place of its compiled modules.
 * @param leftOut patterns for paths, relative to `folder`, that are not copied
 */
export async function layOutLibrary(
  root: string,
  folder: string,
  target: string,
  leftOut: readonly RegExp[] = [],
): Promise<void> {
  const manifest = readManifest(folder);
  const closure = packageClosure(root, [manifest.name]);
  const chunks = await bundleLibrary(folder, manifest);
  copyPackage(folder, target, [/^dist\/.*\.js(\.map)?$/, ...leftOut]);
  for (const { fileName, code, map } of chunks) {
    const file = join(target, "dist", fileName);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, code);
    if (map !== null) writeFileSync(`${file}.map`, map.toString());
  }
  const modules = chunks.flatMap(({ moduleIds }) => moduleIds);
  const copied = closure.filter((member) => modules.some((id) => id.startsWith(member.folder + sep)));
  const tool = manifest.name === "@corosync/embedded" ? addServiceTool(root, target) : null;
  const licensed = [...copied, ...(tool?.packages ?? [])];
  if (licensed.some(({ own }) => !own))
    writeFileSync(join(target, "dist/COPYRIGHT"), copyrightText(root, distinctPackages(licensed)));
  const dependencies = { ...manifest.dependencies, ...inheritedDependencies(chunks, copied) };
  const published = { ...manifest, dependencies, ...(tool && { bin: { ...manifest.bin, ...tool.bin } }) };
  writeManifest(target, published);
}

export function distinctPackages(packages: readonly ClosurePackage[]): ClosurePackage[] {
  return [...new Map(packages.map((member) => [member.manifest.name, member])).values()];
}

/** A worker shares no objects with the program, so its file has a copy of all that it uses of this workspace. */
async function bundleLibrary(folder: string, manifest: Manifest): Promise<OutputChunk[]> {
  const dist = join(folder, "dist");
  const workers = new Set<string>();
  const copied = manifest.name === "@corosync/client" ? [...COPIED, ...COPIED_INTO_CLIENT] : COPIED;
  const entries = entriesOf(folder, manifest);
  const bundleEntries = (files: readonly string[]) =>
    bundleFiles(dist, files, "[name]-[hash].js", workers, (name) => copied.includes(name));
  let chunks = await bundleEntries(entries);
  // A worker's file may also be exported, for the bundlers of users.
  if (entries.some((entry) => workers.has(entry)))
    chunks = await bundleEntries(entries.filter((entry) => !workers.has(entry)));
  // The native package finds koffi next to itself.
  const isInWorker = (name: string) =>
    (name.startsWith("@corosync/") && name !== "@corosync/native") || COPIED.includes(name);
  for (const worker of workers) {
    const chunkNames = `${basename(worker, ".js")}-[name].js`;
    chunks.push(...(await bundleFiles(dist, [worker], chunkNames, workers, isInWorker)));
  }
  return chunks;
}

/** The compiled files that are exported, or that the package's programs import. */
function entriesOf(folder: string, { exports = {}, bin = {} }: Manifest): string[] {
  const imported = Object.values(bin).flatMap((file) =>
    [...readFileSync(join(folder, file), "utf8").matchAll(/"\.\.\/(dist\/[^"]+)"/g)].map(([, path]) => path!),
  );
  return [...Object.values(exports).map((entry) => entry.default), ...imported].map((file) =>
    join(folder, file),
  );
}

/** @param workers receives the files of the workers that these modules name */
async function bundleFiles(
  dist: string,
  files: readonly string[],
  chunkFileNames: string,
  workers: Set<string>,
  isCopied: (packageName: string) => boolean,
): Promise<OutputChunk[]> {
  const outputOf = (file: string) => (file.startsWith(dist + sep) ? relative(dist, file) : basename(file));
  const compiledModules: Plugin = {
    name: "compiled-modules",
    load(id) {
      if (!existsSync(`${id}.map`) || id.includes(`${sep}node_modules${sep}`)) return null;
      const code = readFileSync(id, "utf8").replace(WORKER_URL, (_, path: string) => {
        const worker = resolve(dirname(id), path);
        workers.add(worker);
        return `new URL("./${outputOf(worker)}", import.meta.url)`;
      });
      return { code, map: readFileSync(`${id}.map`, "utf8") };
    },
    // So far the paths of workers are relative to `dist`.
    generateBundle(_options, output) {
      for (const chunk of Object.values(output)) {
        const up = relative(dirname(chunk.fileName), ".");
        if (chunk.type === "chunk" && up !== "")
          chunk.code = chunk.code.replace(WORKER_URL, (url) => url.replace('"./', `"${up}/`));
      }
    },
  };
  await using build = await rolldown({
    input: Object.fromEntries(files.map((file) => [outputOf(file).slice(0, -".js".length), file])),
    platform: "node",
    external: (id) => !id.startsWith(".") && !isAbsolute(id) && !isCopied(packageOf(id)),
    // An import is left out when the code that used it is, and so is a layout that nothing reads.
    treeshake: { moduleSideEffects: false, manualPureFunctions: ["struct"] },
    plugins: [compiledModules],
    // A slow machine must not fail the build.
    checks: { bundlerTimings: false },
    onLog: (_level, { message }) => {
      throw new Error(message);
    },
  });
  const { output } = await build.generate({
    dir: dist,
    chunkFileNames,
    // Node keeps the text of a module in memory. The declarations and the sources have the comments.
    comments: { annotation: true, legal: false, jsdoc: false },
    sourcemap: true,
    sourcemapExcludeSources: true,
  });
  return output.filter((file) => file.type === "chunk");
}

/** The packages that copied code still imports, in the versions that its own package asks for. */
function inheritedDependencies(chunks: readonly OutputChunk[], copied: readonly ClosurePackage[]) {
  const imported = chunks.flatMap(({ imports, dynamicImports }) =>
    [...imports, ...dynamicImports].map(packageOf),
  );
  const declared = copied.flatMap(({ manifest }) => Object.entries(manifest.dependencies ?? {}));
  return Object.fromEntries(declared.filter(([name]) => imported.includes(name)));
}

function packageOf(specifier: string): string {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}
