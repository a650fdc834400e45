import { fileURLToPath } from "node:url";
import { defineConfig } from "vitepress";
import { sidebar } from "../../navigation.mjs";
import { listDocuments } from "../../pages.mjs";

const root = fileURLToPath(new URL("../../../..", import.meta.url));
// The path under which the site is served, such as /corosync/.
const base = process.env.DOCS_BASE ?? "/";
// The API reference is not a page of this generator, so its links must bypass the router.
const api = { text: "API reference", link: "/api/index.html", target: "_self" };
const sections = sidebar(root, listDocuments(root));
sections.find(({ text }) => text === "Programmers").items.push(api);

export default defineConfig({
  title: "Corosync in TypeScript",
  description: "The cluster engine Corosync, for administrators and for Node programmers",
  base,
  srcDir: ".pages",
  outDir: `../dist${base}`,
  head: [["link", { rel: "icon", href: `${base}api/assets/favicon.svg` }]],
  markdown: {
    // The documents are written for a repository's browser: <name> and {a, b} are text, and anchors are GitHub's.
    html: false,
    attrs: { disable: true },
    anchor: {
      slugify: (heading) =>
        heading
          .toLowerCase()
          .replace(/[^\p{L}\d _-]/gu, "")
          .replaceAll(" ", "-"),
    },
    config(markdown) {
      const { fence } = markdown.renderer.rules;
      markdown.renderer.rules.fence = (tokens, index, ...rest) =>
        tokens[index].info === "mermaid"
          ? `<MermaidDiagram source="${encodeURIComponent(tokens[index].content)}" />`
          : fence(tokens, index, ...rest);
    },
  },
  vite: {
    build: {
      // The large chunks are the search index and the diagram library, which are loaded only when they are needed.
      chunkSizeWarningLimit: 3000,
      // A comment in that library looks like an annotation.
      rollupOptions: { onwarn: (warning, warn) => warning.code === "INVALID_ANNOTATION" || warn(warning) },
    },
  },
  themeConfig: {
    nav: [
      { text: "The ring", link: "/packages/totem/" },
      { text: "The daemon", link: "/docs/administrators/first-cluster" },
      { text: "Services", link: "/docs/programmers/writing-a-service" },
      api,
    ],
    sidebar: sections,
    outline: [2, 3],
    docFooter: { prev: false, next: false },
    search: {
      provider: "local",
      options: { detailedView: true, miniSearch: { searchOptions: { combineWith: "AND" } } },
    },
  },
});
