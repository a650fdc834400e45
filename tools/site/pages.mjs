// @ts-check
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, extname, join, relative } from "node:path";

const CODE_OR_LOCAL_LINK = /```[\s\S]*?```|`[^`\n]*`|\]\((?![a-z]+:|#)([^)#\s]+)(#[^)\s]*)?\)/g;
/** The generator takes no HTML, and would show a comment as text. */
const COMMENT = /^<!--.*?-->$/gms;
const IMAGE = /\.(png|svg)$/;
export const MANUAL_PAGE = /\/man\/[^/]+\.[1-9]\.md$/;

/**
 * Lists every Markdown file of the repository, whether it is committed yet or not. The introduction of the API reference
 * is left out, because TypeDoc renders that page.
 *
 * @param {string} root
 * @returns {string[]} paths relative to `root`
 */
export function listDocuments(root) {
  const args = ["ls-files", "--cached", "--others", "--exclude-standard", "*.md", ":!tools/api-docs"];
  const paths = execFileSync("git", args, { cwd: root, encoding: "utf8" }).split("\n");
  return [...new Set(paths)].filter((path) => isFile(join(root, path))).sort();
}

/**
 * The page that shows a file. A file that is not Markdown gets a page with its text, so that links to it work without
 * a host for the repository.
 *
 * @param {string} path relative to the repository
 */
export function pageOf(path) {
  if (path.endsWith(".md")) return path.replace(/(^|\/)README\.md$/, "$1index.md");
  return IMAGE.test(path) ? path : `${path}.md`;
}

/**
 * Copies the documents, and the files that they link to, into a folder for the generator.
 *
 * @param {string} root
 * @param {string[]} documents paths relative to `root`
 * @param {string} folder its previous contents are removed
 * @throws {Error} if a link names a file that does not exist
 */
export function stagePages(root, documents, folder) {
  /** @param {string} path @returns {string} */
  const destination = (path) => {
    const file = join(folder, pageOf(path));
    mkdirSync(dirname(file), { recursive: true });
    return file;
  };
  rmSync(folder, { recursive: true, force: true });
  const manuals = documents.filter((path) => MANUAL_PAGE.test(path));
  for (const document of documents) {
    const source = readFileSync(join(root, document), "utf8").replace(COMMENT, "");
    const linked = manuals.includes(document) ? linkManuals(source, document, manuals) : source;
    const text = linked.replace(CODE_OR_LOCAL_LINK, (all, target, anchor = "") => {
      if (target === undefined) return all;
      const path = join(dirname(document), target);
      if (!isFile(join(root, path))) throw new Error(`${document} links to ${target}, which is not a file`);
      if (IMAGE.test(path)) cpSync(join(root, path), destination(path));
      else if (!path.endsWith(".md")) writeFileSync(destination(path), listing(root, path));
      return `](./${pageOf(target)}${anchor})`;
    });
    writeFileSync(destination(document), text);
  }
}

/** Turns the names under SEE ALSO into links. @param {string} text @param {string} document @param {string[]} manuals */
function linkManuals(text, document, manuals) {
  return text.replace(/^## SEE ALSO\n[^#]*/m, (section) =>
    section.replace(/([\w.-]+)\(([1-9])\)/g, (all, name, number) => {
      const target = manuals.find((path) => basename(path) === `${name}.${number}.md`);
      return target === undefined ? all : `[${all}](${relative(dirname(document), target)})`;
    }),
  );
}

/** @param {string} root @param {string} path */
function listing(root, path) {
  const fence = "`".repeat(5);
  const text = readFileSync(join(root, path), "utf8").trimEnd();
  return `---\nsearch: false\n---\n\n# ${path}\n\n${fence}${extname(path).slice(1).replace("mjs", "js")}\n${text}\n${fence}\n`;
}

/** @param {string} path */
function isFile(path) {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true;
}
