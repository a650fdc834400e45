import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createService } from "../src/index.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const NAME = "tally-sheet";

let copy = "";

/** A copy of the workspace whose third-party packages are those of the original. */
function copyWorkspace(): string {
  const target = mkdtempSync(join(tmpdir(), "create-service-"));
  const left = /(^|\/)(node_modules|vectors|corpus|mutants)(\/|$)/;
  for (const entry of readdirSync(ROOT)) {
    if (entry === "node_modules" || entry === ".git" || entry === ".turbo") continue;
    const filter = (path: string) => !left.test(relative(ROOT, path));
    cpSync(join(ROOT, entry), join(target, entry), { recursive: true, filter });
  }
  // vitest would first compile every package again, because the copy has new time stamps. The build was copied, too.
  writeFileSync(join(target, "tools/test-run/build.ts"), "export default () => undefined;\n");
  const modules = join(target, "node_modules");
  mkdirSync(join(modules, "@corosync"), { recursive: true });
  for (const entry of readdirSync(join(ROOT, "node_modules")))
    if (entry !== "@corosync") symlinkSync(join(ROOT, "node_modules", entry), join(modules, entry));
  const members = join("node_modules", "@corosync");
  for (const name of readdirSync(join(ROOT, members)))
    symlinkSync(readlinkSync(join(ROOT, members, name)), join(target, members, name));
  return target;
}

/** Links a workspace package into node_modules, as npm does. */
function link(root: string, name: string): void {
  symlinkSync(`../../packages/${name}`, join(root, "node_modules/@corosync", name));
}

function run(command: string, ...args: string[]): { readonly code: number | null; readonly output: string } {
  const file = join(copy, "node_modules/.bin", command);
  const { status, stdout, stderr } = spawnSync(file, args, { cwd: copy, encoding: "utf8" });
  return { code: status, output: `${stdout}${stderr}` };
}

function expectSuccess(command: string, ...args: string[]): string {
  const { code, output } = run(command, ...args);
  expect(code, output).toBe(0);
  return output;
}

beforeAll(() => {
  copy = copyWorkspace();
  expect(createService(copy, { name: NAME })).toBe(`packages/${NAME}`);
  link(copy, NAME);
}, 120_000);
afterAll(() => rmSync(copy, { recursive: true, force: true }), 120_000);

describe("a generated service", { timeout: 120_000 }, () => {
  it("builds", () => {
    expectSuccess("tsc", "-p", `packages/${NAME}`);
    expect(readdirSync(join(copy, `packages/${NAME}/dist`))).toContain("index.js");
  });

  it("type-checks its tests", () => {
    const project = { extends: "./tsconfig.tests.json", include: [`packages/${NAME}/test`] };
    writeFileSync(join(copy, "tsconfig.service.json"), JSON.stringify(project));
    expectSuccess("tsc", "-p", "tsconfig.service.json");
  });

  it("passes the linter", () => {
    expectSuccess("biome", "check", `packages/${NAME}`, "tsconfig.json");
  });

  it("passes the layer check", () =>
    void expectSuccess("turbo", "boundaries", `--filter=./packages/${NAME}`));

  it("passes its tests", () => {
    const output = expectSuccess("vitest", "run", "--config", "vitest.workspace.ts", "--project", NAME);
    expect(output).toMatch(/3 passed/);
  });

  it("has a unique id", () => {
    const engine = readFileSync(join(copy, `packages/${NAME}/src/engine.ts`), "utf8");
    const id = Number(/readonly id = (\d+);/.exec(engine)?.[1]);
    expect(id).toBe(8);
    expect(createService(copy, { name: "next" })).toBe("packages/next");
    expectSuccess("biome", "check", "packages/next");
    expect(readFileSync(join(copy, "packages/next/src/engine.ts"), "utf8")).toContain("readonly id = 9;");
  });

  it.each(["map", "error", "service-connector", "service-host"])(
    "can be named %s, like an identifier in its sources",
    (name) => {
      createService(copy, { name });
      link(copy, name);
      expectSuccess("biome", "check", `packages/${name}`);
      expectSuccess("tsc", "-p", `packages/${name}`);
    },
  );

  it.each([
    [{ name: NAME }, `"${NAME}" is already used by packages/${NAME}`],
    // Its package is @corosync/daemon.
    [{ name: "daemon" }, '"daemon" is already used by apps/corosync'],
    [{ name: "corosync" }, '"corosync" is already used by apps/corosync'],
    [{ name: "start" }, '"start" is already used by tools/start'],
    [{ name: "Upper" }, '"Upper" is not a valid name'],
    [{ name: "a".repeat(65) }, "is too long: a service name must be at most 64 characters"],
    [{ name: "../up" }, '"../up" is not a valid name'],
    [{ name: "x", id: 7 }, "id must be an integer between 8 and 63, but is 7"],
    [{ name: "x", id: 64 }, "id must be an integer between 8 and 63, but is 64"],
    [{ name: "x", id: 16 }, "id 16 is already used by packages/lock/src/lock-engine.ts"],
  ])("is not generated for %j", (options, reason) => {
    expect(() => createService(copy, options)).toThrow(reason);
  });
});

describe("a failed generation", () => {
  /** Creates a minimal workspace with the given script as its linter. */
  function workspace(root: string, linter: string): void {
    const files = {
      "package.json": JSON.stringify({ workspaces: ["packages/*"] }),
      "tsconfig.json": JSON.stringify({ references: [] }),
      LICENSE: "",
      "packages/other/package.json": "{}",
      "node_modules/.bin/biome": `#!/bin/sh\n${linter}\n`,
    };
    for (const [file, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, file)), { recursive: true });
      writeFileSync(join(root, file), text, { mode: 0o755 });
    }
  }

  it("leaves nothing behind, so that the next attempt can succeed", () => {
    const root = mkdtempSync(join(tmpdir(), "create-service-"));
    try {
      workspace(root, "echo no such rule >&2; exit 1");
      expect(() => createService(root, { name: "fine" })).toThrow("no such rule");
      expect(readdirSync(join(root, "packages"))).toEqual(["other"]);
      expect(readFileSync(join(root, "tsconfig.json"), "utf8")).toBe('{"references":[]}');
      workspace(root, "exit 0");
      expect(createService(root, { name: "fine" })).toBe("packages/fine");
    } finally {
      rmSync(root, { recursive: true });
    }
  });
});

describe("npm run create-service", { timeout: 120_000 }, () => {
  /** Runs the command in the copied workspace, so that it creates its packages there. */
  function command(...args: string[]) {
    const main = join(copy, "tools/create-service/dist/main.js");
    const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], { encoding: "utf8" });
    return { status, stdout, stderr };
  }

  it("creates a package with the requested id, and prints the next steps", () => {
    expect(command("by-hand", "--id", "40")).toEqual({
      status: 0,
      stdout:
        "Created packages/by-hand. Next: npm install && npm run build && " +
        "npx vitest run --config vitest.workspace.ts --project by-hand\n",
      stderr: "",
    });
    const engine = readFileSync(join(copy, "packages/by-hand/src/engine.ts"), "utf8");
    expect(engine).toContain("readonly id = 40;");
  });

  it.each([
    ["no name", [], "error: missing required argument 'name'\n"],
    ["two names", ["one", "two"], "error: too many arguments. Expected 1 argument but got 2.\n"],
    [
      "an invalid name",
      ["Upper"],
      '"Upper" is not a valid name: use lowercase letters and digits, with "-" between words\n',
    ],
    ["a name that is in use", ["daemon"], '"daemon" is already used by apps/corosync\n'],
    ["an invalid id", ["fine", "--id", "x"], "id must be an integer between 8 and 63, but is NaN\n"],
  ])("rejects %s in one line, and creates nothing", (_what, args, stderr) => {
    const before = readdirSync(join(copy, "packages"));
    expect(command(...args)).toEqual({ status: 1, stdout: "", stderr });
    expect(readdirSync(join(copy, "packages"))).toEqual(before);
  });
});
