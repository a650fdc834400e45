import { spawnSync } from "node:child_process";
import { closeSync, globSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { afterAll, describe, expect, it } from "vitest";
import { checkLine } from "./json-lines.ts";
import { run } from "./sam-run.ts";

const BIN = join(import.meta.dirname, "../bin");
const ROOT = join(import.meta.dirname, "../../..");

/** Runs a tool that is expected to fail, and returns its exit code and the name of the error. */
function failure(program: string, ...args: string[]): [number | null, string] {
  const command = [join(BIN, `${program}.cjs`), "--json", ...args];
  const { status, stdout } = spawnSync(process.execPath, command, { encoding: "utf8", timeout: 20_000 });
  checkLine(program, stdout);
  return [status, JSON.parse(stdout).error];
}

const FORGED = "a\nforged\tline";

it.each([
  ["blackbox", `--${FORGED}`],
  ["cfgtool", "-k", FORGED],
  ["cluster", "init", `--${FORGED}`],
  ["cmapctl", "-m", FORGED],
  ["cpgtool", `--${FORGED}`],
  ["doctor", "--since", FORGED],
  ["keygen", "-s", FORGED],
  ["quorumtool", "-n", FORGED],
  ["sam", `--${FORGED}`],
  ["service", "call", "a", "b", FORGED],
])("an argument cannot forge a line in an error of corosync-%s", (tool, ...args) => {
  const command = [join(BIN, `corosync-${tool}.cjs`), ...args];
  const { stderr } = spawnSync(process.execPath, command, { encoding: "utf8", timeout: 20_000 });
  expect(stderr).toContain("a\\nforged\\tline");
});

describe("a program fails if the file on its standard output has no room for the last bytes", () => {
  const folder = mkdtempSync(join(tmpdir(), "tool-output-"));
  afterAll(() => rmSync(folder, { recursive: true }));
  const programs = globSync("{apps,packages}/*/bin/*", { cwd: ROOT });
  const EXIT_CODES: Record<string, number> = {
    "corosync-doctor.cjs": 2,
    "corosync-map.js": 2,
    "corosync-sam.cjs": 125,
  };

  it.each([
    ...programs.map((program) => [program, basename(program) === "corosync.js" ? "--help" : "-h"]),
    ["apps/corosync/bin/corosync.js", "-v"],
    ["apps/corosync/bin/corosync.js", "-t", "--json", "-c", "/dev/null"],
  ])("%s %s", (program, ...args) => {
    const output = openSync(join(folder, "output"), "w");
    const { status, stderr } = spawnSync(
      "prlimit",
      ["--fsize=10", process.execPath, join(ROOT, program!), ...args],
      {
        stdio: ["ignore", output, "pipe"],
        encoding: "utf8",
      },
    );
    closeSync(output);
    expect(stderr).toMatch(/Cannot write to standard output: EFBIG.* The output is incomplete\.\n$/);
    expect(status).toBe(EXIT_CODES[basename(program!)] ?? 1);
  });
});

describe("the schema of what the tools print with --json", () => {
  it("accepts every example in the documentation", () => {
    const document = readFileSync(
      new URL("../../../docs/administrators/tool-output.md", import.meta.url),
      "utf8",
    );
    const programs = new Set<string>();
    let program = "";
    for (const line of document.split("\n").map((text) => text.trim())) {
      const command = /^\$ (corosync-\w+)/.exec(line)?.[1];
      program = command ?? program;
      if (!line.startsWith("{")) continue;
      checkLine(program, line);
      programs.add(program);
    }
    expect(programs.size).toBe(10);
  });

  it("describes every tool", () => {
    for (const file of readdirSync(BIN))
      expect(() => checkLine(basename(file, ".cjs"), "null")).toThrow("must be object");
  });

  it("accepts the addresses and errors of corosync-exporter", async () => {
    const command = [join(BIN, "corosync-exporter.cjs"), "--json", "-l", "127.0.0.1:0"];
    await using exporter = new LabProcess([process.execPath, ...command]);
    const line = await exporter.waitForLog(/^/);
    checkLine("corosync-exporter", line);
    const { port, ...rest } = JSON.parse(line);
    const address = `127.0.0.1:${port}`;
    expect(rest).toEqual({ host: "127.0.0.1", metricsUrl: `http://${address}/metrics`, pageUrl: null });
    expect(failure("corosync-exporter", "-l", address)).toEqual([1, "CS_ERR_LIBRARY"]);
  });

  it("accepts the findings of corosync -t", () => {
    // This test file serves as a configuration that is wrong.
    const command = [join(BIN, "../../corosync/bin/corosync.js"), "-t", "--json", "-c", import.meta.filename];
    const { stdout } = spawnSync(process.execPath, command, { encoding: "utf8", timeout: 20_000 });
    checkLine("corosync", stdout);
    expect(JSON.parse(stdout).findings).not.toEqual([]);
  });

  it("accepts the errors for an invalid command line", () => {
    expect(failure("corosync-exporter", "--wrong")).toEqual([1, "CS_ERR_INVALID_PARAM"]);
    expect(failure("corosync-doctor", "--wrong")).toEqual([2, "CS_ERR_INVALID_PARAM"]);
  });

  it("rejects unknown fields and values", () => {
    expect(() => checkLine("corosync-cfgtool", '{"ok":true,"more":1}')).toThrow("additional properties");
    expect(() => checkLine("corosync-sam", '{"event":"exit","code":"3","signal":null}')).toThrow("integer");
  });

  it("accepts the events of corosync-sam", async () => {
    const failed = run("--json", "-n", "1", "sh", "-c", "kill -9 $$");
    expect(await failed.ended).toBe(137);
    const missing = run("--json", "-p", "quit", "/no/such/program");
    expect(await missing.ended).toBe(127);
    for (const line of [...failed.lines, ...missing.lines]) checkLine("corosync-sam", line);
    expect(failed.lines.map((line) => JSON.parse(line))).toContainEqual({
      event: "exit",
      code: null,
      signal: "SIGKILL",
    });
    expect(missing.lines.join()).toContain("No such file or directory");
  });
});
