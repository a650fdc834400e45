import { expect, it } from "vitest";
import { judge } from "./mutation-verdict.mjs";

const source = "if (a < b) {\n  c(a < b);\n}\n";

function mutant(status: string, replacement: string, [line, column, endLine, endColumn]: number[]) {
  const location = { start: { line: line!, column: column! }, end: { line: endLine!, column: endColumn! } };
  return { status, replacement, location };
}

it("lets each written reason excuse one surviving mutant, and names the reasons that excuse none", () => {
  const mutants = [
    mutant("Killed", "true", [1, 5, 1, 10]),
    mutant("Timeout", "false", [1, 5, 1, 10]),
    mutant("Survived", "a <= b", [1, 5, 1, 10]),
    mutant("Survived", "a <= b", [2, 5, 2, 10]),
    mutant("Ignored", "false", [2, 5, 2, 10]),
    mutant("NoCoverage", "{}", [1, 12, 3, 2]),
  ];
  const reasons = { "They are never equal.": ["a < b -> a <= b", "a < b -> true"] };
  expect(judge({ files: { "f.ts": { source, mutants } } }, reasons)).toMatchObject({
    total: 5,
    survivors: { length: 3 },
    unexplained: [{ change: "a < b -> a <= b" }, { change: "{ c(a < b); } -> {}" }],
    unused: ["a < b -> true"],
  });
});
