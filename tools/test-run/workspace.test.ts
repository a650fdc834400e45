import { execFileSync, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";

const root = fileURLToPath(new URL("../../", import.meta.url));

function readJson(...path: string[]) {
  return JSON.parse(readFileSync(join(root, ...path), "utf8"));
}

/** The folders that a TypeScript project refers to, relative to the root. */
function referencesOf(folder: string, file = "tsconfig.json"): string[] {
  const { references = [] } = readJson(folder, file);
  return references.map(({ path }: { path: string }) => join(folder, path));
}

const folders = ["packages", "apps", "tools"]
  .flatMap((parent) => readdirSync(join(root, parent)).map((name) => `${parent}/${name}`))
  .filter((folder) => existsSync(join(root, folder, "package.json")));
const folderOf = new Map(folders.map((folder) => [readJson(folder, "package.json").name, folder]));

describe("every package", () => {
  it.each(folders)("%s has the tag of one layer", (folder) => {
    const layers = Object.keys(readJson("turbo.json").boundaries.tags);
    expect(readJson(folder, "turbo.json").tags).toEqual([expect.toBeOneOf(layers)]);
  });

  it.each(folders.filter((folder) => existsSync(join(root, folder, "tsconfig.json"))))(
    "%s is compiled after its dependencies",
    (folder) => {
      const { dependencies = {} } = readJson(folder, "package.json");
      expect(referencesOf(".", "tsconfig.build.json")).toContain(folder);
      const needed = Object.keys(dependencies).flatMap((name) => folderOf.get(name) ?? []);
      expect(referencesOf(folder).sort()).toEqual(needed.sort());
    },
  );
});

it("every test belongs to a tsconfig.json in a folder above it, where an editor looks", {
  tags: "slow",
}, () => {
  const outputOf = (program: string, ...args: string[]) =>
    execFileSync(program, args, { cwd: root, encoding: "utf8" });
  const included = [".", "apps/tools/page"].flatMap((folder) => {
    const { files = [] } = JSON.parse(outputOf("node_modules/.bin/tsc", "--showConfig", "-p", folder));
    return files.map((file: string) => join(folder, file));
  });
  const tests = outputOf("git", "ls-files", "*.test.ts", "*.scenarios.ts").trim().split("\n");
  expect(tests.filter((test) => !included.includes(test))).toEqual([]);
});

it("the type check has every test of types", () => {
  const args = ["grep", "--files-with-matches", "-E", "expectTypeOf[<(]|^ *// @ts-expect-error", "*.test.ts"];
  const tests = execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim().split("\n");
  expect(readJson("tsconfig.check.json").files).toEqual(expect.arrayContaining(tests));
});

describe("turbo boundaries, with the rules of this repository", () => {
  /** Checks a workspace in which a package of one layer depends on a package of another. */
  function check(userLayer: number, usedLayer: number): { status: number | null; output: string } {
    const workspace = mkdtempSync(join(tmpdir(), "layers-"));
    onTestFinished(() => rmSync(workspace, { recursive: true }));
    const { packageManager } = readJson("package.json");
    const files = {
      "package.json": { name: "root", packageManager, workspaces: ["packages/*"] },
      "package-lock.json": { lockfileVersion: 3, packages: {} },
      "packages/user/package.json": { name: "user", dependencies: { used: "0.2.0" } },
      "packages/user/turbo.json": { extends: ["//"], tags: [`layer-${userLayer}`] },
      "packages/used/package.json": { name: "used", version: "0.2.0" },
      "packages/used/turbo.json": { extends: ["//"], tags: [`layer-${usedLayer}`] },
    };
    for (const [file, content] of Object.entries(files)) {
      mkdirSync(dirname(join(workspace, file)), { recursive: true });
      writeFileSync(join(workspace, file), JSON.stringify(content));
    }
    cpSync(join(root, "turbo.json"), join(workspace, "turbo.json"));
    const { status, stdout, stderr } = spawnSync(join(root, "node_modules/.bin/turbo"), ["boundaries"], {
      cwd: workspace,
      encoding: "utf8",
      env: { ...process.env, TURBO_TELEMETRY_DISABLED: "1" },
    });
    return { status, output: stdout + stderr };
  }

  it("accepts a dependency on a lower layer", { tags: "slow" }, () => {
    const { status, output } = check(5, 4);
    expect(status, output).toBe(0);
  });

  it.each([
    ["a higher layer", 1, 2],
    ["the same layer", 5, 5],
    ["a developer tool", 9, 10],
  ])("refuses a dependency on %s", { tags: "slow" }, (_what, userLayer, usedLayer) => {
    expect(check(userLayer, usedLayer)).toEqual({ status: 1, output: expect.stringContaining("allowlist") });
  });
});

it("the linter keeps a service's state machine out of the code of the ring's thread", {
  tags: "slow",
}, () => {
  const workspace = mkdtempSync(join(tmpdir(), "lint-"));
  onTestFinished(() => rmSync(workspace, { recursive: true }));
  for (const file of [
    "biome.json",
    ".gitignore",
    "tools/test-run/pure-core.grit",
    "tools/test-run/test-waits.grit",
  ])
    cpSync(join(root, file), join(workspace, file));
  const source = "packages/service/src";
  const files = execFileSync("git", ["ls-files", source], { cwd: root, encoding: "utf8" })
    .split("\n")
    .filter((file) => /(?<!\.test)\.ts$/.test(file));
  for (const file of files) {
    mkdirSync(dirname(join(workspace, file)), { recursive: true });
    writeFileSync(join(workspace, file), 'import type { Snapshot } from "../machine/snapshot.ts";\n');
  }
  const args = ["lint", "--only=style/noRestrictedImports", "--reporter=github", "--max-diagnostics=none"];
  const { stdout } = spawnSync(join(root, "node_modules/.bin/biome"), args, {
    cwd: workspace,
    encoding: "utf8",
  });
  const allowed = files.filter((file) => !stdout.includes(`${file},line=`));
  expect(allowed.filter((file) => !file.startsWith(`${source}/machine/`))).toEqual(
    ["define-service", "index", "internal", "service-main", "testing/index"].map(
      (name) => `${source}/${name}.ts`,
    ),
  );
});
