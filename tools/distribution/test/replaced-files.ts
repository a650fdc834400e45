import { readFileSync } from "node:fs";
import { basename } from "node:path";

/** The files that describe a package itself, and so bear its name. */
const OWN_DOCUMENTS = /^\/usr\/share\/(doc|lintian)\//;

/** Returns the files of a replaced package that ours lacks, and that the installation guide does not name as missing. */
export function undocumentedLosses(replaced: readonly string[], ours: readonly string[]): string[] {
  const guide = readFileSync(new URL("../../../docs/administrators/installing.md", import.meta.url), "utf8");
  const section = /^## What the packages lack$.*/ms.exec(guide)?.[0] ?? "";
  const isNamed = (path: string) =>
    [path, basename(path, ".gz")].some((name) => section.includes(`\`${name}\``));
  const isParent = (path: string) => replaced.some((other) => other.startsWith(`${path}/`));
  return replaced.filter(
    (path) => !ours.includes(path) && !isParent(path) && !OWN_DOCUMENTS.test(path) && !isNamed(path),
  );
}
