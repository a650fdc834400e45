import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { mutants } from "../mutants/mutants.mjs";

it.each(mutants)("the pattern of a mutant occurs exactly once in its file: $name", ({ file, from }) => {
  const source = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
  expect(source.split(from)).toHaveLength(2);
});
