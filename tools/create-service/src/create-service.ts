import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const TEMPLATE = fileURLToPath(new URL("../template", import.meta.url));
const SUFFIX = ".template";
const SCOPE = "@corosync/";
/** Ids below 8 are Corosync's own. */
const FIRST_ID = 8;
const LAST_ID = 63;
const NAME = /^[a-z][a-z0-9]*(-[a-z0-9]+)*$/;

/** The daemon serves clients on a socket with the service's name. */
const MAX_NAME_LENGTH = 64;

/** The names of the new service. */
export interface ServiceOptions {
  /** Words of lowercase letters and digits, joined by `-`. */
  readonly name: string;
  /** 8 to 63. Default: the lowest that no package of the workspace has. */
  readonly id?: number;
}

/**
 * Creates a service package in a workspace and adds a reference to it to the root tsconfig.json.
 * @param root folder of the workspace's package.json
 * @returns the package's folder, relative to the root
 * @throws Error if the name or id is invalid or taken, or if a step fails; nothing is left behind
 */
export function createService(root: string, { name, id = freeId(root) }: ServiceOptions): string {
  if (name.length > MAX_NAME_LENGTH)
    throw new Error(`"${name}" is too long: a service name must be at most ${MAX_NAME_LENGTH} characters`);
  if (!NAME.test(name))
    throw new Error(
      `"${name}" is not a valid name: use lowercase letters and digits, with "-" between words`,
    );
  const owner = usedNames(root).get(name);
  if (owner !== undefined) throw new Error(`"${name}" is already used by ${owner}`);
  if (!Number.isInteger(id) || id < FIRST_ID || id > LAST_ID)
    throw new Error(`id must be an integer between ${FIRST_ID} and ${LAST_ID}, but is ${id}`);
  const taken = usedIds(root).get(id);
  if (taken !== undefined) throw new Error(`id ${id} is already used by ${taken}`);
  const folder = `packages/${name}`;
  const references = join(root, "tsconfig.json");
  const before = readFileSync(references);
  try {
    writePackage(root, folder, name, id);
    addReference(references, folder);
    // Format the package, because line breaks and import order depend on the name.
    const biome = join(root, "node_modules/.bin/biome");
    execFileSync(biome, ["check", "--write", folder], { cwd: root, stdio: "pipe" });
  } catch (error) {
    rmSync(join(root, folder), { recursive: true, force: true });
    writeFileSync(references, before);
    throw error;
  }
  return folder;
}

function writePackage(root: string, folder: string, name: string, id: number): void {
  const replacements: Readonly<Record<string, string>> = {
    "@PACKAGE@": `${SCOPE}${name}`,
    "@NAME@": name,
    "@CLASS@": name.replace(/(^|-)(.)/g, (_, _dash, letter: string) => letter.toUpperCase()),
    "@SUBSYSTEM@": name.replaceAll("-", "").toUpperCase().slice(0, 6),
    "@ID@": String(id),
  };
  for (const file of templateFiles()) {
    const text = readFileSync(join(TEMPLATE, file), "utf8");
    const target = join(root, folder, file.slice(0, -SUFFIX.length));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(
      target,
      text.replace(/@[A-Z]+@/g, (marker) => replacements[marker] ?? marker),
    );
  }
  copyFileSync(join(root, "LICENSE"), join(root, folder, "LICENSE"));
}

function templateFiles(): string[] {
  const all = readdirSync(TEMPLATE, { recursive: true, encoding: "utf8" });
  return all.filter((file) => file.endsWith(SUFFIX)).sort();
}

/** Adds the project reference ahead of the packages that depend on services. */
function addReference(file: string, folder: string): void {
  const config = JSON.parse(readFileSync(file, "utf8")) as { references: { path: string }[] };
  const above = config.references.findIndex(({ path }) => path === "packages/executive");
  config.references.splice(above < 0 ? config.references.length : above, 0, { path: folder });
  writeFileSync(file, `${JSON.stringify(config, null, 2)}\n`);
}

/** Maps each name in use to its folder: package names, and folder names, which vitest uses for projects. */
function usedNames(root: string): ReadonlyMap<string, string> {
  const used = new Map<string, string>();
  const { workspaces } = readManifest(root) as { workspaces: readonly string[] };
  for (const parent of workspaces.map((pattern) => pattern.replace(/\/\*$/, "")))
    for (const entry of readdirSync(join(root, parent))) {
      const folder = `${parent}/${entry}`;
      used.set(entry, folder);
      const { name } = readManifest(join(root, folder)) as { name?: string };
      if (name?.startsWith(SCOPE) === true) used.set(name.slice(SCOPE.length), folder);
    }
  return used;
}

/** The package.json of a folder; empty where there is none. */
function readManifest(folder: string): object {
  const file = join(folder, "package.json");
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as object) : {};
}

function freeId(root: string): number {
  const used = usedIds(root);
  for (let id = FIRST_ID; id <= LAST_ID; id++) if (!used.has(id)) return id;
  throw new Error("all service ids are in use");
}

/** Maps each engine id in use to the file that declares it. */
function usedIds(root: string): ReadonlyMap<number, string> {
  const used = new Map<number, string>();
  for (const name of readdirSync(join(root, "packages"))) {
    const sources = join(root, "packages", name, "src");
    if (!existsSync(sources)) continue;
    for (const file of readdirSync(sources, { recursive: true, encoding: "utf8" })) {
      if (!file.endsWith(".ts")) continue;
      const path = join("packages", name, "src", file);
      const id = /implements [^{]*ServiceEngine[^{]*\{[^}]*?readonly id = (\d+);/.exec(
        readFileSync(join(root, path), "utf8"),
      )?.[1];
      if (id !== undefined) used.set(Number(id), path);
    }
  }
  return used;
}
