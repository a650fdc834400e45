import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { root } from "./commands.mjs";
import { listSuites, selectSuites } from "./suites.mjs";

const suites = listSuites(root);
const select = (...args: string[]) => selectSuites(suites, args);
const names = (...args: string[]) => select(...args).map(({ name }) => name);

describe("the suites", () => {
  it("run every file of scenarios in the repository at night", () => {
    const files = execFileSync("git", ["ls-files", "*.scenarios.ts"], { cwd: root, encoding: "utf8" });
    const words = select("nightly").flatMap(({ command }) => command);
    expect(words).toEqual(expect.arrayContaining(files.trim().split("\n")));
  });

  it("have different names, and start programs that exist", () => {
    expect(new Set(suites.map(({ name }) => name)).size).toBe(suites.length);
    const programs = suites.flatMap(({ command }) => command.filter((word) => /^\w.*\.m?js$/.test(word)));
    expect(programs.filter((program) => !existsSync(`${root}${program}`))).toEqual([]);
  });

  it("are jobs of the hosted workflows, except for changed, interop and stress, which others contain", () => {
    const outputs = execFileSync(process.execPath, ["tools/test-run/matrix.mjs"], {
      cwd: root,
      encoding: "utf8",
    });
    const jobs = [...outputs.matchAll(/^(?:ci|nightly)=(.*)/gm)].flatMap(([, list]) => JSON.parse(list!));
    expect(["changed", "interop", "stress", ...jobs].sort()).toEqual(suites.map(({ name }) => name).sort());
    // A workflow passes a name as one argument.
    for (const name of jobs) expect(names(name)).toEqual([name]);
    expect(outputs).toMatch(/^seed=\d+$/m);
  });

  it("give their programs no seed but that of the run", () => {
    const words = listSuites(root, "4711").flatMap(({ command }) => command);
    expect(new Set(words.filter((_, i) => words[i - 1] === "--seed"))).toEqual(new Set(["4711"]));
  });

  it("are selected by name", () => {
    expect(names("doctor", "ci", "fuzz", "model")).toEqual(["doctor", "ci fuzz", "model"]);
    expect(() => select("doc")).toThrow(/^there is no suite doc\nusage: .*\n +doctor +[^\n]*; needs root\n/s);
    expect(() => select("mutation", "gater")).toThrow(/^mutation needs one of: gather, commit, /);
  });

  it("are listed on one screen", () => {
    expect(() => select("--help")).toThrow(/^usage: .*(\n.{1,120}){1,23}$/);
  });

  it("that a release needs are those of the guide", () => {
    const guide = readFileSync(`${root}docs/contributors/releasing.md`, "utf8");
    expect(names("release-check")).toEqual(guide.match(/(?<=^\| `)[^`]+(?=` \| \d+ \|)/gm));
  });

  it("run in the background only within the release check, and only if they need no hosts", () => {
    const inBackground = (name: string) => select(name).filter(({ background }) => background);
    expect(inBackground("release-check").map(({ name, needsLab }) => [name, needsLab])).toEqual([
      ["faults", undefined],
    ]);
    expect(["faults", "nightly"].flatMap(inBackground)).toEqual([]);
  });

  it("take arguments only when one is selected", () => {
    expect(select("doctor", "--only", "unit").map(({ command }) => command.slice(-2))).toEqual([
      ["--only", "unit"],
    ]);
    expect(select("mutation", "store", "--survivors")[0]?.command.slice(-2)).toEqual([
      "store",
      "--survivors",
    ]);
    expect(() => select("doctor", "model", "--only")).toThrow("there is no suite --only");
    expect(() => select("nightly", "--only")).toThrow("there is no suite --only");
  });
});
