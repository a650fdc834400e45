import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const README = readFileSync(new URL("../README.md", import.meta.url), "utf8");

/** The code blocks are compiled together, as one program. */
it("has examples that pass this repository's strict type checks", async () => {
  const pieces = [...README.matchAll(/```[jt]s[^\n]*\n(.*?)```/gs)].map(([, source]) => source!);
  expect(pieces).toHaveLength(5);
  const directory = mkdtempSync(join(import.meta.dirname, "readme-"));
  try {
    writeFileSync(join(directory, "example.ts"), pieces.join(""));
    const project = { extends: "../../../../tsconfig.tests.json", include: ["*.ts"] };
    writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(project));
    const tsc = await promisify(execFile)("npx", ["tsc", "-p", directory]).catch((error) => error);
    expect(tsc.stdout).toBe("");
    expect(tsc.code).toBeUndefined();
  } finally {
    rmSync(directory, { recursive: true });
  }
}, 60_000);
