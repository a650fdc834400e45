/**
 * Recognizes the guard files that a state directory may contain.
 *
 * When release 0.3.0 renames the record `service_NAME_NODEID` to `service_NAME_NODEID@CLUSTER`, it may leave a guard
 * under the former name: a fixed text that builds without cluster identities refuse. A guard has no data, so the node
 * treats it like a missing file.
 */
import { readFileSync, statSync } from "node:fs";

const GUARD =
  '{"format":4,"note":"The files of this service have been renamed. Older builds cannot read them."}\n';

export function isGuard(path: string): boolean {
  try {
    return statSync(path).size === GUARD.length && readFileSync(path, "utf8") === GUARD;
  } catch {
    return false;
  }
}
