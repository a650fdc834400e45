import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { ARCHITECTURES } from "./architectures.ts";
import { releaseNotes } from "./release-notes.ts";
import { billOfMaterials } from "./sbom.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const out = join(root, "tools/distribution/dist/packages/release");
const command = new Command("release")
  .description("Makes the files of a release, and then publishes the packages to npm's configured registry.")
  .option("--dry-run", "make and check everything, but publish nothing")
  .option("--tag <tag>", "the Git tag, such as v0.4.0; it must name the version of the packages")
  .parse();
const { dryRun, tag } = command.opts<{ dryRun?: true; tag?: string }>();

function run(file: string, ...args: string[]): void {
  const program = `tools/distribution/dist/${file}`;
  const { status } = spawnSync(process.execPath, [program, ...args], { cwd: root, stdio: "inherit" });
  if (status !== 0) command.error(`node ${program} failed`);
}

const bill = billOfMaterials(root);
const { version } = bill.metadata.component;
if (tag !== undefined && tag !== `v${version}`)
  command.error(`The tag is ${tag}, but the packages have version ${version}. Correct one of them.`);
const notes = releaseNotes(readFileSync(join(root, "CHANGELOG.md"), "utf8"), version);

rmSync(out, { recursive: true, force: true });
for (const architecture of Object.keys(ARCHITECTURES)) run("main.js", "--out", out, "--arch", architecture);
writeFileSync(join(out, "NOTES.md"), notes);
writeFileSync(join(out, `corosync-${version}.cdx.json`), `${JSON.stringify(bill, null, 2)}\n`);
const checksums = readdirSync(out)
  .sort()
  .map((name) => {
    const bytes = readFileSync(join(out, name));
    return `${createHash("sha256").update(bytes).digest("hex")}  ${name}\n`;
  })
  .join("");
writeFileSync(join(out, "SHA256SUMS"), checksums);

// This comes last, because it cannot be undone.
run("publish-main.js", ...(dryRun ? ["--dry-run", "--offline"] : []));
console.log(`\n${checksums}\nThe files are in ${out}.${dryRun ? " Nothing was published." : ""}`);
