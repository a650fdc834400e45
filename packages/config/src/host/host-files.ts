import { accessSync, closeSync, constants, lstatSync, openSync, readlinkSync, statSync } from "node:fs";
import { dirname, isAbsolute, resolve } from "node:path";
import { keyFlaw, MAX_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import { errorNumber, strerror } from "@corosync/support";
import type { ConfigEnvironment, KeyFileResult, LogFileFailure } from "../evaluation/environment.ts";
import { readUpTo } from "./authkey-file.ts";

/** The part of the environment that accesses files. */
export const hostFiles: Pick<ConfigEnvironment, "readKeyFile" | "checkLogFile" | "checkDirectory"> = {
  readKeyFile(path, stateDirectory): KeyFileResult {
    let descriptor: number;
    try {
      descriptor = openSync(resolve(stateDirectory, path), "r");
    } catch (error) {
      return { failed: "open", reason: strerror(error) };
    }
    try {
      return examineKey(descriptor);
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

  checkDirectory(path): string | null {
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
  if (found !== undefined && !found.isFile() && !found.isDirectory()) {
    // Merely opening a device or a pipe can have an effect.
    accessSync(path, constants.W_OK);
  } else if (found !== undefined || path === "" || path.endsWith("/")) {
    // The file exists, or the path cannot name a new one, in which case this gives the right error.
    closeSync(openSync(path, constants.O_WRONLY | constants.O_APPEND));
  } else if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) {
    // The file would be created where the dangling link points.
    const target = readlinkSync(path);
    checkAppendable(isAbsolute(target) ? target : `${dirname(path)}/${target}`);
  } else accessSync(`${dirname(path)}/.`, constants.W_OK);
}

/** The key is not kept. Code that uses the key reads the file again. */
function examineKey(descriptor: number): KeyFileResult {
  const content = new Uint8Array(MAX_AUTHKEY_BYTES);
  try {
    const lengthBytes = readUpTo(descriptor, content);
    return { lengthBytes, flaw: keyFlaw(content.subarray(0, lengthBytes)) };
  } finally {
    content.fill(0);
  }
}
