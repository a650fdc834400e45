// @ts-check
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { MANUAL_PAGE, pageOf } from "./pages.mjs";

/**
 * A document by its path, all documents that match a pattern and are not named anywhere, or a group.
 *
 * @typedef {string | RegExp | { text: string, entries: Entry[] }} Entry
 */
/** @typedef {{ text: string, link?: string, collapsed?: boolean, items?: Item[] }} Item */

/** @type {{ text: string, entries: Entry[] }[]} */
const SECTIONS = [
  {
    text: "Administrators",
    entries: [
      "docs/administrators/installing.md",
      "docs/administrators/first-cluster.md",
      "docs/administrators/first-resource.md",
      "docs/administrators/replacing-a-host.md",
      "docs/administrators/links.md",
      "docs/administrators/migration.md",
      "docs/administrators/daemon.md",
      "docs/administrators/configuration.md",
      "docs/administrators/monitoring.md",
      "docs/administrators/doctor.md",
      "docs/administrators/failures.md",
      "docs/administrators/fencing.md",
      "docs/administrators/quorum-device.md",
      /^docs\/administrators\//,
      "examples/daemon-container/README.md",
      "SECURITY.md",
      "CHANGELOG.md",
      { text: "Manual pages", entries: [MANUAL_PAGE] },
      {
        text: "Appendices",
        entries: ["docs/administrators/compatibility-appendix.md"],
      },
    ],
  },
  {
    text: "Programmers",
    entries: [
      "docs/programmers/local-cluster.md",
      "docs/programmers/writing-a-service.md",
      "docs/programmers/service-reference.md",
      "docs/programmers/service-http.md",
      "docs/programmers/service-operations.md",
      /^docs\/programmers\//,
      { text: "Examples", entries: [/^examples\//] },
      {
        text: "Packages",
        entries: [
          ...["totem", "cpg", "client", "sam", "executive", "config", "crypto", "ipc"].map(
            (name) => `packages/${name}/README.md`,
          ),
          /^(packages|apps|tools)\/.*README\.md$/,
        ],
      },
    ],
  },
  {
    text: "Contributors",
    entries: [
      "CONTRIBUTING.md",
      "docs/architecture.md",
      "packages/README.md",
      /^docs\/contributors\//,
      "docs/dependencies.md",
      "tools/third-party-behaviour/README.md",
    ],
  },
  {
    text: "Protocols",
    entries: ["docs/protocol/README.md", "docs/protocol/totem.md", /^docs\/protocol\//, "docs/glossary.md"],
  },
];

/**
 * The site's sidebar. Each document is listed under its first heading.
 *
 * @param {string} root
 * @param {string[]} documents paths relative to `root`
 * @returns {Item[]}
 */
export function sidebar(root, documents) {
  const named = SECTIONS.flatMap(namedIn);
  /** @param {string} path @returns {Item} */
  const page = (path) => ({ text: title(root, path), link: `/${pageOf(path)}` });
  /** @param {Entry} entry @returns {Item[]} */
  const items = (entry) => {
    if (typeof entry === "string") return [page(entry)];
    if (entry instanceof RegExp)
      return documents.filter((path) => entry.test(path) && !named.includes(path)).map(page);
    return [{ text: entry.text, collapsed: true, items: entry.entries.flatMap(items) }];
  };
  return SECTIONS.map(({ text, entries }) => ({ text, items: entries.flatMap(items) }));
}

/** @param {Entry} entry @returns {string[]} */
function namedIn(entry) {
  if (entry instanceof RegExp) return [];
  return typeof entry === "string" ? [entry] : entry.entries.flatMap(namedIn);
}

/** The first heading, without the description that follows the name of a manual page. @param {string} root @param {string} path */
function title(root, path) {
  const heading = /^# (.*)/m.exec(readFileSync(join(root, path), "utf8"))?.[1];
  if (heading === undefined) throw new Error(`${path} has no title: begin it with a line "# Title"`);
  return heading.replace(/ -- .*/, "").replaceAll("`", "");
}
