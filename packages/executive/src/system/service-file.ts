import { readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "@corosync/ipc/internal";
import type { ServiceStorage } from "@corosync/service";
import { readSnapshotFile, writeSnapshotFile } from "./snapshot-file.ts";
import type { StateDirectory } from "./state-directory.ts";

const FILE_MODE = 0o600;

/** The storage of a service: the files `service_NAME_NODEID` and `service_NAME_NODEID.snapshot` in the state directory. */
export function serviceFile(directory: StateDirectory, service: string, nodeId: number): ServiceStorage {
  const path = join(directory.path, `service_${encodeURIComponent(service)}_${nodeId}`);
  const snapshotPath = `${path}.snapshot`;
  let lastWrite: Promise<unknown> = Promise.resolve();
  const inOrder = <Result>(write: () => Promise<Result>): Promise<Result> => {
    const written = lastWrite.then(write);
    lastWrite = written.catch(() => undefined);
    return written;
  };
  return {
    load() {
      try {
        return readFileSync(path, "utf8");
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
        throw error;
      }
    },
    save(text, done) {
      inOrder(() => directory.write(path, () => replaceFile(path, text, FILE_MODE))).then(
        () => done(null),
        done,
      );
    },
    // The directory does not watch this write, because a large snapshot takes seconds on a healthy disk.
    writeSnapshot: (texts) => inOrder(() => writeSnapshotFile(snapshotPath, texts, FILE_MODE)),
    readSnapshot: (id) => readSnapshotFile(snapshotPath, id),
    removeSnapshot: () => inOrder(() => rm(snapshotPath, { force: true })),
  };
}
