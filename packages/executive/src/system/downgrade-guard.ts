/**
 * Keeps a build without cluster identities from starting a service of `defineService` with an empty state.
 *
 * Such a build looks only for the record `service_NAME_NODEID`. Once a node has renamed that record to
 * `service_NAME_NODEID@CLUSTER`, the older build would find no files. So the node leaves a guard under the former name:
 * a record in a format that the older build refuses. The node itself treats a guard like a missing file.
 */
import { readFileSync, statSync } from "node:fs";
import { replaceFileSync } from "@corosync/support/system";

const GUARD =
  '{"format":4,"note":"The files of this service have been renamed. Older builds cannot read them."}\n';
/** The beginning of a record that such a build has written for a service of `defineService`. */
const OLDER_RECORD = /^\d+ \d*\n\{"format":3,/;

/** Leaves a guard at `formerPath`, if the record that was renamed from there to `path` is that of an older build. */
export function leaveGuard(formerPath: string, path: string, mode: number): void {
  if (OLDER_RECORD.test(readFileSync(path, "utf8"))) replaceFileSync(formerPath, GUARD, mode);
}

export function isGuard(path: string): boolean {
  try {
    return statSync(path).size === GUARD.length && readFileSync(path, "utf8") === GUARD;
  } catch {
    return false;
  }
}
