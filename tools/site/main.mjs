// @ts-check
// The script for `npm run docs`: it installs the generator, and builds the API reference and then the site.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { installPackages, runWithProgress } from "../start/installation.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));
await installPackages(root);
await installPackages(join(root, "tools/site/generator"));
const turbo = join(root, "node_modules/.bin/turbo");
await runWithProgress("building the API reference", root, turbo, ["run", "api-docs"]);
await import(new URL("generator/build.mjs", import.meta.url).href);
