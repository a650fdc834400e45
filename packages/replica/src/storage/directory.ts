import * as fs from "node:fs";
import { mkdir, realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { lockDirectory, syncDirectory } from "@corosync/ipc/internal";

/** Longer than a tick of the clock with which the kernel dates files. */
const FILE_CLOCK_MS = 20;
const datasync = promisify(fs.fdatasync);

/** Only syncs are asynchronous. The other calls use the kernel's cache, which is faster than a trip to the thread pool. */
export interface File {
  /** Fills the buffer. */
  read(buffer: Uint8Array, position: number): void;
  write(bytes: Uint8Array, position: number): void;
  truncate(length: number): void;
  /** Makes the contents and the length survive a power cut. */
  sync(): Promise<void>;
  close(): void;
}

/** All that the storage needs of a file system. Simulations have one that loses what was not synced. */
export interface Directory {
  readonly path: string;
  list(): string[];
  /** Opens a file for reading and writing, and creates it if necessary. */
  open(name: string): File;
  /** Returns null for a missing file. No copy of a file has both its inode and its birth time, which is "" if unknown. */
  stat(name: string): { readonly inode: string; readonly birth: string; readonly size: number } | null;
  rename(from: string, to: string): void;
  /** Removes a file if it exists. */
  remove(name: string): void;
  /** Makes the names survive a power cut. */
  sync(): Promise<void>;
  freeBytes(): number;
  close(): Promise<void>;
}

/** Creates a directory if necessary, and locks it. @throws CsError CS_ERR_BUSY when it is in use; the system's errors */
export async function openDirectory(wanted: string): Promise<Directory> {
  const firstCreated = await mkdir(wanted, { recursive: true, mode: 0o700 });
  const path = await realpath(wanted);
  const last = firstCreated === undefined ? path : dirname(await realpath(firstCreated));
  for (let child = path; child !== last; child = dirname(child)) await syncDirectory(dirname(child));
  const hasBirth = await hasBirthTimes(path);
  return {
    path,
    list: () => fs.readdirSync(path),
    open: (name) => openFile(join(path, name)),
    stat: (name) => {
      const stats = fs.statSync(join(path, name), { bigint: true, throwIfNoEntry: false });
      if (stats === undefined) return null;
      const birth = `${(hasBirth && stats.birthtimeNs) || ""}`;
      return { inode: `${stats.ino}`, birth, size: Number(stats.size) };
    },
    rename: (from, to) => fs.renameSync(join(path, from), join(path, to)),
    remove: (name) => fs.rmSync(join(path, name), { force: true }),
    sync: () => syncDirectory(path),
    freeBytes: () => {
      const { bavail, blocks, bsize } = fs.statfsSync(path);
      // Some file systems report no size at all.
      return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize;
    },
    close: await lockDirectory(path),
  };
}

/** Where the system call statx is missing or forbidden, Node reports the time of the last change as the birth time. */
async function hasBirthTimes(path: string): Promise<boolean> {
  const { birthtimeNs, ctimeNs } = fs.statSync(path, { bigint: true });
  if (birthtimeNs !== ctimeNs) return true;
  await delay(FILE_CLOCK_MS);
  fs.utimesSync(path, new Date(), new Date());
  return fs.statSync(path, { bigint: true }).birthtimeNs === birthtimeNs;
}

function openFile(path: string): File {
  const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600);
  const whole = (move: typeof fs.readSync) => (bytes: Uint8Array, position: number) => {
    for (let done = 0, count = 0; done < bytes.length; done += count) {
      count = move(fd, bytes, done, bytes.length - done, position + done);
      if (count === 0) throw new Error(`${path} ends at byte ${position + done}`);
    }
  };
  return {
    read: whole(fs.readSync),
    write: whole(fs.writeSync as typeof fs.readSync),
    truncate: (length) => fs.ftruncateSync(fd, length),
    sync: () => datasync(fd),
    close: () => fs.closeSync(fd),
  };
}
