import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, it } from "vitest";
import { root } from "./commands.mjs";
import { AREAS } from "./mutation-areas.mjs";

const LISTS = join(import.meta.dirname, "mutation/survivors");

/** Returns the code that a pattern names, with its white space as in the lists. Only the file's name has wildcards. */
function codeOf(pattern: string): string {
  const folder = join(root, pattern, "..");
  const names = basename(pattern)
    .replace("*", "[^.]+")
    .replace("{", "(")
    .replace("}", ")")
    .replaceAll(",", "|");
  const files = readdirSync(folder).filter((name) => new RegExp(`^${names}$`).test(name));
  return files.map((name) => readFileSync(join(folder, name), "utf8").replace(/\s+/g, " ")).join();
}

it.each(readdirSync(LISTS))("%s excuses only mutants of code that its area still has", (list) => {
  const patterns = AREAS[basename(list, ".json")]!.files.filter((pattern) => !pattern.startsWith("!"));
  const code = patterns.map(codeOf).join();
  const changes = Object.values<string[]>(JSON.parse(readFileSync(join(LISTS, list), "utf8"))).flat();
  expect(changes.filter((change) => !code.includes(change.split(" -> ")[0]!))).toEqual([]);
});
