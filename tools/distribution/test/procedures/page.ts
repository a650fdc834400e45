import { readFileSync } from "node:fs";

/** A block of commands, with the block of output that follows it. */
export interface Step {
  readonly commands: string;
  /** Each line must be part of the output. Any run of white space counts as one space. */
  readonly output: readonly string[];
}

/** The code blocks below one heading of a page. */
export interface Section {
  readonly steps: readonly Step[];
  /** The blocks without a language, which show parts of corosync.conf. */
  readonly settings: readonly string[];
}

/** @param page a file in docs/administrators @throws Error if the page has no such heading */
export function section(page: string, heading: string): Section {
  const markdown = readFileSync(new URL(`../../../../docs/administrators/${page}`, import.meta.url), "utf8");
  const text = markdown.split(/^##+ /m).find((part) => part.startsWith(`${heading}\n`));
  if (text === undefined) throw new Error(`${page} has no section "${heading}"`);
  const blocks = [...text.matchAll(/^```(\w*)\n(.*?)^```/gms)].map(([, language, code]) => ({
    language,
    code: code!,
  }));
  const steps = blocks.flatMap(({ language, code }, i) => {
    const next = blocks[i + 1];
    const output = next?.language === "text" ? next.code.trim().split("\n") : [];
    return language === "sh" ? { commands: code, output } : [];
  });
  return { steps, settings: blocks.filter(({ language }) => language === "").map(({ code }) => code) };
}
