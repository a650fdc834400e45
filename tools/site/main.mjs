// @ts-check
// The script for `npm run docs`: it installs the generator, and builds the API reference and then the site.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { installPackages, runSilently } from "../start/installation.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));
installPackages(root);
installPackages(join(root, "tools/site/generator"));
console.error("building the API reference …");
runSilently(root, join(root, "node_modules/.bin/turbo"), ["run", "api-docs"]);
await import(new URL("generator/build.mjs", import.meta.url).href);
