import { randomBytes } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { type FileHandle, rename } from "node:fs/promises";
import { join } from "node:path";
import type { ServiceStorage } from "@corosync/service";
import { fileIdentity, isSameFile, probeBirthTimes, replaceFile } from "@corosync/support/system";
import { readSnapshotFile, readSnapshotHeader, writeSnapshotFile } from "./snapshot-file.ts";
import type { StateDirectory } from "./state-directory.ts";

const FILE_MODE = 0o600;

/**
 * The storage of a service: the files `service_NAME_NODEID` and `service_NAME_NODEID.snapshot` in the state directory.
 * The first begins with a line that holds its own inode and birth time.
 */
export function serviceFile(directory: StateDirectory, service: string, nodeId: number): ServiceStorage {
  const prefix = `service_${encodeURIComponent(service)}_`;
  const path = join(directory.path, `${prefix}${nodeId}`);
  const snapshotPath = `${path}.snapshot`;
  let lastWrite: Promise<unknown> = Promise.resolve();
  const inOrder = <Result>(write: () => Promise<Result>): Promise<Result> => {
    const written = lastWrite.then(write);
    lastWrite = written.catch(() => undefined);
    return written;
  };
  let hasBirth: boolean | undefined;
  const withIdentity = (text: string) => async (file: FileHandle) => {
    hasBirth ??= await probeBirthTimes(`${path}.new`);
    const { inode, birth } = fileIdentity(await file.stat({ bigint: true }), hasBirth);
    await file.writeFile(`${inode} ${birth}\n${text}`);
  };
  const isCopied = () => {
    const [inode = "", birth = ""] = readFileSync(path, "utf8").split(/\s/, 2);
    // Where there are no birth times the file names none, and only the inodes are compared.
    return !isSameFile({ inode, birth }, fileIdentity(statSync(path, { bigint: true }), true));
  };
  return {
    load: () => unlessMissing(() => readFileSync(path, "utf8").replace(/^\d+ \d*\n/, "")),
    inspect: () => ({
      isCopied: unlessMissing(isCopied) ?? false,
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

function nodesWithFiles(names: readonly string[], prefix: string) {
  const suffixes = names.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
  const nodeIds = suffixes.flatMap((suffix) => suffix.match(/^\d+(?=(\.snapshot)?$)/)?.[0] ?? []).map(Number);
  return [...new Set(nodeIds)].map((nodeId) => ({
    nodeId,
    hasSnapshot: suffixes.includes(`${nodeId}.snapshot`),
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
