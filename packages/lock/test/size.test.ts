import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";

const LINES_MAX = 580;

it(`is a distributed lock service, engine and client, in at most ${LINES_MAX} lines of code`, () => {
  const folder = new URL("../src/", import.meta.url);
  const all = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const files = all.filter((file) => file.endsWith(".ts"));
  const lines = files
    .flatMap((file) => readFileSync(new URL(file, folder), "utf8").split("\n"))
    // Empty lines and comments do not count.
    .filter((line) => !/^\s*(\/\*\*|\*|\/\/|$)/.test(line));
  expect(files).toContain("lock-engine.ts");
  expect(lines.length).toBeLessThanOrEqual(LINES_MAX);
});
