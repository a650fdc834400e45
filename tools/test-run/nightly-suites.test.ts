import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { root } from "./commands.mjs";
import { nightlySuites, selectSuites } from "./nightly-suites.mjs";

const suites = nightlySuites(root);
const commands = suites.map(({ command }) => command);

describe("the nightly suites", () => {
  it("include every file of scenarios in the repository", () => {
    const files = execFileSync("git", ["ls-files", "*.scenarios.ts"], { cwd: root, encoding: "utf8" });
    expect(commands.flat()).toEqual(expect.arrayContaining(files.trim().split("\n")));
  });

  it("name only scripts that exist", () => {
    const { scripts } = JSON.parse(readFileSync(`${root}package.json`, "utf8"));
    const named = commands.filter(([program]) => program === "npm").map((command) => command[3]);
    expect(Object.keys(scripts)).toEqual(expect.arrayContaining(named));
  });

  it("are selected by name", () => {
    expect(selectSuites(suites, [])).toEqual(suites);
    expect(selectSuites(suites, ["doctor", "mutants"]).map(({ name }) => name)).toEqual([
      "mutants",
      "doctor",
    ]);
    expect(() => selectSuites(suites, ["doc"])).toThrow(/^there is no suite doc\n.*\nsuites: mutants, /);
  });
});
