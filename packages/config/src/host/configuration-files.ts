import { closeSync, constants, openSync, readdirSync, readSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { strerror } from "@corosync/support";
import { ConfigError } from "../config-error.ts";
import type { FileContent } from "../parser/file-outline.ts";
import type { ConfigurationFiles, SkippedFile } from "../parser/parse-configuration.ts";

/** The size of the largest file that is read. The limit keeps an endless device or pipe from filling the memory. */
const MAX_FILE_BYTES = 64 * 1024 * 1024;
const CHUNK_BYTES = 64 * 1024;

/**
 * Reads corosync.conf, and what is in `uidgid.d` beside it. A file of uidgid.d that cannot be read is
 * left out, as the C daemon does (spec config 1.9).
 * @param given takes the place of the main file's content
 * @throws ConfigError of step "file" when the main file cannot be read
 */
export function readConfigurationFiles(path: string, given?: string | Uint8Array): ConfigurationFiles {
  let content: Uint8Array;
  try {
    content = typeof given === "string" ? Buffer.from(given) : (given ?? readBounded(path));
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
      if (statSync(path).isFile()) uidgid.push({ path, content: readBounded(path) });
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
function readBounded(path: string): Uint8Array {
  const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const chunks: Buffer[] = [];
    let lengthBytes = 0;
    for (;;) {
      const chunk = Buffer.alloc(CHUNK_BYTES);
      const bytesRead = readSync(file, chunk, 0, CHUNK_BYTES, null);
      if (bytesRead === 0) return new Uint8Array(Buffer.concat(chunks));
      lengthBytes += bytesRead;
      if (lengthBytes > MAX_FILE_BYTES) throw new RangeError("File too large");
      chunks.push(chunk.subarray(0, bytesRead));
    }
  } finally {
    closeSync(file);
  }
}
