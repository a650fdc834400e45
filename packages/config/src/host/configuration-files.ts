import { constants, readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { strerror } from "@corosync/support";
import { MAX_CONFIG_FILE_BYTES } from "@corosync/support/defaults";
import { readBoundedSync } from "@corosync/support/system";
import { ConfigError } from "../config-error.ts";
import type { FileContent } from "../parser/file-outline.ts";
import type { ConfigurationFiles, SkippedFile } from "../parser/parse-configuration.ts";

/**
 * Reads corosync.conf, and what is in `uidgid.d` beside it. A file of uidgid.d that cannot be read is
 * left out, as the C daemon does (spec config 1.9).
 * @param given takes the place of the main file's content
 * @throws ConfigError of step "file" when the main file cannot be read
 */
export function readConfigurationFiles(path: string, given?: string | Uint8Array): ConfigurationFiles {
  let content: Uint8Array;
  try {
    content = typeof given === "string" ? Buffer.from(given) : (given ?? readWithoutWaiting(path));
  } catch (error) {
    throw new ConfigError("file", "unreadable-file", `Cannot read ${path}: ${strerror(error)}`);
  }
  return { main: { path, content }, ...readUidgidDirectory(join(dirname(path), "uidgid.d")) };
}

function readUidgidDirectory(directory: string): Required<Pick<ConfigurationFiles, "uidgid" | "skipped">> {
  const uidgid: FileContent[] = [];
  const skipped: SkippedFile[] = [];
  for (const name of namesIn(directory, skipped)) {
    const path = join(directory, name);
    try {
      if (statSync(path).isFile()) uidgid.push({ path, content: readWithoutWaiting(path) });
      else skipped.push({ path, reason: "Not a file" });
    } catch (error) {
      // The C daemon skips unreadable files too.
      skipped.push({ path, reason: strerror(error) });
    }
  }
  return { uidgid, skipped };
}

function namesIn(directory: string, skipped: SkippedFile[]): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    const isAbsent = error instanceof Error && "code" in error && error.code === "ENOENT";
    if (!isAbsent) skipped.push({ path: directory, reason: strerror(error) });
    return [];
  }
}

/** A pipe without a writer is read as empty, because a running daemon cannot wait for it. */
function readWithoutWaiting(path: string): Uint8Array {
  return new Uint8Array(
    readBoundedSync(path, MAX_CONFIG_FILE_BYTES, constants.O_RDONLY | constants.O_NONBLOCK),
  );
}
