import { describe, expect, it } from "vitest";
import { parseCommandLine } from "./command-line.ts";

const DEFAULTS = {
  kind: "run",
  foreground: false,
  testOnly: false,
  configPath: null,
  lockPath: null,
  report: null,
  ignored: [],
};

const USAGE = "Usage: corosync [OPTION]...";

function wrongText(args: string[]): string {
  const parsed = parseCommandLine(args);
  if (parsed.kind !== "wrong") return "";
  return parsed.text.split("\n\n")[0]!;
}

describe("the command line", () => {
  it("starts in the background with the default file when there are no arguments", () => {
    expect(parseCommandLine([])).toEqual(DEFAULTS);
  });

  it("parses bundled options, and values that are attached or in the next argument", () => {
    const expected = { ...DEFAULTS, foreground: true, configPath: "a.conf", lockPath: "b.pid" };
    expect(parseCommandLine(["-f", "-c", "a.conf", "-l", "b.pid"])).toEqual(expected);
    expect(parseCommandLine(["-fca.conf", "-lb.pid"])).toEqual(expected);
    expect(parseCommandLine(["-ft"])).toEqual({ ...DEFAULTS, foreground: true, testOnly: true });
  });

  it("takes the next argument as a value even when it looks like an option", () => {
    expect(parseCommandLine(["-c", "-f"])).toEqual({ ...DEFAULTS, configPath: "-f" });
  });

  it("treats a report option as implying -t", () => {
    expect(parseCommandLine(["--explain"])).toEqual({ ...DEFAULTS, testOnly: true, report: "explain" });
    expect(parseCommandLine(["-t", "--json"])).toEqual({ ...DEFAULTS, testOnly: true, report: "json" });
    expect(wrongText(["--jsn"])).toBe(`corosync: invalid option -- '-'\n${USAGE}`);
  });

  it("ignores other arguments and stops at --", () => {
    expect(parseCommandLine(["word", "-f", "-"])).toEqual({
      ...DEFAULTS,
      foreground: true,
      ignored: ["word", "-"],
    });
    expect(parseCommandLine(["--", "-v"])).toEqual({ ...DEFAULTS, ignored: ["-v"] });
  });

  it("stops parsing at -v or at the first invalid option", () => {
    expect(parseCommandLine(["-v", "-x"])).toEqual({ kind: "version" });
    expect(parseCommandLine(["-x", "-v"]).kind).toBe("wrong");
  });

  it.each([
    [["-x"], "invalid option -- 'x'"],
    [["-h"], "invalid option -- 'h'"],
    [["-p"], "invalid option -- 'p'"],
    [["--foo"], "invalid option -- '-'"],
    [["-c"], "option requires an argument -- 'c'"],
  ])("refuses %j with getopt's message, with the usage", (args, text) => {
    expect(wrongText(args)).toBe(`corosync: ${text}\n${USAGE}`);
  });
});

it("answers --help with the options", () => {
  expect(parseCommandLine(["--help"])).toEqual({ kind: "help", text: expect.stringMatching(/^Usage:/) });
});
