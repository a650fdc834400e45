import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, expect, it } from "vitest";
import { Program, removePrograms } from "./program.ts";

afterEach(removePrograms);

const README = readFileSync(new URL("../README.md", import.meta.url), "utf8");

it("runs the example of the README, which has at most 15 lines", async () => {
  const example = /```ts example\n(.*?)```/s.exec(README)![1]!;
  expect(example.trim().split("\n").length).toBeLessThanOrEqual(15);
  // The example has no type annotations, so it runs unchanged except for its import.
  const run = new Program(example.replace(/^import .*"@corosync\/sam";$/m, ""));
  const startedAt = performance.now();
  expect(await run.ended).toBe(0);
  expect(run.lines).toEqual(["instance 1 goes on after 0 jobs", "instance 2 goes on after 2 jobs"]);
  for (const line of run.lines) expect(README).toContain(`\`${line}\``);
  // SIGTERM ends a busy loop that has no handler for it.
  expect(performance.now() - startedAt).toBeGreaterThan(900);
});

it("shows examples that compile with this repository's strict settings", async () => {
  const examples = [...README.matchAll(/```ts[^\n]*\n(.*?)```/gs)];
  expect(examples).toHaveLength(2);
  const directory = mkdtempSync(join(import.meta.dirname, "readme-"));
  try {
    for (const [i, [, source]] of examples.entries())
      writeFileSync(join(directory, `example-${i}.ts`), source!);
    const project = { extends: "../../../../tsconfig.tests.json", include: ["*.ts"] };
    writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(project));
    const tsc = await promisify(execFile)("npx", ["tsc", "-p", directory]).catch((error) => error);
    expect(tsc.stdout).toBe("");
    expect(tsc.code).toBeUndefined();
  } finally {
    rmSync(directory, { recursive: true });
  }
}, 60_000);
