import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { makeDistribution } from "./index.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const values = new Command("package")
  .option("--out <directory>", "where to put the packages", join(root, "tools/distribution/dist/packages"))
  .option("--npm-only", "make no Debian package")
  .parse()
  .opts<{ out: string; npmOnly?: true }>();

/** SOURCE_DATE_EPOCH if it is set, or else the time of the last commit (reproducible-builds.org). */
function sourceDateEpoch(): number {
  const given = process.env["SOURCE_DATE_EPOCH"];
  if (given !== undefined) return Number(given);
  return Number(execFileSync("git", ["log", "-1", "--format=%ct"], { cwd: root, encoding: "utf8" }));
}

const out = resolve(values.out);
mkdirSync(out, { recursive: true });
const { tarball, debianPackage } = await makeDistribution({
  root,
  out,
  epoch: sourceDateEpoch(),
  debian: !values.npmOnly,
});
console.log(tarball);
if (debianPackage !== null) console.log(debianPackage);
