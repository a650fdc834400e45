import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";

const FAILING_TESTS = `
  import { LabProcess, waitFor } from "@corosync/lab-process";
  import { expect, it } from "vitest";
  it("passes", () => new LabProcess(["echo", "unrelated"]).exited);
  it("fails", async () => {
    await new LabProcess(["seq", "100"]).exited;
    expect("found").toBe("wanted");
  });
  it("times out", () => waitFor(() => expect("gather").toBe("operational")), 10);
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
  symlinkSync(join(import.meta.dirname, "../../node_modules"), join(folder, "node_modules"));
  const env = { ...process.env, TEST_LOGS: logsFolder, TEST_SEED: "7", NO_COLOR: "1" };
  output = spawnSync("node_modules/.bin/vitest", ["run"], { cwd: folder, env, encoding: "utf8" }).stderr;
});
afterAll(() => rmSync(folder, { recursive: true }));

it("a test that times out shows the last failed assertion of its wait", () => {
  expect(output).toMatch(/still waiting here.*expected 'gather' to be 'operational'/s);
});

it("a test that fails leaves its error, its seed and the whole output of its own processes", () => {
  expect(readdirSync(logsFolder)).toHaveLength(1);
  const saved = join(logsFolder, readdirSync(logsFolder)[0]!);
  expect(readdirSync(saved)).toEqual(["1-seq.log", "failure.txt"]);
  expect(readFileSync(join(saved, "1-seq.log"), "utf8")).toMatch(/^1\n.*\n100\n$/s);
  expect(readFileSync(join(saved, "failure.txt"), "utf8")).toMatch(/TEST_SEED=7.*'found' to be 'wanted'/s);
});
