import { ROLLOUT_FILE_BYTES_MAX } from "@corosync/cfg/internal";
import { escapeControls, strerror, UTF16_HINT } from "@corosync/support";
import { readBounded } from "@corosync/support/system";
import { type ChangeContext, type ChangeFlags, runChange } from "./change-command.ts";
import { ChangeError } from "./change-error.ts";

/**
 * `corosync-cluster apply FILE`: makes a file the corosync.conf of all nodes.
 * @throws ChangeError, for the caller to print; CsError when the daemon does not answer
 */
export async function apply(path: string, flags: ChangeFlags, context: ChangeContext): Promise<void> {
  const text = await readText(path);
  await runChange({ edit: () => text, isWholeFile: true }, flags, context);
}

async function readText(path: string): Promise<string> {
  const bytes = await readBounded(path, ROLLOUT_FILE_BYTES_MAX).catch((cause: unknown) => {
    throw new ChangeError("invalid", `Cannot read ${escapeControls(path)}: ${strerror(cause)}.`, { cause });
  });
  if (bytes.includes(0)) throw new ChangeError("invalid", `${path} contains a NUL byte. ${UTF16_HINT}.`);
  const text = bytes.toString();
  if (!bytes.equals(Buffer.from(text)))
    throw new ChangeError("invalid", `${path} is not encoded in UTF-8. Convert the file to UTF-8.`);
  return text;
}
