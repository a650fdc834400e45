import { isUtf8 } from "node:buffer";
import type { RolloutState } from "@corosync/cfg/internal";
import { MAX_CONFIG_FILE_BYTES } from "@corosync/support/defaults";
import { readBounded } from "@corosync/support/system";
import { ChangeError } from "./change-error.ts";

/** What a decoder puts in place of bytes that are not UTF-8. */
const REPLACEMENT_CHARACTER = "\uFFFD";

/**
 * The daemons exchange corosync.conf as text, so an edit of a file in another encoding would replace some of its bytes.
 * @throws ChangeError `invalid` if the running file's text has lost bytes
 */
export async function checkEditable({ path, text }: RolloutState): Promise<void> {
  const line = text.split("\n").findIndex((one) => one.includes(REPLACEMENT_CHARACTER)) + 1;
  if (line === 0) return;
  // A file in UTF-8 may have the character itself.
  const bytes = await readBounded(path, MAX_CONFIG_FILE_BYTES).catch(() => Buffer.alloc(0));
  if (isUtf8(bytes) && bytes.includes(REPLACEMENT_CHARACTER)) return;
  throw new ChangeError(
    "invalid",
    `Nothing was changed, because line ${line} of ${path}, as the daemon has loaded it, is not encoded in UTF-8. An edit would damage that line. Convert a copy of the file to UTF-8, install the copy with "corosync-cluster apply", and try again.`,
  );
}
