import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { makeDistribution } from "./index.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const command = new Command("package")
  .option("--out <directory>", "where to put the packages", join(root, "tools/distribution/dist/packages"))
  .option("--arch <name>", "the processor of the .deb and the .rpm: x64 or arm64", process.arch)
  .option("--npm-only", "make neither the .deb nor the .rpm")
  .option("--no-rpm", "make no .rpm")
  .parse();
const values = command.opts<{ out: string; arch: string; npmOnly?: true; rpm: boolean }>();

/** SOURCE_DATE_EPOCH if it is set, or else the time of the last commit (reproducible-builds.org). */
function sourceDateEpoch(): number {
  const given = process.env["SOURCE_DATE_EPOCH"];
  if (given !== undefined) return Number(given);
  return Number(execFileSync("git", ["log", "-1", "--format=%ct"], { cwd: root, encoding: "utf8" }));
}

const rpm = values.rpm && !values.npmOnly;
if (rpm && spawnSync("rpmbuild", ["--version"]).error !== undefined)
  command.error("rpmbuild is missing. Run apt-get install rpm, or add --no-rpm.");
const out = resolve(values.out);
mkdirSync(out, { recursive: true });
const { tarball, debianPackage, rpmPackage } = await makeDistribution({
  root,
  out,
  epoch: sourceDateEpoch(),
  npm: true,
  debian: !values.npmOnly,
  rpm,
  arch: values.arch,
  compress: true,
});
for (const file of [tarball, debianPackage, rpmPackage]) if (file !== null) console.log(file);
