import type { StateDirectory } from "@corosync/executive/internal";

const KEPT_BY_NODE_ID = /^(?:ringid|membership_history)_(\d+)$/;

/** Returns a line for the log if the state directory has ring ids or histories of other node ids, or else null. */
export function unusedFilesNotice(directory: StateDirectory, nodeId: number): string | null {
  const unused = directory
    .fileNames()
    .filter((name) => Number(KEPT_BY_NODE_ID.exec(name)?.[1] ?? nodeId) !== nodeId);
  if (unused.length === 0) return null;
  return `This host is node ${nodeId}, so the daemon does not use these files of other node ids in ${directory.path}: ${unused.sort().join(", ")}. Remove the files unless this host will get one of those node ids again.`;
}
