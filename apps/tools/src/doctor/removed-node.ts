import { createHash } from "node:crypto";
import { readFile, realpath } from "node:fs/promises";
import { checkFile } from "@corosync/config";
import { isAboutLocalNode } from "./file-causes.ts";

/**
 * Whether a corosync.conf that does not list this host is so because corosync-cluster removed the node. Its daemon has
 * then committed this very file, and the file before it listed the host. See docs/administrators/daemon.md.
 */
export async function wasRemoved(path: string, startDirectory: string): Promise<boolean> {
  try {
    const previous = `${await realpath(path)}.previous`;
    const digest = createHash("sha256")
      .update(await readFile(path))
      .digest("hex");
    if (!(await readFile(`${path}.committed`, "utf8")).startsWith(digest)) return false;
    const findings = await checkFile(previous, { content: await readFile(previous), startDirectory });
    return !findings.some(isAboutLocalNode);
  } catch (error) {
    if (error instanceof Error && "syscall" in error) return false;
    throw error;
  }
}
