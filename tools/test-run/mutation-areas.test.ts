import { globSync, readdirSync, readFileSync } from "node:fs";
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

/** Returns one pattern for each name in the braces of a pattern. */
function alternativesOf(pattern: string): string[] {
  const [braces, names] = /\{(.*?)\}/.exec(pattern) ?? [];
  return braces === undefined ? [pattern] : names!.split(",").map((name) => pattern.replace(braces, name));
}

it("the areas name only files that exist", () => {
  const patterns = Object.values(AREAS).flatMap(({ files, tests }) =>
    [...files, ...tests].flatMap(alternativesOf),
  );
  const isMissing = (pattern: string) => globSync(pattern.replace(/^!/, ""), { cwd: root }).length === 0;
  expect(patterns.filter(isMissing)).toEqual([]);
});
