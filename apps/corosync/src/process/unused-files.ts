import { readdirSync } from "node:fs";

const KEPT_BY_NODE_ID = /^(?:ringid|membership_history)_(\d+)$/;

/** Returns a line for the log if the state directory has ring ids or histories of other node ids, or else null. */
export function unusedFilesNotice(directory: string, nodeId: number): string | null {
  let names: string[];
  try {
    names = readdirSync(directory);
  } catch {
    // The daemon needs no permission to list the directory, and the errors of its own files are reported.
    return null;
  }
  const unused = names.filter((name) => Number(KEPT_BY_NODE_ID.exec(name)?.[1] ?? nodeId) !== nodeId);
  if (unused.length === 0) return null;
  return `This is node ${nodeId}, so it does not use these files in ${directory}: ${unused.sort().join(", ")}. Remove them unless this host will get such a node id again.`;
}
