import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { root } from "./build-distribution.ts";

const run = promisify(execFile);
const options = { cwd: root, maxBuffer: 64 << 20 };

it("npm run release -- --dry-run makes every file, with checksums that hold", {
  timeout: 900_000,
}, async () => {
  // npm lists what it would publish only at this level, and the caller may have set another.
  const { stdout } = await run("npm", ["run", "release", "--loglevel=notice", "--", "--dry-run"], options);
  for (const name of ["daemon", "tools", "embedded"]) expect(stdout).toContain(`+ @corosync/${name}@`);
  expect(stdout).toContain("Nothing was published.");

  const cwd = join(root, "tools/distribution/dist/packages/release");
  const files = readdirSync(cwd).filter((name) => name !== "SHA256SUMS");
  for (const ending of [".tgz", ".deb", ".cdx.json"])
    expect(files.filter((name) => name.endsWith(ending))).toHaveLength(1);
  const checked = await run("sha256sum", ["--check", "--strict", "SHA256SUMS"], {
    cwd,
    env: { LC_ALL: "C" },
  });
  expect(checked.stdout).toBe(files.map((name) => `${name}: OK\n`).join(""));
});

it("refuses a tag of another version", { timeout: 60_000 }, async () => {
  const args = ["tools/distribution/dist/release-main.js", "--dry-run", "--tag", "v0.0.1"];
  await expect(run(process.execPath, args, options)).rejects.toThrow(
    "The tag is v0.0.1, but the packages have version",
  );
});
