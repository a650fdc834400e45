import { createHash } from "node:crypto";
import { realpath } from "node:fs/promises";
import { checkFile } from "@corosync/config";
import { MAX_CONFIG_FILE_BYTES, MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { InputTooLargeError, readBounded } from "@corosync/support/system";
import { isAboutLocalNode } from "./file-causes.ts";

/**
 * Whether a corosync.conf that does not list this host is so because corosync-cluster removed the node. Its daemon has
 * then committed this very file, and the file before it listed the host. See spec config 18.
 */
export async function wasRemoved(path: string, startDirectory: string): Promise<boolean> {
  try {
    const previous = `${await realpath(path)}.previous`;
    const digest = createHash("sha256")
      .update(await readBounded(path, MAX_CONFIG_FILE_BYTES))
      .digest("hex");
    if (!(await readBounded(`${path}.committed`, MAX_SMALL_FILE_BYTES)).toString().startsWith(digest))
      return false;
    const findings = await checkFile(previous, {
      content: await readBounded(previous, MAX_CONFIG_FILE_BYTES),
      startDirectory,
    });
    return !findings.some(isAboutLocalNode);
  } catch (error) {
    if (error instanceof InputTooLargeError || (error instanceof Error && "syscall" in error)) return false;
    throw error;
  }
}
