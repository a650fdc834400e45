import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { daemonEntryPath } from "../src/index.ts";

const NOBODY = 65534;
const GOOD = `totem {
version: 2
transport: udpu
}
nodelist {
node {
nodeid: 1
name: ${hostname()}
ring0_addr: 127.0.0.1
}
}
system {
state_dir: /
}
logging {
to_syslog: no
timestamp: off
}
`;
const ACCEPTED = "notice  [MAIN  ] Corosync Cluster Engine exiting normally\n";

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-bad-"));
  path = join(folder, "corosync.conf");
  chmodSync(folder, 0o755);
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Runs `corosync -t`. With `asNobody`, root runs it as the user nobody, so that permissions apply. */
function test(file: string, { args = ["-t"], asNobody = false } = {}) {
  const user = asNobody && process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
  const { status, stdout, stderr } = spawnSync(process.execPath, [daemonEntryPath, ...args, "-c", file], {
    encoding: "utf8",
    ...user,
  });
  return { exit: status, stdout, stderr };
}

function refusal(stderr: string) {
  return { exit: 8, stdout: "", stderr };
}

describe("a configuration that cannot be read", () => {
  it("is refused when it may not be read", () => {
    writeFileSync(path, GOOD, { mode: 0 });
    expect(test(path, { asNobody: true })).toEqual(refusal(`Cannot read ${path}: Permission denied\n`));
  });

  it("is refused when it is a directory, or below a file", () => {
    expect(test(folder)).toEqual(refusal(`Cannot read ${folder}: Is a directory\n`));
    writeFileSync(path, GOOD);
    expect(test(join(path, "x"))).toEqual(refusal(`Cannot read ${path}/x: Not a directory\n`));
  });

  it("is refused when it is a dangling or circular symlink", () => {
    symlinkSync(join(folder, "missing"), path);
    expect(test(path)).toEqual(refusal(`Cannot read ${path}: No such file or directory\n`));
    const circle = join(folder, "circle");
    symlinkSync(circle, circle);
    expect(test(circle)).toEqual(refusal(`Cannot read ${circle}: Too many levels of symbolic links\n`));
  });

  it("is refused when it is endless", () => {
    expect(test("/dev/zero")).toEqual(
      refusal(
        "Cannot read /dev/zero: The input has more than 67108864 bytes, but the limit is 67108864 bytes\n",
      ),
    );
  });
});

describe("a configuration with unusual content", () => {
  it.each([
    [
      "a NUL byte",
      "totem {\nversion: 2\0\n",
      ":2: Line contains a NUL byte. The file was probably saved as UTF-16. Save it as UTF-8",
    ],
    [
      "a line of a megabyte",
      `# comment\na: ${"x".repeat(1 << 20)}\n`,
      ":2: The line is longer than 510 bytes",
    ],
    ["a comment of a megabyte", `#${"x".repeat(1 << 20)}\n`, ":1: The line is longer than 510 bytes"],
    ["a megabyte of braces", "a {\n".repeat(1 << 18), ":128: The full name of the section is too long"],
    [
      "nothing but bytes",
      "\x01\x02\x7f\n",
      ":1: The line needs a colon or a brace. The line contains an invisible character (U+0001)",
    ],
  ])("%s", (_what, content, reason) => {
    writeFileSync(path, content);
    expect(test(path)).toEqual(refusal(`parser error: ${path}${reason}\n`));
  });

  it("invalid UTF-8 is accepted in values and comments, and rejected in names", () => {
    const bytes = (text: string) => Buffer.from(text, "latin1");
    writeFileSync(
      path,
      Buffer.concat([bytes("# \xff\xfe\n"), bytes(GOOD), bytes("own {\nkey: \xff\xc3\n}\n")]),
    );
    expect(test(path)).toEqual({ exit: 0, stdout: "", stderr: ACCEPTED });
    writeFileSync(path, Buffer.concat([bytes(GOOD), bytes("own {\nk\xff: 1\n}\n")]));
    expect(test(path)).toEqual(
      refusal(
        `parser error: ${path}:20: "own.k\ufffd" is not a valid key name. The line contains a byte that is not UTF-8\n`,
      ),
    );
  });

  it("a hundred thousand keys are accepted", () => {
    const keys = Array.from({ length: 100_000 }, (_, number) => `key${number}: v\n`).join("");
    writeFileSync(path, `${GOOD}own {\n${keys}}\n`);
    expect(test(path)).toEqual({ exit: 0, stdout: "", stderr: ACCEPTED });
  });

  it("unreadable files in uidgid.d are skipped, but errors in readable ones are reported", () => {
    writeFileSync(path, GOOD);
    mkdirSync(join(folder, "uidgid.d/folder"), { recursive: true });
    symlinkSync("missing", join(folder, "uidgid.d/dangling"));
    symlinkSync("circle", join(folder, "uidgid.d/circle"));
    expect(test(path)).toEqual({ exit: 0, stdout: "", stderr: ACCEPTED });
    const explained = test(path, { args: ["--explain"] });
    expect(explained.exit).toBe(0);
    for (const [name, reason] of [
      ["folder", "Not a file"],
      ["dangling", "No such file or directory"],
      ["circle", "Too many levels of symbolic links"],
    ]) {
      expect(explained.stderr).toContain(`${folder}/uidgid.d/${name}: warning: skipped: ${reason}\n`);
    }
    writeFileSync(join(folder, "uidgid.d/wrong"), "uidgid {\nuid: 1\0\n}\n");
    expect(test(path)).toEqual(
      refusal(
        `parser error: ${folder}/uidgid.d/wrong:2: Line contains a NUL byte. The file was probably saved as UTF-16. Save it as UTF-8\n`,
      ),
    );
  });
});

describe("corosync -t --explain and --json", () => {
  const FAULTY = GOOD.replace("udpu", "updu").replace("timestamp: off", "timestamp: off\nfileline: onn");

  it("shows each finding with its line, after the C daemon's message", () => {
    writeFileSync(path, FAULTY);
    expect(test(path, { args: ["-t", "--explain"] })).toEqual({
      exit: 7,
      stdout: "",
      stderr: `parse error in config: fileline must be on or off, but is "onn".
${path}:18:11: error: fileline must be on or off, but is "onn".
   18 | fileline: onn
      |           ^^^
  Meaning: whether to log the source file and line number. Default: off.
  Did you mean: on

${path}:3:12: error: transport must be knet, udpu or udp, but is "updu"
    3 | transport: updu
      |            ^^^^
  Meaning: network transport. Default: knet.
  Did you mean: udpu
`,
    });
  });

  it("prints all findings as JSON, and implies -t", () => {
    writeFileSync(path, FAULTY);
    const { exit, stdout, stderr } = test(path, { args: ["--json"] });
    expect([exit, stderr]).toEqual([7, 'parse error in config: fileline must be on or off, but is "onn".\n']);
    const report = JSON.parse(stdout) as { findings: object[] };
    expect(report).toMatchObject({ file: path, valid: false, exitCode: 7 });
    expect(report.findings).toHaveLength(2);
    expect(report.findings[0]).toEqual({
      severity: "error",
      file: path,
      line: 18,
      column: 11,
      length: 3,
      source: "fileline: onn",
      key: "logging.fileline",
      text: 'fileline must be on or off, but is "onn".',
      reason: "Meaning: whether to log the source file and line number. Default: off.",
      suggestion: "on",
    });
  });

  it("finds errors that fail at startup although -t accepts them, as in C", () => {
    const provider = "quorum {\nprovider: corosync_votequroum\n}\n";
    const service = "service {\nname: @corosync/lokc\n}\n";
    writeFileSync(path, GOOD.replace("transport", "transprot") + provider + service);
    expect(test(path).exit).toBe(0);
    const { exit, stdout } = test(path, { args: ["--json"] });
    const report = JSON.parse(stdout) as { findings: Record<string, unknown>[] };
    expect([exit, report]).toMatchObject([8, { valid: false, exitCode: 8 }]);
    expect(report.findings.map(({ severity, line, text }) => [severity, line, text])).toEqual([
      ["note", 23, "a service is loaded, but totem.cluster_uuid is not set"],
      ["error", 20, 'There is no quorum provider "corosync_votequroum"'],
      ["error", 23, expect.stringContaining("/usr/local/lib/node_modules/@corosync/lokc does not exist")],
      ["warning", 3, "unknown key totem.transprot"],
    ]);
  });

  it("reports that there are no problems", () => {
    writeFileSync(path, GOOD);
    expect(test(path, { args: ["--explain"] })).toEqual({
      exit: 0,
      stdout: "",
      stderr: `${ACCEPTED}No problems found.\n`,
    });
    expect(JSON.parse(test(path, { args: ["--json"] }).stdout)).toEqual({
      file: path,
      valid: true,
      exitCode: 0,
      findings: [],
    });
  });

  it("reports a missing file", () => {
    const missing = join(folder, "missing");
    expect(JSON.parse(test(missing, { args: ["--json"] }).stdout)).toMatchObject({
      valid: false,
      findings: [{ line: null, text: `Cannot read ${missing}: No such file or directory` }],
    });
  });

  it("prints no terminal control sequences", () => {
    writeFileSync(path, `${GOOD}\x1b[31mword value\n`);
    expect(test(path, { args: ["--explain"] }).stderr).toContain("   19 | \\x1b[31mword");
  });
});
