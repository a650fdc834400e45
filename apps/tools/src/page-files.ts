import { readFileSync } from "node:fs";

/** A file of the page as browsers get it. */
export interface PageFile {
  readonly path: string;
  readonly type: string;
  readonly body: Buffer;
}

/** This path is valid from the sources, the compiled files and the installed programs. */
const FOLDER = new URL("../dist/page/", import.meta.url);

/** Reads the page that `page/bundle.mjs` has built. @throws when it is not there */
export function pageFiles(): PageFile[] {
  const file = (path: string, name: string, type: string) => ({
    path,
    type: `${type}; charset=utf-8`,
    body: readFileSync(new URL(name, FOLDER)),
  });
  return [
    file("/", "index.html", "text/html"),
    file("/page.js", "page.js", "text/javascript"),
    file("/page.css", "page.css", "text/css"),
  ];
}
