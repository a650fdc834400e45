import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { serviceFile } from "./service-file.ts";
import { StateDirectory } from "./state-directory.ts";

const RECORD = '{"format":3,"epoch":{}}';
/** The guard as release 0.3.0 writes it. */
const GUARD =
  '{"format":4,"note":"The files of this service have been renamed. Older builds cannot read them."}\n';

/** Returns a directory with a file that has no cluster identity in its name. */
function directoryWith(text: string) {
  const path = mkdtempSync(join(tmpdir(), "guard-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  writeFileSync(join(path, "service_jobs_1"), text);
  const log = () => undefined;
  const open = (...clusterIdentities: string[]) =>
    serviceFile(new StateDirectory(path, log), "jobs", { nodeId: 1, clusterIdentities }, log);
  return { path, open };
}

it("leaves nothing under the former name of a record of format 3", () => {
  const { path, open } = directoryWith(`1 \n${RECORD}`);
  expect(open("shop").load()).toBe(RECORD);
  expect(readdirSync(path)).toEqual(["service_jobs_1@shop"]);
});

it("does not report, rename or load the guard", () => {
  const { path, open } = directoryWith(GUARD);
  expect(open("shop").inspect().otherFiles).toEqual([]);
  expect(open("shop").load()).toBeNull();
  expect(open().load()).toBeNull();
  expect(readdirSync(path)).toEqual(["service_jobs_1"]);
});
