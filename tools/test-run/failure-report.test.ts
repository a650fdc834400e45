import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";

const FAILING_TESTS = `
  import { LabProcess, waitFor } from "@corosync/lab-process";
  import { expect, it } from "vitest";
  it("passes", () => new LabProcess(["echo", "unrelated"]).exited);
  it("fails (C's way)", async () => {
    await new LabProcess(["seq", "100"]).exited;
    expect("found").toBe("wanted");
  });
  it("times out", () => waitFor(() => expect("gather").toBe("operational")), 10);
`;

const FAILING_HOOK = `
  import { LabProcess } from "@corosync/lab-process";
  import { beforeAll, it } from "vitest";
  beforeAll(() => new LabProcess(["echo", "no room"]).waitForLog(/ready/));
  it("is not reached", () => {});
`;

const folder = mkdtempSync(join(tmpdir(), "failure-report-"));
const logsFolder = join(folder, "logs");
let output: string;

beforeAll(() => {
  const config = {
    test: { setupFiles: join(import.meta.dirname, "failure-report.ts"), testTimeout: 0, cache: false },
  };
  writeFileSync(join(folder, "vitest.config.mjs"), `export default ${JSON.stringify(config)}`);
  writeFileSync(join(folder, "failing.test.mjs"), FAILING_TESTS);
  writeFileSync(join(folder, "hook.test.mjs"), FAILING_HOOK);
  symlinkSync(join(import.meta.dirname, "../../node_modules"), join(folder, "node_modules"));
  const env = {
    ...process.env,
    TEST_LOGS: logsFolder,
    TEST_SEED: "7",
    TEST_SUITE: "sweep merge",
    NO_COLOR: "1",
  };
  output = spawnSync("node_modules/.bin/vitest", ["run"], { cwd: folder, env, encoding: "utf8" }).stderr;
});
afterAll(() => rmSync(folder, { recursive: true }));

function savedFor(file: string): string {
  const names = readdirSync(logsFolder).filter((name) => name.startsWith(file));
  expect(names).toHaveLength(1);
  return join(logsFolder, names[0]!);
}

it("a test that times out shows the last failed assertion of its wait", () => {
  expect(output).toMatch(/still waiting here.*expected 'gather' to be 'operational'/s);
});

it("a test that fails leaves its error, its seed and the whole output of its own processes", () => {
  const saved = savedFor("failing.test.mjs");
  expect(readdirSync(saved)).toEqual(["1-seq.log", "failure.txt"]);
  expect(readFileSync(join(saved, "1-seq.log"), "utf8")).toMatch(/^1\n.*\n100\n$/s);
  expect(readFileSync(join(saved, "failure.txt"), "utf8")).toMatch(/TEST_SEED=7.*'found' to be 'wanted'/s);
});

it("a beforeAll that fails leaves the output of its processes", () => {
  expect(readFileSync(join(savedFor("hook.test.mjs"), "1-echo.log"), "utf8")).toBe("no room\n");
});

it("a test that fails prints the command that repeats it", () => {
  expect(output).toContain(String.raw`TEST_SEED=7 npm test -- sweep merge -t 'fails \(C'\''s way\)$'`);
});
