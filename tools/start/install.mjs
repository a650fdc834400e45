// @ts-check
// The first step of `npm run build`, so that every command works in a fresh clone.
import { fileURLToPath } from "node:url";
import { installPackages } from "./installation.mjs";

await installPackages(fileURLToPath(new URL("../..", import.meta.url)));
