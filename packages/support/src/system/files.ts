/**
 * The part of `node:fs/promises` that a node needs. Use it for every file on which a ring, a write or a stop waits;
 * `file-threads.ts` gives the reason.
 */
import type { BigIntStats } from "node:fs";
import { fileCall } from "./file-threads.ts";

/** What `stat` reports of a file. */
export type FileStats = Pick<
  BigIntStats,
  "ino" | "size" | "mode" | "uid" | "gid" | "birthtimeNs" | "ctimeNs"
>;

/** An open file. Unlike a `FileHandle`, it is never closed automatically. Await each call before `close`. */
export class OpenFile {
  #descriptor: number;

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  /** Resolves with up to `length` bytes from `position`. */
  async read(length: number, position: number): Promise<Buffer> {
    const empty = new Uint8Array(length);
    const bytes = await fileCall<Uint8Array>("read", this.#descriptor, empty, 0, length, position);
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Makes one system call. Resolves with the number of bytes written, which can be too low if the disk is full. */
  write(bytes: Uint8Array, position: number): Promise<number> {
    return fileCall("write", this.#descriptor, bytes, 0, bytes.length, position);
  }

  /** Writes all of `content` after what earlier calls of this method have written. */
  writeFile(content: string | Uint8Array): Promise<void> {
    return fileCall("writeFile", this.#descriptor, content);
  }

  stat(): Promise<FileStats> {
    return fileCall("fstat", this.#descriptor, { bigint: true });
  }

  truncate(length: number): Promise<void> {
    return fileCall("ftruncate", this.#descriptor, length);
  }

  chown(uid: number, gid: number): Promise<void> {
    return fileCall("fchown", this.#descriptor, uid, gid);
  }

  chmod(mode: number): Promise<void> {
    return fileCall("fchmod", this.#descriptor, mode);
  }

  sync(): Promise<void> {
    return fileCall("fsync", this.#descriptor);
  }

  datasync(): Promise<void> {
    return fileCall("fdatasync", this.#descriptor);
  }

  /** Closes the file. Later calls fail, instead of reaching another file that has got the same descriptor. */
  close(): Promise<void> {
    const descriptor = this.#descriptor;
    this.#descriptor = -1;
    return fileCall("close", descriptor);
  }
}

/** These functions do what those of `node:fs/promises` with the same names do. */
export const files = {
  open: async (path: string, flags: string | number, mode = 0o666): Promise<OpenFile> =>
    new OpenFile(await fileCall<number>("open", path, flags, mode)),
  /** Takes a descriptor that the caller has opened itself. */
  fdatasync: (descriptor: number): Promise<void> => fileCall("fdatasync", descriptor),
  copyFile: (from: string, to: string): Promise<void> => fileCall("copyFile", from, to),
  link: (from: string, to: string): Promise<void> => fileCall("link", from, to),
  mkdir: (path: string, options: { recursive?: boolean; mode?: number }): Promise<string | undefined> =>
    fileCall("mkdir", path, options),
  readdir: (path: string): Promise<string[]> => fileCall("readdir", path),
  readFile: (path: string, encoding: BufferEncoding): Promise<string> => fileCall("readFile", path, encoding),
  realpath: (path: string): Promise<string> => fileCall("realpath", path),
  rename: (from: string, to: string): Promise<void> => fileCall("rename", from, to),
  /** Removes a file, unless it is missing. */
  remove: (path: string): Promise<void> =>
    fileCall("unlink", path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    }),
  stat: (path: string): Promise<FileStats> => fileCall("stat", path, { bigint: true }),
  utimes: (path: string, accessed: Date, modified: Date): Promise<void> =>
    fileCall("utimes", path, accessed, modified),
};
