import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { basename, dirname } from "node:path";
import type { JournalFile } from "@corosync/engine";
import {
  type FileStats,
  files,
  isDisplaced,
  type OpenFile,
  syncDirectory,
  writeNewFile,
} from "@corosync/support/system";
import { PREVIOUS_SUFFIX } from "./service-file-names.ts";
import type { StateDirectory } from "./state-directory.ts";

/** A large file is synced in portions of this size, so that no single sync looks like a stalled disk. */
const SYNC_BYTES = 8 * 1024 * 1024;
/**
 * A write that grows the file is followed by zeros, as many as this share of the file's size, up to a limit. Later
 * writes then change no metadata, which makes their syncs about twice as fast.
 */
const PADDING = { share: 0.25, bytesMax: 1024 * 1024 };

/** The number of bytes by which a write is recognized. */
const MARK_BYTES = 32;

/** The beginning of a write. */
interface Mark {
  readonly offset: number;
  readonly bytes: Buffer;
}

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

/** Returns undefined for a missing file. */
export async function statOrMissing(path: string): Promise<FileStats | undefined> {
  return (await files.stat(path).catch(nullIfMissing)) ?? undefined;
}

/** A service's journal in the state directory. */
export class DiskJournalFile implements JournalFile {
  readonly name: string;
  /** Null until the next append opens the file. */
  #writer: Writer | null = null;
  /** Settles when the current call has finished. */
  #current: Promise<unknown> = Promise.resolve();
  /** The file that this node has last used, and its least size. Null if no file is expected. */
  #expected: Pick<FileStats, "ino" | "size"> | null = null;
  /** The last write before the previous check, and the last write since. An older copy of the file lacks them. */
  #checkedMark: Mark | null = null;
  #lastMark: Mark | null = null;
  /** The size that the staged journal should have. */
  #stagedBytes = 0;
  readonly #paths: Readonly<Record<"staged" | "previous", string>>;

  constructor(
    readonly directory: StateDirectory,
    readonly path: string,
    readonly mode: number,
  ) {
    this.name = basename(path);
    this.#paths = { staged: `${path}.next`, previous: path + PREVIOUS_SUFFIX };
  }

  read(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    this.#report(this.#read(offset, length), done);
  }

  append(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.#report(this.directory.watch(this.path, this.#append(offset, bytes)), done);
  }

  rewrite(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.#report(this.directory.watch(this.path, this.#rewrite(offset, bytes)), done);
  }

  // The directory does not watch this write, because a large snapshot takes seconds on a healthy disk.
  replace(chunks: Iterable<Uint8Array>, done: (error: Error | null) => void): void {
    this.#report(this.#replace(chunks), done);
  }

  stage(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.#report(this.#stage(offset, bytes), done);
  }

  install(keepsPrevious: boolean, done: (result: boolean | Error) => void): void {
    this.#report(this.#install(keepsPrevious), done);
  }

  readPrevious(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    const read = (file: OpenFile) => file.read(length, offset).finally(() => file.close());
    this.#report(files.open(this.#paths.previous, "r").then(read), done);
  }

  discard(file: "staged" | "previous", done: () => void): void {
    this.#report(removeSoon(this.#paths[file]), () => done());
  }

  setAside(done: (result: string | null | Error) => void): void {
    this.#report(this.#setAside().catch(nullIfMissing), done);
  }

  /** Resolves with true, once, if something else has removed, truncated or replaced the file. */
  async isDisplaced(): Promise<boolean> {
    if (this.#expected === null) return false;
    const now = await statOrMissing(this.path);
    if (!isDisplaced(this.#expected, now) && (await this.#hasLastWrites())) return false;
    await this.#closeWriter();
    this.#expect(null);
    return true;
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
    try {
      this.#expected ??= { ino: (await file.stat()).ino, size: 0n };
      return await file.read(length, offset);
    } finally {
      await file.close();
    }
  }

  #expect(file: Pick<FileStats, "ino" | "size"> | null): void {
    this.#expected = file;
    this.#checkedMark = this.#lastMark = null;
  }

  /** Detects a copy over the file, as by `cp`, which keeps the inode. The zeros at the end can give it the same size. */
  async #hasLastWrites(): Promise<boolean> {
    for (const mark of new Set([this.#checkedMark, this.#lastMark]))
      if (mark !== null && !mark.bytes.equals(await this.#read(mark.offset, mark.bytes.length))) return false;
    this.#checkedMark = this.#lastMark;
    return true;
  }

  /** @throws Error if the path no longer leads to this node's file, which a write would damage or not continue */
  async #openInPlace(length: number): Promise<OpenFile> {
    const file = await files.open(this.path, constants.O_WRONLY | constants.O_DSYNC);
    try {
      const now = await file.stat();
      this.#expected = { ino: this.#expected?.ino ?? now.ino, size: BigInt(length) };
      if (isDisplaced(this.#expected, now)) throw new Error(`${this.path} has been truncated or replaced`);
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  async #rewrite(offset: number, bytes: Uint8Array): Promise<null> {
    const file = await this.#openInPlace(offset + bytes.length);
    await writeAtLeast(file, bytes, bytes.length, offset).finally(() => file.close());
    return null;
  }

  /** The second name must be on disk before the first name leads to another file. */
  async #setAside(): Promise<string> {
    const keptPath = keptPathOf(this.path);
    // Some file systems have no hard links.
    await files.link(this.path, keptPath).catch(async () => {
      await files.copyFile(this.path, keptPath);
      const copy = await files.open(keptPath, "r");
      await copy.sync().finally(() => copy.close());
    });
    await syncDirectory(dirname(this.path));
    return keptPath;
  }

  async #append(offset: number, bytes: Uint8Array): Promise<null> {
    try {
      if (this.#writer?.length !== offset) await this.#openWriter(offset);
      const writer = this.#writer!;
      const length = offset + bytes.length;
      const padding =
        length > writer.paddedLength ? Math.min(Math.ceil(PADDING.share * length), PADDING.bytesMax) : 0;
      const padded = padding === 0 ? bytes : Buffer.concat([bytes], bytes.length + padding);
      const written = await writeAtLeast(writer.file, padded, bytes.length, offset);
      this.#expected = { ino: this.#expected!.ino, size: BigInt(length) };
      this.#lastMark = { offset, bytes: Buffer.from(bytes.subarray(0, MARK_BYTES)) };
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
    const file = await this.#openInPlace(length);
    this.#writer = { file, length, paddedLength: length };
    this.#expect(this.#expected);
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

  /** If something has removed the staged journal, the write is skipped, and `install` reports the loss. */
  async #stage(offset: number, bytes: Uint8Array): Promise<null> {
    const path = this.#paths.staged;
    if (offset === 0) await this.directory.withDirectory(() => writeNewFile(path, "", this.mode));
    const file = await files.open(path, constants.O_WRONLY | constants.O_DSYNC).catch(nullIfMissing);
    if (file !== null) await writeAtLeast(file, bytes, bytes.length, offset).finally(() => file.close());
    this.#stagedBytes = offset + bytes.length;
    return null;
  }

  async #install(keepsPrevious: boolean): Promise<boolean> {
    const staged = await statOrMissing(this.#paths.staged);
    if (staged?.size !== BigInt(this.#stagedBytes)) return false;
    await this.#closeWriter();
    await this.#renameOver(this.#paths.staged, staged, keepsPrevious);
    return true;
  }

  async #renameOver(path: string, written: FileStats, keepsPrevious: boolean): Promise<void> {
    const { previous } = this.#paths;
    await removeSoon(previous);
    // Without hard links there is no previous journal, because a copy would delay the next write.
    if (keepsPrevious) await files.link(this.path, previous).catch(() => undefined);
    await files.rename(path, this.path);
    this.#expect(written);
  }

  /** Unlike `replaceFile`, this leaves the directory's sync to the next append, so that an error means "unchanged". */
  async #replace(chunks: Iterable<Uint8Array>): Promise<null> {
    const temporary = `${this.path}.new`;
    let written: FileStats | null = null;
    const writeChunks = async (file: OpenFile) => {
      let unsyncedBytes = 0;
      for (const chunk of chunks) {
        await file.writeFile(chunk);
        unsyncedBytes += chunk.length;
        if (unsyncedBytes < SYNC_BYTES) continue;
        await file.datasync();
        unsyncedBytes = 0;
      }
      written = await file.stat();
    };
    await this.#closeWriter();
    try {
      // The chunks can be read only once, so a removed directory is created again before the write.
      await this.directory.withDirectory(() => files.stat(dirname(this.path)).then(() => undefined));
      await writeNewFile(temporary, writeChunks, this.mode);
      await this.#renameOver(temporary, written!, false);
      return null;
    } catch (error) {
      // A partial file would keep a full disk full.
      await files.remove(temporary).catch(() => undefined);
      throw error;
    }
  }
}

/** Removes a file's name, without waiting until its blocks are free, which takes long for a large file. Never rejects. */
async function removeSoon(path: string): Promise<void> {
  const file = await files.open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch(() => null);
  await files.remove(path).catch(() => undefined);
  file?.close().catch(() => undefined);
}

/**
 * Writes at least `count` of the bytes, and returns how many it has written. With O_DSYNC, one system call both writes and
 * syncs. That call writes less than it was given if the disk is full.
 */
async function writeAtLeast(
  file: OpenFile,
  bytes: Uint8Array,
  count: number,
  offset: number,
): Promise<number> {
  let written = 0;
  while (written < count) written += await file.write(bytes.subarray(written), offset + written);
  return written;
}
