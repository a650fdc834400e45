import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { basename, dirname } from "node:path";
import type { JournalFile } from "@corosync/engine";
import { files, type OpenFile, syncDirectory, writeNewFile } from "@corosync/support/system";
import type { StateDirectory } from "./state-directory.ts";

/** A large file is synced in portions of this size, so that no single sync looks like a stalled disk. */
const SYNC_BYTES = 8 * 1024 * 1024;
/**
 * A write that grows the file is followed by zeros, as many as this share of the file's size, up to a limit. Later
 * writes then change no metadata, which makes their syncs about twice as fast.
 */
const PADDING = { share: 0.25, bytesMax: 1024 * 1024 };

/** A file that is open for appending. Its data ends at `length`, and is followed by zeros up to `paddedLength`. */
interface Writer {
  readonly file: OpenFile;
  length: number;
  paddedLength: number;
}

/** Returns a name under which a file is kept when it would otherwise be overwritten. */
export function keptPathOf(path: string): string {
  return `${path}.unused-${randomBytes(4).toString("hex")}`;
}

export function nullIfMissing(error: unknown): null {
  if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
  throw error;
}

/** A service's journal in the state directory. */
export class DiskJournalFile implements JournalFile {
  readonly name: string;
  /** Null until the next append opens the file. */
  #writer: Writer | null = null;
  /** Settles when the current call has finished. */
  #current: Promise<unknown> = Promise.resolve();

  constructor(
    readonly directory: StateDirectory,
    readonly path: string,
    readonly mode: number,
  ) {
    this.name = basename(path);
  }

  read(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    this.#report(this.#read(offset, length), done);
  }

  append(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.#report(this.directory.watch(this.path, this.#append(offset, bytes)), done);
  }

  // The directory does not watch this write, because a large snapshot takes seconds on a healthy disk.
  replace(chunks: Iterable<Uint8Array>, done: (error: Error | null) => void): void {
    this.#report(this.#replace(chunks), done);
  }

  setAside(done: (result: string | null | Error) => void): void {
    const keptPath = keptPathOf(this.path);
    const renamed = this.#closeWriter().then(() => files.rename(this.path, keptPath));
    this.#report(
      renamed.then(() => keptPath, nullIfMissing),
      done,
    );
  }

  close(): void {
    void this.#current.then(() => this.#closeWriter());
  }

  #report<Result>(call: Promise<Result>, done: (result: Result | Error) => void): void {
    this.#current = call.then(done, done);
  }

  async #read(offset: number, length: number): Promise<Uint8Array> {
    const file = await files.open(this.path, "r").catch(nullIfMissing);
    if (file === null) return new Uint8Array(0);
    return await file.read(length, offset).finally(() => file.close());
  }

  async #append(offset: number, bytes: Uint8Array): Promise<null> {
    try {
      if (this.#writer?.length !== offset) await this.#openWriter(offset);
      const writer = this.#writer!;
      const length = offset + bytes.length;
      const padding =
        length > writer.paddedLength ? Math.min(Math.ceil(PADDING.share * length), PADDING.bytesMax) : 0;
      const padded = padding === 0 ? bytes : Buffer.concat([bytes], bytes.length + padding);
      // With O_DSYNC, one system call both writes and syncs. It writes less than it was given if the disk is full.
      let written = 0;
      while (written < bytes.length)
        written += await writer.file.write(padded.subarray(written), offset + written);
      writer.length = length;
      writer.paddedLength = Math.max(writer.paddedLength, offset + written);
      return null;
    } catch (error) {
      await this.#closeWriter();
      throw error;
    }
  }

  /**
   * Opens the file, and cuts off the remains of a failed write. The file is also synced, because an earlier run may have
   * been killed before its last write or rename had reached the disk.
   */
  async #openWriter(length: number): Promise<void> {
    await this.#closeWriter();
    const file = await files.open(this.path, constants.O_WRONLY | constants.O_DSYNC);
    this.#writer = { file, length, paddedLength: length };
    if ((await file.stat()).size < length) throw new Error(`${this.path} has been truncated`);
    await file.truncate(length);
    await file.sync();
    await syncDirectory(dirname(this.path));
  }

  async #closeWriter(): Promise<void> {
    const writer = this.#writer;
    this.#writer = null;
    // Every write has been synced, so an error here loses nothing.
    await writer?.file.close().catch(() => undefined);
  }

  /** Unlike `replaceFile`, this leaves the directory's sync to the next append, so that an error means "unchanged". */
  async #replace(chunks: Iterable<Uint8Array>): Promise<null> {
    const temporary = `${this.path}.new`;
    const writeChunks = async (file: OpenFile) => {
      let unsyncedBytes = 0;
      for (const chunk of chunks) {
        await file.writeFile(chunk);
        unsyncedBytes += chunk.length;
        if (unsyncedBytes < SYNC_BYTES) continue;
        await file.datasync();
        unsyncedBytes = 0;
      }
    };
    await this.#closeWriter();
    try {
      await writeNewFile(temporary, writeChunks, this.mode);
      await files.rename(temporary, this.path);
      return null;
    } catch (error) {
      // A partial file would keep a full disk full.
      await files.remove(temporary).catch(() => undefined);
      throw error;
    }
  }
}
