import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { isSupportedNode, whyInstall } from "./installation.mjs";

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

it("accepts the versions of Node on which the build tools run", () => {
  const versions = ["18.20.0", "20.18.3", "20.19.0", "21.7.3", "22.11.0", "22.12.0", "23.0.0", "26.1.0"];
  expect(versions.filter(isSupportedNode)).toEqual(["20.19.0", "22.12.0", "23.0.0", "26.1.0"]);
});
