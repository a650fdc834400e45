import {
  chmodSync,
  copyFileSync,
  cpSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import type { Architecture } from "./architectures.ts";
import { withoutLocalLinks } from "./copy-readme.ts";
import { withInterpreter } from "./launcher.ts";
import type { NodeRuntime } from "./node-runtime.ts";
import type { NpmPackage } from "./npm-package.ts";
import type { ClosurePackage } from "./package-closure.ts";
import { billOfMaterials } from "./sbom.ts";

/** The name of the .deb and the .rpm. They replace the distribution's `corosync`, but cannot use that name. */
export const PACKAGE_NAME = "corosync-js";
export const PROGRAM_FOLDER = `usr/lib/${PACKAGE_NAME}`;
/** It is outside PATH, so that it neither replaces a Node of the host nor changes with that. */
export const RUNTIME = `${PROGRAM_FOLDER}/runtime/node`;
export const DOCUMENT_FOLDER = `usr/share/doc/${PACKAGE_NAME}`;
export const MAINTAINER = "Corosync in TypeScript <corosync-js@users.noreply.github.com>";
export const LOGROTATE_RULE = "etc/logrotate.d/corosync";
/** The default of 6 takes several times as long for the runtime, and saves only 15 % of the size. */
export const XZ_LEVEL = 1;
/**
 * The programs that the unit runs. Red Hat's SELinux policy gives the domain cluster_t only to regular files with these
 * names in /usr/sbin. A link would get the label of its target in /usr/lib.
 */
const SELINUX_ENTRY_POINTS = ["corosync", "corosync-cfgtool"];

/** What a .deb or an .rpm is made from. */
export interface SystemPackageOptions {
  /** Folder of the workspace's package.json. */
  readonly root: string;
  readonly npmPackage: NpmPackage;
  readonly architecture: Architecture;
  /** koffi, and its binary for that processor. */
  readonly koffi: readonly ClosurePackage[];
  readonly runtime: NodeRuntime;
  readonly manPages: readonly string[];
  readonly destination: string;
  /** The timestamp of all files, in seconds since 1970, so that the build is reproducible. */
  readonly epoch: number;
  readonly compress: boolean;
}

/**
 * Lays out the files that the .deb and the .rpm have in common.
 * @param stage the folder that stands for the root of the host
 * @param unitFolder where the distribution keeps the units of systemd
 */
export function layOutSystemFiles(options: SystemPackageOptions, stage: string, unitFolder: string): void {
  const { root, npmPackage, runtime } = options;
  const deployed = (name: string) => readFileSync(join(npmPackage.folder, "deployment", name));
  layOutPrograms(npmPackage, stage);
  stageFile(stage, `${dirname(RUNTIME)}/LICENSE`, runtime.licence);
  copyFileSync(runtime.program, join(stage, RUNTIME));
  layOutKoffi(options.koffi, stage);
  layOutManPages(options.manPages, stage);
  for (const unit of ["corosync.service", "corosync-exporter.service"])
    stageFile(stage, `${unitFolder}/${unit}`, deployed(unit));
  for (const folder of ["etc/corosync/uidgid.d", "var/lib/corosync", "var/log/corosync"])
    mkdirSync(join(stage, folder), { recursive: true });
  const changelog = readFileSync(join(npmPackage.folder, "CHANGELOG.md"));
  stageFile(stage, `${DOCUMENT_FOLDER}/changelog.gz`, gzip(changelog));
  const security = readFileSync(join(root, "SECURITY.md"), "utf8");
  stageFile(stage, `${DOCUMENT_FOLDER}/SECURITY.md`, withoutLocalLinks(security));
  stageFile(stage, `${DOCUMENT_FOLDER}/sbom.cdx.json`, `${JSON.stringify(billOfMaterials(root), null, 2)}\n`);
  for (const example of ["grafana.json", "corosync-alerts.yml"])
    stageFile(stage, `${DOCUMENT_FOLDER}/examples/${example}`, deployed(example));
  stageFile(stage, `${DOCUMENT_FOLDER}/tool-output.schema.json`, deployed("tool-output.schema.json"));
}

function layOutPrograms({ folder, programs }: NpmPackage, stage: string): void {
  for (const part of ["bin", "dist", "package.json", "programs"])
    cpSync(join(folder, part), join(stage, PROGRAM_FOLDER, part), { recursive: true });
  for (const [name, file] of programs) {
    const path = join(stage, PROGRAM_FOLDER, file);
    const program = withInterpreter(readFileSync(path, "utf8"), `/${RUNTIME}`);
    writeFileSync(path, program);
    // The paths are those of C Corosync's packages.
    const command = join(stage, name === "corosync-blackbox" ? "usr/bin" : "usr/sbin", name);
    const target = join("../lib", PACKAGE_NAME, file);
    mkdirSync(dirname(command), { recursive: true });
    if (SELINUX_ENTRY_POINTS.includes(name)) {
      const [shebang] = program.split("\n", 1);
      writeFileSync(command, `${shebang}\n${file.endsWith(".cjs") ? "require" : "import"}("${target}");\n`);
    } else symlinkSync(target, command);
  }
}

/** Includes koffi in the package: the host cannot fetch it from npm, and without it the daemon refuses C programs. */
function layOutKoffi(packages: readonly ClosurePackage[], stage: string): void {
  for (const { folder, manifest } of packages) {
    const target = join(stage, PROGRAM_FOLDER, "node_modules", manifest.name);
    cpSync(folder, target, { recursive: true, filter: isNeededOfKoffi });
    // Drop koffi's scripts, which would rebuild its binary whenever npm adds a package to this folder.
    const { scripts: _, ...rest } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    writeFileSync(join(target, "package.json"), `${JSON.stringify(rest, null, 2)}\n`);
  }
}

/** Filters out koffi's sources, build tools and documentation, and its build for musl. */
function isNeededOfKoffi(path: string): boolean {
  if (lstatSync(path).isDirectory()) return !/\/(vendor|lib|doc|abi|musl_[^/]*)$/.test(path);
  return /\.(c?js|json|node)$/.test(path) && !/\/(cnoke|trampolines)\.cjs$/.test(path);
}

function layOutManPages(pages: readonly string[], stage: string): void {
  for (const page of pages) {
    const name = page.slice(page.lastIndexOf("/") + 1);
    stageFile(stage, `usr/share/man/man${name.at(-1)}/${name}.gz`, gzip(readFileSync(page)));
  }
}

export function stageFile(stage: string, path: string, content: string | Uint8Array): void {
  const full = join(stage, path);
  mkdirSync(dirname(full), { recursive: true });
  writeFileSync(full, content);
}

/** Compresses without a timestamp in the header. */
export function gzip(bytes: Uint8Array): Uint8Array {
  return gzipSync(bytes, { level: 9 });
}

/** Gives all files the same modes whatever the umask was: folders and programs 755, others 644. */
export function normalizeModes(stage: string): void {
  chmodSync(stage, 0o755);
  for (const path of readdirSync(stage, { recursive: true, encoding: "utf8" })) {
    const full = join(stage, path);
    const status = lstatSync(full);
    if (status.isSymbolicLink()) continue;
    chmodSync(full, status.isDirectory() || path === RUNTIME || isScript(full) ? 0o755 : 0o644);
  }
}

function isScript(file: string): boolean {
  return readFileSync(file, "latin1").startsWith("#!");
}

/** Returns a file of the folder `files`, in which each `@NAME@` is replaced by its value. */
export function template(path: string, values: Readonly<Record<string, string>> = {}): string {
  const text = readFileSync(new URL(`../files/${path}`, import.meta.url), "utf8");
  return text.replace(/@([A-Z]+)@/g, (_, name: string) => values[name]!);
}
