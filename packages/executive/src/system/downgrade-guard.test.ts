import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { serviceFile } from "./service-file.ts";
import { StateDirectory } from "./state-directory.ts";

const RECORD = '{"format":3,"epoch":{}}';

/** Returns a directory with a record that has no cluster identity in its name. */
function directoryWith(text: string) {
  const path = mkdtempSync(join(tmpdir(), "guard-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  writeFileSync(join(path, "service_jobs_1"), `1 \n${text}`);
  const log = () => undefined;
  const open = (...clusterIdentities: string[]) =>
    serviceFile(new StateDirectory(path, log), "jobs", { nodeId: 1, clusterIdentities }, log);
  return { path, open };
}

it("leaves a record of a newer format under the name that an older build reads", () => {
  const { path, open } = directoryWith(RECORD);
  expect(open("shop").load()).toBe(RECORD);
  expect(JSON.parse(readFileSync(join(path, "service_jobs_1"), "utf8")).format).toBe(4);
});

it("does not report, rename or load the guard", () => {
  const { path, open } = directoryWith(RECORD);
  expect(open("shop").inspect().otherFiles).toEqual([]);
  rmSync(join(path, "service_jobs_1@shop"));
  expect(open("shop").load()).toBeNull();
  expect(open().load()).toBeNull();
  expect(readdirSync(path)).toEqual(["service_jobs_1"]);
});

it("leaves no guard for the text of another engine", () => {
  const { path, open } = directoryWith("42");
  expect(open("shop").load()).toBe("42");
  expect(readdirSync(path)).toEqual(["service_jobs_1@shop"]);
});
