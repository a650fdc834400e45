import {
  accessSync,
  closeSync,
  constants,
  lstatSync,
  openSync,
  readlinkSync,
  readSync,
  statSync,
} from "node:fs";
import { dirname, isAbsolute, resolve } from "node:path";
import { errorNumber, strerror } from "@corosync/support";
import type { ConfigEnvironment, KeyFileResult, LogFileFailure } from "../evaluation/environment.ts";

/** The length of the longest key; the rest of a longer file is ignored. */
const MAX_KEY_BYTES = 4096;

/** The part of the environment that accesses files. */
export const hostFiles: Pick<ConfigEnvironment, "readKeyFile" | "checkLogFile" | "enterDirectory"> = {
  readKeyFile(path, stateDirectory): KeyFileResult {
    let descriptor: number;
    try {
      descriptor = openSync(resolve(stateDirectory, path), "r");
    } catch (error) {
      return { failed: "open", reason: strerror(error) };
    }
    try {
      return { lengthBytes: countBytes(descriptor) };
    } catch (error) {
      return { failed: "read", reason: strerror(error) };
    } finally {
      closeSync(descriptor);
    }
  },

  checkLogFile(path): LogFileFailure | null {
    try {
      checkAppendable(path);
      return null;
    } catch (error) {
      return { reason: strerror(error), errno: errorNumber(error) };
    }
  },

  enterDirectory(path): string | null {
    try {
      if (!statSync(path).isDirectory()) return "Not a directory";
      accessSync(path, constants.X_OK);
      return null;
    } catch (error) {
      return strerror(error);
    }
  },
};

/** Throws the error that opening a file for appending would, but creates nothing. */
function checkAppendable(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false, bigint: true });
  // Merely opening a device or a pipe can have an effect.
  if (found !== undefined && !found.isFile() && !found.isDirectory()) accessSync(path, constants.W_OK);
  else if (found !== undefined || path === "" || path.endsWith("/"))
    closeSync(openSync(path, constants.O_WRONLY | constants.O_APPEND));
  else if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) {
    const target = readlinkSync(path);
    checkAppendable(isAbsolute(target) ? target : `${dirname(path)}/${target}`);
  } else accessSync(`${dirname(path)}/.`, constants.W_OK);
}

/** Only the length of the key is needed here. Code that uses the key reads the file again. */
function countBytes(descriptor: number): number {
  const content = new Uint8Array(MAX_KEY_BYTES);
  let lengthBytes = 0;
  try {
    while (lengthBytes < MAX_KEY_BYTES) {
      const count = readSync(descriptor, content, lengthBytes, MAX_KEY_BYTES - lengthBytes, null);
      if (count === 0) break;
      lengthBytes += count;
    }
    return lengthBytes;
  } finally {
    content.fill(0);
  }
}
