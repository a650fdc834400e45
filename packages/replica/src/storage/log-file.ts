/**
 * The file `log` of a storage directory: a header, then frames. The first frame names the owner, the next ones hold a
 * snapshot, and the others the records that followed it.
 *
 * A frame that fails its checksum is either a write that a power cut interrupted, which was never acknowledged, or damage
 * to one that was acknowledged. The header distinguishes them, as in "Protocol-Aware Recovery for Consensus-Based
 * Storage": it holds the length of the file that is known to have been synced.
 *
 * A member must notice a restored backup, which has forgotten later promises. Both `log` and the small file `stamp`
 * hold their own inode and birth time, which no copy can keep. `stamp` is replaced by a new file as the log grows, so
 * it also reveals a backup that was written over the existing files.
 */
import { type BigIntStats, statSync, writeSync } from "node:fs";
import {
  type FileHandle,
  mkdir,
  open,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  stat,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { lockDirectory, replaceFile, syncDirectory } from "@corosync/ipc/internal";
import { CsError } from "@corosync/service";
import type { Saved } from "../protocol/persistence.ts";
import type { Disk } from "./log-writer.ts";

/** Identifies the state and the node that a directory belongs to. */
export interface Owner {
  /** The name of the replicated state. */
  readonly name: string;
  readonly nodeId: number;
}

interface FileHead extends Owner {
  readonly format: typeof FORMAT;
  /** The inode and the birth time of the file. A copy of the file has others. */
  readonly identity: string;
}

const FORMAT = 1;
const LOG = "log";
const NEW_LOG = "log.new";
const STAMP = "stamp";
const OWN_FILES = [NEW_LOG, STAMP, `${STAMP}.new`, "lost+found"];
/** The stamp is at most this much older than the last write. Replacing it costs a sync. */
const STAMP_MS = 1000;
/** The header has a block to itself, so that rewriting it cannot tear a frame. */
const HEADER_BYTES = 4096;
/** A log has tens of thousands of frames, and on a busy host each trip through the thread pool takes milliseconds. */
const READ_BYTES = 1024 * 1024;
const LENGTH_BYTES = 6;
const CHECKSUM_BYTES = 4;
/** A checksum, the length of the payload, and the kind. */
const FRAME_HEAD_BYTES = CHECKSUM_BYTES + 4 + 1;
const KIND = { owner: 1, chunk: 2, record: 3 } as const;

/** A replica's disk. Once a write has resolved, it survives a power cut. */
export class LogFile implements Disk {
  /** The contents of the directory when it was opened, or null if nothing had been saved. */
  saved: Saved | null = null;
  readonly #directory: string;
  readonly #owner: Owner;
  readonly #unlock: () => Promise<void>;
  #file: FileHandle | null = null;
  /** The device and inode of `#file`. */
  #inode: string | null = null;
  #length = 0;
  #stampedMs = Number.NEGATIVE_INFINITY;

  private constructor(directory: string, owner: Owner, unlock: () => Promise<void>) {
    this.#directory = directory;
    this.#owner = owner;
    this.#unlock = unlock;
  }

  /**
   * Opens a directory, creating it if necessary. A directory that is refused is not changed.
   * @throws CsError CS_ERR_BUSY when it is in use, CS_ERR_INVALID_PARAM when it belongs to another state or node or
   *   holds other files, CS_ERR_FAILED_OPERATION when it is damaged or cannot be read
   */
  static async open(directory: string, owner: Owner): Promise<LogFile> {
    let disk: LogFile | undefined;
    try {
      const firstCreated = await mkdir(directory, { recursive: true, mode: 0o700 });
      const path = await realpath(directory);
      if (firstCreated !== undefined) await syncParents(path, dirname(await realpath(firstCreated)));
      disk = new LogFile(path, owner, await lockDirectory(path));
      await disk.#load();
      return disk;
    } catch (error) {
      await disk?.close();
      throw failure(directory, error);
    }
  }

  async append(record: string): Promise<void> {
    try {
      const file = this.#file!;
      // After the write, a file that was truncated would have its full length again.
      this.#checkInPlace();
      const length = this.#length + writeFrame(file, this.#length, KIND.record, record);
      await file.datasync();
      this.#checkInPlace();
      this.#length = length;
      // The next sync makes this durable. Until then the header merely claims less than is true.
      writeHeader(file, length);
      // The record is durable without a new stamp, so a lack of file descriptors must not stop the member.
      if (performance.now() - this.#stampedMs >= STAMP_MS) await this.#stamp().catch(() => undefined);
    } catch (error) {
      throw failure(this.#directory, error);
    }
  }

  async replace(chunks: Iterable<string>, record: () => string | null): Promise<void> {
    const path = join(this.#directory, NEW_LOG);
    let file: FileHandle | null = null;
    try {
      this.#checkInPlace();
      await rm(path, { force: true });
      file = await open(path, "wx", 0o600);
      const head: FileHead = { ...this.#owner, format: FORMAT, identity: await identityOf(file) };
      let length = HEADER_BYTES + writeFrame(file, HEADER_BYTES, KIND.owner, JSON.stringify(head));
      for (const chunk of chunks) {
        length += writeFrame(file, length, KIND.chunk, chunk);
        await new Promise(setImmediate);
      }
      const text = record();
      if (text === null) return;
      length += writeFrame(file, length, KIND.record, text);
      writeHeader(file, length);
      await file.sync();
      const { inode } = fileAt(path);
      await rename(path, join(this.#directory, LOG));
      this.#inode = inode;
      await syncDirectory(this.#directory);
      [file, this.#file, this.#length] = [this.#file, file, length];
      await this.#stamp();
    } catch (error) {
      throw failure(this.#directory, error);
    } finally {
      await file?.close();
    }
  }

  async close(): Promise<void> {
    await this.#file?.close();
    await this.#unlock();
  }

  /** Writes to an open file succeed even when it has lost its name or its content, but the next start would fail. */
  #checkInPlace(): void {
    const { inode, size } = fileAt(join(this.#directory, LOG));
    if (inode === this.#inode && size >= this.#length) return;
    throw new Error(
      `The file "${LOG}" was deleted, moved, truncated or replaced while it was in use. Restart the program with an empty directory, and it will fetch the state from the others`,
    );
  }

  async #stamp(): Promise<void> {
    this.#stampedMs = performance.now();
    const write = async (file: FileHandle) =>
      file.writeFile([await identityOf(file), await identityOf(this.#file!), this.#length].join("\n"));
    await replaceFile(join(this.#directory, STAMP), write, 0o600);
  }

  /** Whether the stamp is a copy, or has seen this log longer than it is. */
  async #isRolledBack(logIdentity: string, length: number): Promise<boolean> {
    const path = join(this.#directory, STAMP);
    const [own, stampedLog, stampedLength] = (await readFile(path, "utf8")).split("\n");
    const isCopy = own !== (await identityOf({ stat: (options) => stat(path, options) }));
    return isCopy || (stampedLog === logIdentity && Number(stampedLength) > length);
  }

  async #load(): Promise<void> {
    const names = await readdir(this.#directory);
    if (!names.includes(LOG)) {
      const other = names.find((name) => !OWN_FILES.includes(name) && !name.startsWith("."));
      if (other === undefined) return;
      throw refusal(
        this.#directory,
        `it has no file "${LOG}", but contains "${other}"; use an empty directory`,
      );
    }
    const file = await open(join(this.#directory, LOG), "r+");
    this.#file = file;
    this.#inode = fileAt(join(this.#directory, LOG)).inode;
    const { frames, length } = await readFrames(file);
    const payloadsOf = (wanted: number) =>
      frames.flatMap(({ kind, payload }) => (kind === wanted ? [payload] : []));
    const { name, nodeId, format, identity } = JSON.parse(`${payloadsOf(KIND.owner)[0]}`) as FileHead;
    if (format !== FORMAT)
      throw refusal(
        this.#directory,
        `it has format ${format}, but this program supports only format ${FORMAT}`,
      );
    if (name !== this.#owner.name || nodeId !== this.#owner.nodeId) {
      const own = `${this.#owner.name} of node ${this.#owner.nodeId}`;
      throw refusal(this.#directory, `it belongs to ${name} of node ${nodeId}, not to ${own}`);
    }
    const isCopy =
      identity !== (await identityOf(file)) ||
      !names.includes(STAMP) ||
      (await this.#isRolledBack(identity, length));
    this.saved = { chunks: payloadsOf(KIND.chunk), records: payloadsOf(KIND.record), isCopy };
    this.#length = length;
    // The last frames may have been only in the kernel's cache when their program ended.
    await file.truncate(length);
    await file.sync();
    writeHeader(file, length);
  }
}

/** @throws Error when a frame is damaged or missing within the length that was synced */
async function readFrames(file: FileHandle) {
  const { size } = await file.stat();
  let block = Buffer.alloc(0);
  let blockAt = 0;
  /** The positions of the calls must not decrease. */
  const read = async (position: number, length: number) => {
    if (position + length > size) return null;
    if (position + length > blockAt + block.length) {
      block = Buffer.allocUnsafe(Math.min(Math.max(length, READ_BYTES), size - position));
      blockAt = position;
      await file.read(block, 0, block.length, position);
    }
    return block.subarray(position - blockAt, position - blockAt + length);
  };
  const header = await read(0, CHECKSUM_BYTES + LENGTH_BYTES);
  if (header === null || header.readUInt32LE(0) !== crc32(header.subarray(CHECKSUM_BYTES))) throw damage(0);
  const frames: { readonly kind: number; readonly payload: Buffer }[] = [];
  let length = HEADER_BYTES;
  for (
    let head = await read(length, FRAME_HEAD_BYTES);
    head !== null;
    head = await read(length, FRAME_HEAD_BYTES)
  ) {
    const payload = await read(length + FRAME_HEAD_BYTES, head.readUInt32LE(CHECKSUM_BYTES));
    if (!payload?.length || head.readUInt32LE(0) !== crc32(payload, crc32(head.subarray(CHECKSUM_BYTES))))
      break;
    frames.push({ kind: head[FRAME_HEAD_BYTES - 1]!, payload });
    length += FRAME_HEAD_BYTES + payload.length;
  }
  if (length < header.readUIntLE(CHECKSUM_BYTES, LENGTH_BYTES)) throw damage(length);
  return { frames, length };
}

/** Writes to the kernel's cache, which takes less time than a trip through the thread pool. @returns the length */
function writeFrame(file: FileHandle, position: number, kind: number, text: string): number {
  const frame = Buffer.allocUnsafe(FRAME_HEAD_BYTES + Buffer.byteLength(text));
  frame.writeUInt32LE(frame.write(text, FRAME_HEAD_BYTES), CHECKSUM_BYTES);
  frame[FRAME_HEAD_BYTES - 1] = kind;
  writeChecked(file, position, frame);
  return frame.length;
}

function writeHeader(file: FileHandle, syncedLength: number): void {
  const header = Buffer.alloc(CHECKSUM_BYTES + LENGTH_BYTES);
  header.writeUIntLE(syncedLength, CHECKSUM_BYTES, LENGTH_BYTES);
  writeChecked(file, 0, header);
}

/** Puts the checksum of the other bytes into the first four, and writes them all. */
function writeChecked({ fd }: FileHandle, position: number, bytes: Buffer): void {
  bytes.writeUInt32LE(crc32(bytes.subarray(CHECKSUM_BYTES)), 0);
  for (let done = 0; done < bytes.length; )
    done += writeSync(fd, bytes, done, bytes.length - done, position + done);
}

async function identityOf(file: { stat(options: { bigint: true }): Promise<BigIntStats> }): Promise<string> {
  const { ino, birthtimeNs } = await file.stat({ bigint: true });
  return `${ino} ${birthtimeNs}`;
}

/** Reads the kernel's cache, which takes less time than a trip through the thread pool. A missing file has no inode. */
function fileAt(path: string): { readonly inode: string | null; readonly size: number } {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return { inode: stats === undefined ? null : `${stats.dev} ${stats.ino}`, size: Number(stats?.size ?? 0) };
}

async function syncParents(path: string, last: string): Promise<void> {
  for (let child = path; child !== last; child = dirname(child)) await syncDirectory(dirname(child));
}

function damage(position: number): Error {
  return new Error(
    `the file "${LOG}" is damaged at byte ${position}. Move the directory away, and the member will fetch the state from the others`,
  );
}

function refusal(directory: string, why: string): CsError {
  return new CsError("CS_ERR_INVALID_PARAM", `storage ${directory}`, {
    advice: `The directory cannot be used: ${why}.`,
  });
}

function failure(directory: string, cause: unknown): CsError {
  if (cause instanceof CsError) return cause;
  return new CsError("CS_ERR_FAILED_OPERATION", `storage ${directory}`, {
    advice: `${(cause as Error).message.replace(/\.$/, "")}.`,
    cause,
  });
}
