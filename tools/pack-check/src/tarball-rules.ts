import { posix } from "node:path";
import type { Manifest } from "@corosync/layer-check";

export interface Tarball {
  readonly manifest: Manifest;
  /** Paths from the package's folder, with forward slashes and no leading `./`. */
  readonly files: ReadonlySet<string>;
  /** @returns the text of one of the files */
  readonly read: (path: string) => string;
}

/**
 * Checks what one package would send to the registry.
 *
 * @param privateNames packages of the workspace that are never published
 * @param license the text that every package has to carry
 * @returns the faults, each a line that names the package
 */
export function checkTarball(tarball: Tarball, privateNames: ReadonlySet<string>, license: string): string[] {
  const { manifest, files, read } = tarball;
  const faults: string[] = [];
  const report = (fault: string): void => {
    faults.push(`${manifest.name}: ${fault}`);
  };
  if (!files.has("LICENSE")) report("carries no LICENSE");
  else if (read("LICENSE") !== license) report("carries another LICENSE than the workspace");
  for (const target of [...targetsOf(manifest.exports), ...targetsOf(manifest.bin)]) {
    if (!files.has(posix.normalize(target))) report(`names ${target}, which is not in the tarball`);
  }
  for (const file of files) {
    if (isDevelopmentFile(file)) report(`would publish ${file}`);
    else if (/^dist\/.*\.(js|d\.ts)$/.test(file)) checkRequests(tarball, file, report);
  }
  for (const name of Object.keys(manifest.dependencies ?? {})) {
    if (privateNames.has(name)) report(`depends on ${name}, which is never published`);
  }
  return faults;
}

/** Every file that `exports` or `bin` leads to, under whatever conditions. */
function targetsOf(value: unknown): string[] {
  if (typeof value === "string") return [value];
  if (typeof value !== "object" || value === null) return [];
  return Object.values(value).flatMap(targetsOf);
}

function isDevelopmentFile(file: string): boolean {
  return /\.(test|bench)\.|(^|\/)\.tsbuildinfo$|(^|\/)(tsconfig|vitest\.config|turbo)\b|^test\//.test(file);
}

/** Matches relative imports: `from "./ring.js"`, `import "./ring.js"`, `import("./ring.js")`. */
const REQUEST = /\b(?:from|import)\s*\(?\s*"(\.[^"]*)"/g;

/** Reports imports of unpublished files, which would otherwise fail only after a user installs the package. */
function checkRequests({ files, read }: Tarball, file: string, report: (fault: string) => void): void {
  for (const [, specifier = ""] of read(file).matchAll(REQUEST)) {
    const target = posix.join(posix.dirname(file), specifier);
    // TypeScript reads the declarations beside a module, whether the import ends in .js or .ts.
    const path = file.endsWith(".d.ts") ? target.replace(/\.[jt]s$/, ".d.ts") : target;
    if (!files.has(path)) report(`${file} needs ${specifier}, which is not in the tarball`);
  }
}
