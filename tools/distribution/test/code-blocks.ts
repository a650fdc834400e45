/**
 * The TypeScript and JavaScript examples of a Markdown document. A block is a whole program, unless words after its
 * language say otherwise:
 *
 * - `continued`: it is appended to the last block before it that has no file name, and is run with it;
 * - `no-run`: it is only compiled;
 * - a file name: it is a module that the other blocks may import, and is not run by itself.
 */

export interface Example {
  /** The name of its file, in a folder that holds the examples of one document. */
  readonly file: string;
  /** The line of the document on which its first block begins. */
  readonly line: number;
  /** All of its blocks, each on the same lines as in the document, so that a compiler's messages fit both. */
  readonly source: string;
  /** The same with only the blocks that are run, or null if there is none. */
  readonly program: string | null;
}

const BLOCK = /^ *```(ts|typescript|js|javascript|[cm][jt]s)\b([^\n]*)\n(.*?)^ *```/gms;

/** @throws Error that names the line of a block with an unknown word, or one that continues nothing */
export function examplesOf(markdown: string): Example[] {
  const examples: Example[] = [];
  const modules: Example[] = [];
  for (const { 1: language = "", 2: info = "", 3: code = "", index } of markdown.matchAll(BLOCK)) {
    const line = markdown.slice(0, index).split("\n").length + 1;
    const words = info.split(" ").filter((word) => word !== "");
    const name = words.find((word) => /\.[cm]?[jt]s$/.test(word));
    const unknown = words.find((word) => ![name, "continued", "no-run"].includes(word));
    if (unknown !== undefined)
      throw new Error(`line ${line - 1}: "${unknown}" is neither "continued", "no-run" nor a file name`);
    const start = words.includes("continued")
      ? examples.pop()
      : {
          file: name ?? `line-${line}.${/t(ype)?s/.test(language) ? "ts" : "js"}`,
          line,
          source: "",
          program: null,
        };
    if (start === undefined) throw new Error(`line ${line - 1}: there is no block to continue`);
    const append = (text: string) => text + "\n".repeat(line - text.split("\n").length) + code;
    const isRun = name === undefined && !words.includes("no-run");
    if (isRun && start.source !== "" && start.program === null)
      throw new Error(`line ${line - 1}: it continues a block that is not run, so it needs "no-run" too`);
    const program = isRun ? append(start.program ?? "") : start.program;
    (name === undefined ? examples : modules).push({ ...start, source: append(start.source), program });
  }
  return [...examples, ...modules];
}

/**
 * Returns the examples in the docstrings of a source file. They are only compiled, because many of them need a daemon
 * or other nodes.
 */
export function docstringExamplesOf(source: string): Example[] {
  return examplesOf(source.replace(/^ *\* ?/gm, "")).map((example) => ({ ...example, program: null }));
}

/** What the comments `// prints: TEXT` of a program promise, in order. */
export function promisedOutput(program: string): string[] {
  return [...program.matchAll(/\/\/ prints: (.*)/g)].map(([, text = ""]) => text);
}
