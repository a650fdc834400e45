import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const CODE = /```[\s\S]*?```|`[^`\n]*`/;
const LOCAL_LINK = /\[([^\]]*)\]\((?![a-z]+:|#)[^)]*\)/;
const CODE_OR_LOCAL_LINK = new RegExp(`(${CODE.source})|${LOCAL_LINK.source}`, "g");

/** Copies a README into a staged package, without its links to files that the package lacks. */
export function copyReadme(from: string | URL, folder: string): void {
  writeFileSync(join(folder, "README.md"), withoutLocalLinks(readFileSync(from, "utf8")));
}

/** Replaces Markdown links to other files with their text. */
export function withoutLocalLinks(markdown: string): string {
  return markdown.replace(CODE_OR_LOCAL_LINK, (_all, code?: string, text?: string) => code ?? text ?? "");
}
