// Replaces all files of this built workspace with those of the npm tarball. tools/start/prepare.mjs runs this in the
// temporary clone that npm makes of a git URL.
import { mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { layOutWithManPages } from "./distribution.ts";
import { addLibraries, addNativePackages } from "./npm-libraries.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
if (!process.argv.includes("--delete-workspace"))
  throw new Error(`This program deletes all files in ${root}. To make a package, use "npm run package".`);

const work = mkdtempSync(join(root, "package-"));
// npm fetches a hosted repository as an archive, which has no date of a commit.
const { npmPackage } = await layOutWithManPages(root, work, Date.now() / 1000);
await addLibraries(root, npmPackage);
if (process.argv.includes("--with-native")) addNativePackages(root, npmPackage);
for (const name of readdirSync(root))
  if (name !== basename(work)) rmSync(join(root, name), { recursive: true });
for (const name of readdirSync(npmPackage.folder))
  renameSync(join(npmPackage.folder, name), join(root, name));
rmSync(work, { recursive: true });
