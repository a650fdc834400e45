import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { serviceFile } from "./service-file.ts";
import { StateDirectory } from "./state-directory.ts";

it("finds the other nodes that have files of the service in the directory", () => {
  const path = mkdtempSync(join(tmpdir(), "service-file-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const names = [
    "jobs_1",
    "jobs_2",
    "jobs_2.snapshot",
    "jobs_30.snapshot",
    "jobs_4.snapshot.unused-1",
    "jobs_5_6",
    "jobs_8",
    "mail_7",
  ];
  for (const name of names) writeFileSync(join(path, `service_${name}`), "");
  expect(serviceFile(new StateDirectory(path, () => undefined), "jobs", 1).inspect().otherNodes).toEqual([
    { nodeId: 2, hasSnapshot: true },
    { nodeId: 30, hasSnapshot: true },
    { nodeId: 8, hasSnapshot: false },
  ]);
});

it("loads all lines of a file that does not begin with its identity", () => {
  const path = mkdtempSync(join(tmpdir(), "service-file-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  writeFileSync(join(path, "service_jobs_1"), "one\ntwo");
  expect(serviceFile(new StateDirectory(path, () => undefined), "jobs", 1).load()).toBe("one\ntwo");
});
