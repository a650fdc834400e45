import { readdirSync, readFileSync } from "node:fs";
import { Converter } from "typedoc";

const packages = new URL("../../packages/", import.meta.url);

const manifests = readdirSync(packages, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => JSON.parse(readFileSync(new URL(`${name}/package.json`, packages), "utf8")));

/** Names each module as a program imports it. TypeDoc would name it after its file, such as `totem/src`. */
function nameModules(app) {
  const specifiers = new Map(
    manifests.flatMap(({ name, exports }) =>
      Object.entries(exports).map(([subpath, entry]) => [
        name.replace("@corosync/", "") + entry["@corosync/source"]?.replace(/^\.|(\/index)?\.ts$/g, ""),
        name + subpath.slice(1),
      ]),
    ),
  );
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children) module.name = specifiers.get(module.name) ?? module.name;
  });
}

/** The sidebar lists these packages first, in the order of introduction.md. */
const MAIN_PACKAGES =
  "totem crypto config ipc cpg sam executive client service engine embedded replica lock".split(" ");

/** @type {Partial<import("typedoc").TypeDocOptions>} */
export default {
  name: "Corosync API reference",
  entryPoints: [
    ...MAIN_PACKAGES.map((name) => `../../packages/${name}/src/index.ts`),
    "../../packages/service/src/{http,remote}/index.ts",
    "../../packages/adapters/src/{express-session,keyv,rate-limiter-flexible,socket-io/adapter}.ts",
    `../../packages/!(${[...MAIN_PACKAGES, "support"].join("|")})/src/index.ts`,
    "../../packages/*/src/testing/index.ts",
    "../../packages/embedded/src/testing.ts",
  ],
  sortEntryPoints: false,
  tsconfig: "tsconfig.docs.json",
  // The result is published as the folder api of the site, in tools/site.
  out: "dist",
  readme: "introduction.md",
  plugin: [nameModules],
  // Its page lacks some of the anchors that other pages link to.
  includeHierarchySummary: false,
  favicon: "favicon.svg",
  navigation: { includeFolders: false },
  navigationLinks: { Documentation: process.env["DOCS_BASE"] ?? "/" },
  // The build has checked the types, with a much faster compiler.
  skipErrorChecking: true,
  excludePrivate: true,
  disableSources: true,
  treatWarningsAsErrors: true,
  validation: { notExported: false, notDocumented: true },
  // Public declarations need a description; fields that their name and type explain do not.
  requiredToBeDocumented: ["Class", "Interface", "TypeAlias", "Enum", "Function", "Variable"],
  // By default, TypeDoc would check only this package.
  packagesRequiringDocumentation: manifests.map(({ name }) => name),
};
