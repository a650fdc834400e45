import { constants } from "node:fs";
import { access, link, realpath, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { strerror } from "@corosync/support";
import { type OpenFile, writeNewFile } from "@corosync/support/system";

/** The ending of a file that waits beside the one that it may replace. */
export const STAGED = ".staged";
const PROBE = ".probe";

/** If a file is a symbolic link, the file that it points to is replaced. */
export async function targetOf(path: string): Promise<string> {
  return (await realpath(path).catch(unless("ENOENT"))) ?? path;
}

/** Writes and syncs the successor of a file, with its owner and with those of its permissions that `mask` has. */
export async function writeStaged(path: string, content: string | Uint8Array, mask: number): Promise<void> {
  const old = await stat(path).catch(() => null);
  const write = async (staged: OpenFile) => {
    await staged.writeFile(content);
    // A daemon that is not root cannot give the file away, and stays its owner.
    if (old !== null) await staged.chown(old.uid, old.gid).catch(unless("EPERM"));
    await staged.chmod((old?.mode ?? 0o644) & mask);
  };
  await writeNewFile(path + STAGED, write, 0o600);
}

/**
 * Makes a node vote against a change that it would fail to install after the others have committed. A file that is a
 * mount point, as in many containers, or that is immutable, can be neither linked nor replaced.
 */
export async function checkReplaceable(path: string): Promise<void> {
  await access(dirname(path), constants.W_OK).catch((cause: unknown) => {
    throw new Error(`the daemon cannot write to ${dirname(path)}: ${strerror(cause)}`, { cause });
  });
  await rm(path + PROBE, { force: true });
  await link(path, path + PROBE).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === "ENOENT") return;
    if (cause.code !== "EXDEV" && cause.code !== "EPERM") throw cause;
    const fault =
      cause.code === "EXDEV"
        ? "is a mount point; mount its directory instead"
        : "is immutable, or cannot be hard-linked";
    throw new Error(`the file cannot be replaced, because it ${fault}`, { cause });
  });
  await rm(path + PROBE, { force: true });
}

/** Returns a handler of rejections that throws again unless the error has this code. */
export function unless(code: string): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (error.code !== code) throw error;
  };
}
