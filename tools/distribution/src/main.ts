import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { LIBRARIES, makeDistribution, packLibraries } from "./index.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
/** Positional arguments name service packages to pack in addition to the usual libraries. */
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    out: { type: "string", default: join(root, "tools/distribution/dist/packages") },
    "npm-only": { type: "boolean", default: false },
  },
});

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
  debian: !values["npm-only"],
});
console.log(tarball);
if (debianPackage !== null) console.log(debianPackage);
for (const library of packLibraries(root, [...LIBRARIES, ...positionals], out)) console.log(library);
