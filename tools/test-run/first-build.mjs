// @ts-check
// The first step of `npm run test-file`. A fresh clone needs a build for any test, because vitest's configuration refers
// to a built module. Later builds are left to build-on-demand.ts.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { installPackages } from "../start/installation.mjs";
import { root, run } from "./commands.mjs";

await installPackages(root);
if (!existsSync(join(root, "tools/distribution/dist")))
  process.exitCode = await run("build", ["turbo", "run", "build"], { quiet: true });
