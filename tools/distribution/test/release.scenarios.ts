import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, unlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { packageClosure, publishedFolders, readManifest } from "../src/package-closure.ts";
import { root } from "./build-distribution.ts";
import { mirror, startRegistry } from "./local-registry.ts";

const run = promisify(execFile);
const options = { cwd: root, maxBuffer: 64 << 20 };
const cwd = join(root, "tools/distribution/dist/packages/release");

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "release-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Starts a registry on loopback. Its `publish` resolves to the names of the packages that were uploaded. */
async function emptyRegistry() {
  const folder = join(temporaryFolder(), "registry");
  const registry = await startRegistry(folder);
  onTestFinished(registry.close);
  const publish = async () => {
    const args = ["tools/distribution/dist/publish-main.js", "--registry", registry.url, "--fetch-retries=0"];
    const { stdout } = await run(process.execPath, args, { ...options, env: registry.env });
    return stdout.match(/(?<=^\+ )@[^@]+/gm) ?? [];
  };
  return { ...registry, publish, storage: join(folder, "storage/@corosync") };
}

it("npm run release -- --dry-run makes every file, with checksums that hold", {
  timeout: 900_000,
}, async () => {
  // npm lists what it would publish only at this level, and the caller may have set another.
  const { stdout } = await run("npm", ["run", "release", "--loglevel=notice", "--", "--dry-run"], options);
  for (const name of ["daemon", "tools", "embedded"]) expect(stdout).toContain(`+ @corosync/${name}@`);
  expect(stdout).toContain("Nothing was published.");

  const files = readdirSync(cwd).filter((name) => name !== "SHA256SUMS");
  for (const ending of [
    ".tgz",
    "amd64.deb",
    "arm64.deb",
    "x86_64.rpm",
    "aarch64.rpm",
    ".cdx.json",
    "NOTES.md",
  ])
    expect(files.filter((name) => name.endsWith(ending))).toHaveLength(1);
  const checked = await run("sha256sum", ["--check", "--strict", "SHA256SUMS"], {
    cwd,
    env: { LC_ALL: "C" },
  });
  expect(checked.stdout).toBe(files.map((name) => `${name}: OK\n`).join(""));
});

it.each([
  ["amd64", "X86-64"],
  ["arm64", "AArch64"],
])("the .deb for %s has Node and koffi for %s", { timeout: 120_000 }, async (architecture, machine) => {
  const script = `dpkg-deb --extract *_${architecture}.deb "$0"; find "$0" -type f -name '*node' | xargs readelf -h`;
  const { stdout } = await run("sh", ["-ec", script, temporaryFolder()], { cwd, env: { LC_ALL: "C" } });
  expect(stdout.match(/(?<=Machine:.* )\S+$/gm)).toEqual([machine, machine]);
});

it("completes an upload that failed halfway, and then has nothing to do", { timeout: 600_000 }, async () => {
  const { publish, storage } = await emptyRegistry();
  // The registry cannot create this package's folder.
  mkdirSync(storage, { recursive: true });
  symlinkSync("missing/folder", join(storage, "knet"));
  await expect(publish()).rejects.toMatchObject({ stdout: expect.stringContaining("+ @corosync/codec@") });
  unlinkSync(join(storage, "knet"));

  const names = publishedFolders(root).map((folder) => readManifest(folder).name);
  expect(await publish()).toEqual(names.slice(names.indexOf("@corosync/knet")));
  expect(await publish()).toEqual([]);
});

it("uploads nothing if the registry has this version from another build", { timeout: 600_000 }, async () => {
  const registry = await emptyRegistry();
  await mirror(registry, packageClosure(root, ["@corosync/codec"])[0]!);
  await expect(registry.publish()).rejects.toThrow(/has @corosync\/codec@\S+ with other contents/);
  expect(readdirSync(registry.storage)).toEqual(["codec"]);
});

it("refuses a tag of another version", { timeout: 60_000 }, async () => {
  const args = ["tools/distribution/dist/release-main.js", "--dry-run", "--tag", "v0.0.1"];
  await expect(run(process.execPath, args, options)).rejects.toThrow(
    "The tag is v0.0.1, but the packages have version",
  );
});
