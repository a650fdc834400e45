import { randomBytes } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { type FileHandle, rename } from "node:fs/promises";
import { join } from "node:path";
import type { ServiceStorage } from "@corosync/service";
import { fileIdentity, isSameFile, probeBirthTimes, replaceFile } from "@corosync/support/system";
import { readSnapshotFile, readSnapshotHeader, writeSnapshotFile } from "./snapshot-file.ts";
import type { StateDirectory } from "./state-directory.ts";

const FILE_MODE = 0o600;
const SNAPSHOT_SUFFIX = ".snapshot";
/** The line with a file's inode and birth time. The latter is empty if the file system has none. */
const IDENTITY_LINE = /^\d+ \d*\n/;

/**
 * The storage of a service: the files `service_NAME_NODEID` and `service_NAME_NODEID.snapshot` in the state directory.
 * The first begins with a line that holds its own inode and birth time. A copy of the file, as from a backup, has others,
 * and is recognized by that.
 */
export function serviceFile(directory: StateDirectory, service: string, nodeId: number): ServiceStorage {
  const prefix = `service_${encodeURIComponent(service)}_`;
  const path = join(directory.path, `${prefix}${nodeId}`);
  const snapshotPath = path + SNAPSHOT_SUFFIX;
  let lastWrite: Promise<unknown> = Promise.resolve();
  const inOrder = <Result>(write: () => Promise<Result>): Promise<Result> => {
    const written = lastWrite.then(write);
    // The caller gets the error, and the next write runs in any case.
    lastWrite = written.catch(() => undefined);
    return written;
  };
  let hasBirthTimes: boolean | undefined;
  const withIdentity = (text: string) => async (file: FileHandle, temporaryPath: string) => {
    hasBirthTimes ??= await probeBirthTimes(temporaryPath);
    const { inode, birth } = fileIdentity(await file.stat({ bigint: true }), hasBirthTimes);
    await file.writeFile(`${inode} ${birth}\n${text}`);
  };
  return {
    load: () => unlessMissing(() => readFileSync(path, "utf8").replace(IDENTITY_LINE, "")),
    inspect: () => ({
      isCopied: unlessMissing(() => isCopied(path)) ?? false,
      snapshotHeader: unlessMissing(() => readSnapshotHeader(snapshotPath)),
      otherNodes: nodesWithFiles(directory.fileNames(), prefix).filter((other) => other.nodeId !== nodeId),
    }),
    save(text, done) {
      const write = () => replaceFile(path, withIdentity(text), FILE_MODE);
      inOrder(() => directory.write(path, write)).then(() => done(null), done);
    },
    // The directory does not watch this write, because a large snapshot takes seconds on a healthy disk.
    writeSnapshot: (texts) => inOrder(() => writeSnapshotFile(snapshotPath, texts, FILE_MODE)),
    setSnapshotAside() {
      const keptPath = `${snapshotPath}.unused-${randomBytes(4).toString("hex")}`;
      return inOrder(() => rename(snapshotPath, keptPath)).then(() => keptPath, nullIfMissing);
    },
    readSnapshot: () => readSnapshotFile(snapshotPath),
  };
}

/** Whether a file is not the one that its first line describes. */
function isCopied(path: string): boolean {
  const [inode = "", birth = ""] = readFileSync(path, "utf8").split(/\s/, 2);
  // Where there are no birth times the file names none, and only the inodes are compared.
  return !isSameFile({ inode, birth }, fileIdentity(statSync(path, { bigint: true }), true));
}

/** Finds the nodes for which a directory has files of one service. @param prefix the part of a name before the node id */
function nodesWithFiles(names: readonly string[], prefix: string) {
  const suffixes = names.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
  const nodeIds = suffixes
    .map((suffix) => (suffix.endsWith(SNAPSHOT_SUFFIX) ? suffix.slice(0, -SNAPSHOT_SUFFIX.length) : suffix))
    .filter((text) => /^\d+$/.test(text))
    .map(Number);
  return [...new Set(nodeIds)].map((nodeId) => ({
    nodeId,
    hasSnapshot: suffixes.includes(`${nodeId}${SNAPSHOT_SUFFIX}`),
  }));
}

function unlessMissing<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    return nullIfMissing(error);
  }
}

function nullIfMissing(error: unknown): null {
  if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
  throw error;
}
