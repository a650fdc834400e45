import { expect, it } from "vitest";
import { docstringExamplesOf, examplesOf } from "./code-blocks.ts";

const block = (info: string, code: string) => `\`\`\`${info}\n${code}\n\`\`\`\n`;

it("joins continued blocks on the document's lines, and runs only those without no-run", () => {
  const blocks = [block("ts", "a"), block("ts continued no-run", "b"), block("ts continued", "c")];
  expect(examplesOf([...blocks, block("json", "{}"), block("js web.mjs", "d")].join(""))).toEqual([
    { file: "line-2.ts", line: 2, source: "\na\n\n\nb\n\n\nc\n", program: "\na\n\n\n\n\n\nc\n" },
    { file: "web.mjs", line: 14, source: `${"\n".repeat(13)}d\n`, program: null },
  ]);
});

it.each([
  [block("ts norun", "a"), 'line 1: "norun" is neither'],
  [block("ts continued", "a"), "line 1: there is no block to continue"],
  [block("ts no-run", "a") + block("ts continued", "b"), "line 4: it continues a block that is not run"],
])("refuses marks that would leave a block unchecked", (markdown, message) => {
  expect(() => examplesOf(markdown)).toThrow(message);
});

it("finds the example of a docstring on its own line, and does not run it", () => {
  const source = ["  /**", "   * @example", "   * ```ts", "   * a", "   * ```", "   */", "  start();"].join(
    "\n",
  );
  expect(docstringExamplesOf(source)).toEqual([
    { file: "line-4.ts", line: 4, source: "\n\n\na\n", program: null },
  ]);
});
