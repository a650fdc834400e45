import { readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFile } from "@corosync/ipc/internal";
import type { ServiceStorage } from "@corosync/service";
import type { StateDirectory } from "./state-directory.ts";

const FILE_MODE = 0o600;

/** The storage of a service: the file `service_NAME_NODEID` in the state directory. */
export function serviceFile(directory: StateDirectory, service: string, nodeId: number): ServiceStorage {
  const path = join(directory.path, `service_${encodeURIComponent(service)}_${nodeId}`);
  let lastWrite = Promise.resolve();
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
      const write = () => directory.write(path, () => replaceFile(path, text, FILE_MODE));
      lastWrite = lastWrite.then(write).then(() => done(null), done);
    },
  };
}
