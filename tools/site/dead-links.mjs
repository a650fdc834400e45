// @ts-check
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ORIGIN = "http://site.invalid";

/**
 * Checks the links, images and scripts of every page of a built site. The generator checks neither anchors nor the
 * API reference. Links to other hosts are left out, so that the result is repeatable.
 *
 * @param {string} folder what a server would serve as `/`
 * @returns {{ page: string, link: string }[]} the links whose file or anchor does not exist
 */
export function deadLinks(folder) {
  const pages = new Map(
    readdirSync(folder, { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".html"))
      .map((file) => {
        const html = readFileSync(join(folder, file), "utf8");
        return [`/${file}`, { links: attributes(html, "href|src"), ids: attributes(html, "id") }];
      }),
  );
  /** @param {URL} url */
  const exists = ({ pathname, hash }) => {
    const path = decodeURIComponent(pathname).replace(/\/$/, "/index.html");
    if (hash === "" || !pages.has(path)) return existsSync(join(folder, path));
    return pages.get(path)?.ids.has(decodeURIComponent(hash.slice(1)));
  };
  return [...pages].flatMap(([page, { links }]) =>
    [...links]
      .filter((link) => {
        const url = new URL(link, ORIGIN + page);
        return url.origin === ORIGIN && !exists(url);
      })
      .map((link) => ({ page, link })),
  );
}

/** The values of some attributes in generated HTML, which quotes them all. @param {string} html @param {string} names */
function attributes(html, names) {
  const matches = html.matchAll(new RegExp(`<\\w[^<>]*? (?:${names})="([^"]*)"`, "g"));
  return new Set(Array.from(matches, ([, value = ""]) => value));
}
