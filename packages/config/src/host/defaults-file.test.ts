import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { checkDefaultsFiles } from "./defaults-file.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "defaults-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Returns the findings for a text, and the command lines that were checked. */
async function check(text: string) {
  const path = join(folder, "corosync");
  writeFileSync(path, text);
  const asked: (readonly string[])[] = [];
  const fault = (args: readonly string[]) => {
    asked.push(args);
    return args.includes("-x") ? "invalid option -- 'x'" : null;
  };
  const findings = await checkDefaultsFiles(fault, [path]);
  return { asked, reported: findings };
}

describe("checkDefaultsFiles", () => {
  it("accepts known variables", async () => {
    const text =
      '# Corosync\nCOROSYNC_OPTIONS="-c /etc/other.conf  -f"\nCOROSYNC_INIT_TIMEOUT=90\nNODE_OPTIONS=x\n';
    expect(await check(text)).toEqual({ asked: [["-c", "/etc/other.conf", "-f"]], reported: [] });
  });

  it.each([
    ["\ufeffCOROSYNC_OPTIONS=-f\n", "the line contains a byte order mark (U+FEFF)"],
    ["# a\u00a0b\r\nCOROSYNC_OPTIONS=-f\u00a0\r\n", "the line contains a no-break space (U+00A0)"],
    [[..."COROSYNC_OPTIONS=-f\n"].join("\0"), "contains a NUL byte"],
  ])("names what is hidden in %j", async (content, text) => {
    expect((await check(content)).reported).toMatchObject([{ text }]);
  });

  it("reports unknown variables, invalid options and timeouts, with their lines", async () => {
    const text = "OPTIONS=x\n COROSYNC_OPTION=-f\r\nCOROSYNC_OPTIONS=-x\nCOROSYNC_INIT_TIMEOUT=soon\n";
    expect((await check(text)).reported).toMatchObject([
      { line: 1, column: 1, length: 9, text: "unknown variable OPTIONS", suggestion: "COROSYNC_OPTIONS" },
      {
        line: 2,
        column: 2,
        length: 18,
        text: "unknown variable COROSYNC_OPTION",
        suggestion: "COROSYNC_OPTIONS",
      },
      { line: 3, column: 1, length: 19, text: "invalid option -- 'x'", suggestion: null },
      {
        line: 4,
        column: 1,
        length: 26,
        text: "COROSYNC_INIT_TIMEOUT must be a positive number of seconds",
        suggestion: null,
      },
    ]);
  });

  const options = async (text: string) => (await check(text)).asked;

  it("reads values in both kinds of quotes, including comment characters", async () => {
    expect(await options("COROSYNC_OPTIONS='-c /etc/a;b.conf'\r\n")).toEqual([["-c", "/etc/a;b.conf"]]);
    expect(await options('COROSYNC_OPTIONS="-c /etc/a#b.conf"\n; other\n#COROSYNC_OPTIONS=-t\n')).toEqual([
      ["-c", "/etc/a#b.conf"],
    ]);
  });

  it.each([
    ['COROSYNC_OPTIONS="-c /a" # ours', "a comment follows the value"],
    ["COROSYNC_INIT_TIMEOUT=90 # it's slow", "a comment follows the value"],
    ['COROSYNC_OPTIONS="-c /a\nCOROSYNC_INIT_TIMEOUT=soon', "the closing quote is missing"],
    ["COROSYNC_OPTIONS='-c /a", "the closing quote is missing"],
    ["COROSYNC_OPTIONS=“-c /a”", "the value has typographic quotes"],
    ["COROSYNC_OPTIONS -c /a", "the line has no ="],
    ["export COROSYNC_OPTIONS=-f", "unknown variable export COROSYNC_OPTIONS"],
  ])("reports that systemd misreads %j", async (statement, text) => {
    const { reported } = await check(`# it's "ours\nTZ='a\nb'\n \n${statement}\n`);
    expect(reported).toMatchObject([{ line: 5, text, source: statement.split("\n")[0] }]);
  });

  it.each([
    ["COROSYNC_OPTIONS=-c \\\n /a", ["-c", "/a"]],
    ['COROSYNC_OPTIONS = "-c\n/a" "b" c', ["-c", "/abc"]],
    ['COROSYNC_OPTIONS="-c \\"/a #b\\""', ["-c", "/a #b"]],
    ["COROSYNC_OPTIONS=-c /a#b", ["-c", "/a#b"]],
    ["# ours\rCOROSYNC_OPTIONS=-f\r", ["-f"]],
    ['COROSYNC_OPTIONS=""', []],
  ])("reads %j as systemd does", async (text, args) => {
    expect(await check(text)).toEqual({ asked: [args], reported: [] });
  });

  it("uses the last assignment", async () => {
    expect(await options("COROSYNC_OPTIONS=-t\nCOROSYNC_OPTIONS=-f\n")).toEqual([["-f"]]);
    expect((await check("COROSYNC_OPTIONS=-f\nCOROSYNC_OPTIONS=-x\n")).reported).toMatchObject([
      { line: 2, column: 1, length: 19, text: expect.any(String), suggestion: null },
    ]);
  });

  it("skips missing files and reports unreadable ones", async () => {
    const found = await checkDefaultsFiles(() => null, [join(folder, "missing"), folder]);
    expect(found).toEqual([
      {
        severity: "warning",
        file: folder,
        line: null,
        column: null,
        length: 0,
        source: null,
        key: null,
        text: "cannot be read: Is a directory",
        reason: "A service manager cannot read this file either.",
        suggestion: null,
      },
    ]);
  });
});
