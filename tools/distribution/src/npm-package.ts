import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, normalize } from "node:path";
import { build } from "rolldown";
import { copyReadme } from "./copy-readme.ts";
import { copyrightText } from "./copyright.ts";
import { type ClosurePackage, packageClosure, writeManifest } from "./package-closure.ts";

/** The name under which daemon and tools are published together. */
const PACKAGE_NAME = "corosync";
/** The packages with programs, and the folders to copy from each. The build has bundled them. */
const PROGRAM_FOLDERS = new Map([
  ["@corosync/daemon", ["bin", "programs"]],
  ["@corosync/tools", ["bin", "programs", "dist/page"]],
]);
/** Packages that no code imports: the daemon loads them when a `service` section of corosync.conf names them. */
const SERVICE_PACKAGES = ["@corosync/lock"];

/** A self-contained package, laid out in a folder. It runs without the workspace. */
export interface NpmPackage {
  readonly folder: string;
  readonly version: string;
  /** Maps each program's name to its file, relative to `folder`. */
  readonly programs: ReadonlyMap<string, string>;
  /** The packages that went into it. */
  readonly packages: readonly ClosurePackage[];
}

/**
 * Lays out daemon and tools, bundled, as one npm package that installs without a registry. Services are packages of
 * their own in `programs/node_modules`, where the daemon looks for the names in its configuration.
 *
 * @param root the root folder of the built workspace
 * @param folder the destination; its previous contents are removed
 * @param manPages files to install as manual pages
 */
export async function layOutNpmPackage(
  root: string,
  folder: string,
  manPages: readonly string[],
): Promise<NpmPackage> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const packages = packageClosure(root, [...PROGRAM_FOLDERS.keys(), ...SERVICE_PACKAGES]);
  const programs = new Map<string, string>();
  for (const [name, parts] of PROGRAM_FOLDERS) {
    const app = packages.find(({ manifest }) => manifest.name === name)!;
    for (const part of parts) cpSync(join(app.folder, part), join(folder, part), { recursive: true });
    for (const [program, file] of Object.entries(app.manifest.bin!)) programs.set(program, normalize(file));
  }
  for (const file of programs.values()) chmodSync(join(folder, file), 0o755);
  for (const service of packages) {
    if (SERVICE_PACKAGES.includes(service.manifest.name))
      await layOutService(service, join(folder, "programs/node_modules", service.manifest.name));
  }
  cpSync(join(root, "LICENSE"), join(folder, "LICENSE"));
  writeFileSync(join(folder, "COPYRIGHT"), copyrightText(root, packages));
  cpSync(join(root, "CHANGELOG.md"), join(folder, "CHANGELOG.md"));
  copyReadme(new URL("../files/README.md", import.meta.url), folder);
  mkdirSync(join(folder, "man"));
  const pages = manPages.map((page) => {
    const name = page.slice(page.lastIndexOf("/") + 1);
    cpSync(page, join(folder, "man", name));
    return `./man/${name}`;
  });
  cpSync(new URL("../files/deployment", import.meta.url), join(folder, "deployment"), { recursive: true });
  cpSync(join(root, "apps/tools/grafana/corosync.json"), join(folder, "deployment", "grafana.json"));
  const alerts = "corosync-alerts.yml";
  cpSync(join(root, "apps/tools/prometheus", alerts), join(folder, "deployment", alerts));
  const schema = "tool-output.schema.json";
  cpSync(join(root, "apps/tools/schema", schema), join(folder, "deployment", schema));
  const { version } = packages[0]!.manifest;
  writeManifest(folder, manifestOf(version, packages, programs, pages));
  return { folder, version, programs, packages };
}

async function layOutService({ folder, manifest }: ClosurePackage, target: string): Promise<void> {
  await build({
    input: join(folder, "dist/index.js"),
    platform: "node",
    external: ["koffi"],
    // A slow machine must not fail the build.
    checks: { bundlerTimings: false },
    onLog: (_level, { message }) => {
      throw new Error(message);
    },
    output: { dir: target, chunkFileNames: "[name].js" },
  });
  cpSync(join(folder, "LICENSE"), join(target, "LICENSE"));
  const { name, version } = manifest;
  writeManifest(target, { name, version, license: "BSD-3-Clause", type: "module", exports: "./index.js" });
}

/**
 * @param folders the staged packages to pack
 * @returns their tarballs, in `destination`
 */
export function packFolders(folders: readonly string[], destination: string): string[] {
  const output = execFileSync(
    "npm",
    ["pack", "--json", "--ignore-scripts", "--pack-destination", destination, ...folders],
    { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"], maxBuffer: 64 << 20 },
  );
  // npm 11 prints an array, and npm 12 an object with the packages' names as keys.
  const reports = Object.values<{ readonly filename: string }>(JSON.parse(output));
  return reports.map(({ filename }) => join(destination, filename));
}

/**
 * For a git URL, npm takes `name`, `version`, `bin`, `man` and `optionalDependencies` from the repository's package.json
 * instead. A test checks that they agree with the finished package.
 */
function manifestOf(
  version: string,
  packages: readonly ClosurePackage[],
  programs: ReadonlyMap<string, string>,
  man: readonly string[],
): object {
  const optional = packages.map(({ manifest }) => manifest.optionalDependencies ?? {});
  return {
    name: PACKAGE_NAME,
    version,
    description: "Corosync, the cluster engine, in TypeScript: the daemon, the tools and the libraries",
    license: "BSD-3-Clause",
    type: "module",
    engines: { node: ">=26" },
    bin: Object.fromEntries(programs),
    man,
    optionalDependencies: Object.assign({}, ...optional),
  };
}
