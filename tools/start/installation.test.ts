import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { isSupportedNode, runWithProgress, whyInstall } from "./installation.mjs";

describe("whyInstall", () => {
  let root: string;

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "start-"));
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  const turbo = { version: "2.0.0", integrity: "sha512-a" };

  function lock(packages: object): void {
    writeFileSync(join(root, "package-lock.json"), JSON.stringify({ packages }));
  }
  function installed(packages: object): void {
    for (const path of Object.keys(packages)) {
      mkdirSync(join(root, path), { recursive: true });
      writeFileSync(join(root, path, "package.json"), "{}");
    }
    writeFileSync(join(root, "node_modules/.package-lock.json"), JSON.stringify({ packages }));
  }

  it("asks for an installation in a fresh clone", () => {
    lock({ "": {}, "node_modules/turbo": turbo });
    expect(whyInstall(root)).toBe("nothing is installed yet");
  });

  it("requires no installation when all locked packages are present, whatever their timestamps", () => {
    installed({ "node_modules/turbo": turbo });
    lock({ "": {}, "packages/codec": {}, "node_modules/turbo": turbo });
    expect(whyInstall(root)).toBeUndefined();
  });

  it("ignores an optional package for another platform", () => {
    installed({ "node_modules/turbo": turbo });
    lock({ "node_modules/turbo": turbo, "node_modules/@turbo/windows-64": { ...turbo, optional: true } });
    expect(whyInstall(root)).toBeUndefined();
  });

  it("names a package that is missing", () => {
    installed({ "node_modules/turbo": turbo });
    lock({ "node_modules/turbo": turbo, "node_modules/pino": turbo });
    expect(whyInstall(root)).toBe("node_modules/pino is missing");
  });

  it.each([{ version: "2.0.1" }, { integrity: "sha512-b" }])("names a package that became %j", (change) => {
    installed({ "node_modules/turbo": turbo });
    lock({ "node_modules/turbo": { ...turbo, ...change } });
    expect(whyInstall(root)).toBe("node_modules/turbo has changed");
  });

  it("requires an installation when an interrupted one left the lock file but not the packages", () => {
    lock({ "node_modules/turbo": turbo });
    installed({ "node_modules/turbo": turbo });
    rmSync(join(root, "node_modules/turbo/package.json"));
    expect(whyInstall(root)).toBe("node_modules/turbo is incomplete");
  });

  it("requires an installation after an interrupted one", () => {
    lock({ "node_modules/turbo": turbo });
    mkdirSync(join(root, "node_modules"));
    writeFileSync(join(root, "node_modules/.package-lock.json"), '{"packages": {"node');
    expect(whyInstall(root)).toBe("nothing is installed yet");
  });
});

it("accepts Node 26 and newer", () => {
  const versions = ["8.17.0", "24.24.0", "25.9.0", "26.0.0", "27.1.0"];
  expect(versions.filter(isSupportedNode)).toEqual(["26.0.0", "27.1.0"]);
});

describe("runWithProgress", () => {
  let printed: string;

  beforeEach(() => {
    printed = "";
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    vi.spyOn(process.stderr, "write").mockImplementation((text) => {
      printed += text;
      return true;
    });
    vi.spyOn(console, "error").mockImplementation((line) => {
      printed += `${line}\n`;
    });
    vi.spyOn(process, "exit").mockImplementation((code) => {
      throw new Error(`exit ${code}`);
    });
  });
  afterEach(() => {
    vi.restoreAllMocks();
    vi.useRealTimers();
  });

  const build = (script: string) => runWithProgress("building", tmpdir(), "sh", ["-c", script]);

  it("prints a dot for each second while the command is running, and then the total time", async () => {
    const running = build("echo details");
    vi.advanceTimersByTime(3000);
    expect(printed).toBe("building ...");
    await running;
    vi.advanceTimersByTime(3000);
    expect(printed).toBe("building ... 3 s\n");
  });

  it("prints nothing for a command that ends within a second", async () => {
    await build("echo details");
    expect(printed).toBe("");
  });

  it("prints the output of a command that fails, and exits with 1", async () => {
    await expect(build("echo details; exit 3")).rejects.toThrow("exit 1");
    expect(printed).toBe("details\nfailed: sh -c echo details; exit 3\n");
  });

  it("says why a command cannot be started", async () => {
    await expect(runWithProgress("building", tmpdir(), "no-such-program", [])).rejects.toThrow("exit 1");
    expect(printed).toBe("failed: no-such-program: spawn no-such-program ENOENT\n");
  });
});
