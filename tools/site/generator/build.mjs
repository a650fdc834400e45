// Builds the site into ../dist, adds the API reference, and checks every link of the result.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, resolveConfig, serve } from "vitepress";
import { deadLinks } from "../dead-links.mjs";
import { listDocuments, stagePages } from "../pages.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
const root = join(here, "../../..");
const dist = join(here, "../dist");

rmSync(dist, { recursive: true, force: true });
stagePages(root, listDocuments(root), join(here, ".pages"));
await build(here);
const { outDir } = await resolveConfig(here, "build", "production");
cpSync(join(root, "tools/api-docs/dist"), join(outDir, "api"), { recursive: true });

const dead = deadLinks(dist);
for (const { page, link } of dead) console.error(`dead link in ${page}: ${link}`);
if (dead.length > 0) process.exit(1);
console.log(`The site is in ${outDir}. To read it, run: npm run docs -- --serve`);

if (process.argv.includes("--serve")) await serve({ root: here });
