import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { serviceFile } from "./service-file.ts";
import type { StateDirectory } from "./state-directory.ts";

it("loads all lines of a file that does not begin with its identity", () => {
  const path = mkdtempSync(join(tmpdir(), "service-file-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  writeFileSync(join(path, "service_jobs_1"), "one\ntwo");
  expect(serviceFile({ path } as StateDirectory, "jobs", 1).load()).toBe("one\ntwo");
});
