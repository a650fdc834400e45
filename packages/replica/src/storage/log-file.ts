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
import { crc32 } from "node:zlib";
import { CsError } from "@corosync/service";
import type { Persistence } from "../protocol/persistence.ts";
import type { Directory, File } from "./directory.ts";

type Identity = { readonly inode: string; readonly birth: string };

interface FileHead {
  readonly format: number;
  /** The store and the node that the directory belongs to, in words. */
  readonly owner: string;
  readonly identity: Identity;
}

const FORMAT = 2;
const LOG = "log";
const NEW_LOG = "log.new";
const STAMP = "stamp";
const NEW_STAMP = "stamp.new";
const OWN_FILES = [NEW_LOG, STAMP, NEW_STAMP, "lost+found"];
/** The stamp is about this much older than the last write at most. Replacing it costs two syncs. */
const STAMP_MS = 1000;
/** The header has a block to itself, so that rewriting it cannot tear a frame. */
const HEADER_BYTES = 4096;
const LENGTH_BYTES = 6;
const CHECKSUM_BYTES = 4;
/** A checksum, the length of the payload, and the kind. */
const FRAME_HEAD_BYTES = CHECKSUM_BYTES + 4 + 1;
const KIND = { owner: 1, chunk: 2, record: 3 } as const;

/** What a log file needs of its thread. */
export interface Scheduler {
  nowMs(): number;
  /** Resolves when the thread has had a turn for its other work. */
  yield(): Promise<void>;
}

/** A replica's disk. Writes must not overlap. Each is atomic, and survives a power cut once it has resolved. */
export class LogFile {
  /** The length of the file. */
  length = 0;
  #file: File | null = null;
  #identity: Identity | null = null;
  /** Whether the file may end in bytes that are no frame, as after a power cut or a write that failed. */
  #hasTail = false;
  #stampedMs = Number.NEGATIVE_INFINITY;
  #stamping: Promise<void> | null = null;

  constructor(
    readonly directory: Directory,
    readonly owner: string,
    readonly scheduler: Scheduler,
  ) {}

  /**
   * Passes the contents to a replica, one frame at a time. A directory that is refused is not changed.
   * @throws CsError CS_ERR_INVALID_PARAM when it belongs to another store or node or holds other
   *   files; Error when it is damaged or cannot be read
   */
  load(persistence: Pick<Persistence, "load">): void {
    const { directory } = this;
    const stats = directory.stat(LOG);
    if (stats !== null) {
      this.#file = directory.open(LOG);
      this.#identity = stats;
      const frames = this.#frames(this.#file, stats.size);
      const { format, owner, identity } = JSON.parse(`${frames.next().value!.payload}`) as FileHead;
      if (format !== FORMAT) throw this.#refusal(`it has format ${format}, but this program reads ${FORMAT}`);
      if (owner !== this.owner) throw this.#refusal(`it belongs to ${owner}, not to ${this.owner}`);
      persistence.load(frames, () => !isSameFile(identity, stats) || this.#isRolledBack());
      this.#hasTail = stats.size > this.length;
    } else {
      const other = directory.list().find((name) => !OWN_FILES.includes(name) && !name.startsWith("."));
      if (other !== undefined)
        throw this.#refusal(`it has no file "${LOG}", but contains "${other}"; use an empty directory`);
    }
    // An unfinished snapshot may be what fills the disk.
    directory.remove(NEW_LOG);
  }

  /** Appends a record. After an error the file counts as unchanged. */
  async append(record: Uint8Array): Promise<void> {
    const file = this.#file!;
    // After the write, a file that was truncated would have its full length again.
    this.#checkInPlace();
    // The last run may have ended between the rename of a snapshot and the sync of its name.
    if (this.#stampedMs === Number.NEGATIVE_INFINITY) await this.directory.sync();
    if (this.#hasTail) {
      // The old tail could hold a whole frame, which must not follow the new one after a power cut.
      file.truncate(this.length);
      await file.sync();
    }
    this.#hasTail = true;
    let { length } = this;
    try {
      length += writeFrame(file, length, KIND.record, record);
    } catch (error) {
      // The part that was written may have taken all the room that a snapshot would need.
      file.truncate(length);
      throw error;
    }
    await file.sync();
    this.#checkInPlace();
    // The next sync makes this durable. Until then the header merely claims less than is true.
    writeHeader(file, length);
    this.#hasTail = false;
    this.length = length;
    if (this.scheduler.nowMs() - this.#stampedMs >= STAMP_MS) void this.#stamp();
  }

  /**
   * Replaces the contents by the chunks of a snapshot and one record.
   * @param record is called after all chunks have been read; if it returns null, the old contents stay
   * @returns whether the contents were replaced
   */
  async replace(chunks: Iterable<Uint8Array>, record: () => Uint8Array | null): Promise<boolean> {
    const { directory, owner } = this;
    this.#checkInPlace();
    let file: File | null = directory.open(NEW_LOG);
    try {
      const identity = directory.stat(NEW_LOG)!;
      const head = Buffer.from(JSON.stringify({ format: FORMAT, owner, identity } satisfies FileHead));
      let length = HEADER_BYTES + writeFrame(file, HEADER_BYTES, KIND.owner, head);
      for (const chunk of chunks) {
        length += writeFrame(file, length, KIND.chunk, chunk);
        await this.scheduler.yield();
      }
      const last = record();
      if (last === null) return false;
      length += writeFrame(file, length, KIND.record, last);
      writeHeader(file, length);
      await file.sync();
      await this.#stamping;
      directory.rename(NEW_LOG, LOG);
      [file, this.#file, this.#identity, this.length, this.#hasTail] = [
        this.#file,
        file,
        identity,
        length,
        false,
      ];
      // The old contents are gone, so the caller must not take this for a lack of room that it can wait out.
      await directory.sync().catch((cause) => Promise.reject(new Error(cause.message, { cause })));
      await this.#stamp();
      return true;
    } finally {
      file?.close();
      directory.remove(NEW_LOG);
    }
  }

  async close(): Promise<void> {
    await this.#stamping;
    this.#file?.close();
    await this.directory.close();
  }

  /** Writes to an open file succeed even when it has lost its name or its content, but the next start would fail. */
  #checkInPlace(): void {
    const stats = this.directory.stat(LOG);
    if (stats?.inode === this.#identity?.inode && (stats?.size ?? 0) >= this.length) return;
    throw new Error(
      `The file "${LOG}" was deleted, moved, truncated or replaced while it was in use. Restart the program with an empty directory, and it will fetch the state from the others`,
    );
  }

  /** The log is durable without a new stamp, so a lack of room or of file descriptors must not stop the member. */
  #stamp(): Promise<void> {
    const { directory } = this;
    const write = async () => {
      this.#stampedMs = this.scheduler.nowMs();
      directory.remove(NEW_STAMP);
      const file = directory.open(NEW_STAMP);
      try {
        file.write(Buffer.from(JSON.stringify([directory.stat(NEW_STAMP), this.#identity, this.length])), 0);
        await file.sync();
      } finally {
        file.close();
      }
      directory.rename(NEW_STAMP, STAMP);
      await directory.sync();
    };
    const done = () => {
      this.#stamping = null;
    };
    this.#stamping ??= write().then(done, done);
    return this.#stamping;
  }

  /** Whether the stamp is missing, damaged or a copy, or has seen this log longer than it is. */
  #isRolledBack(): boolean {
    const stats = this.directory.stat(STAMP);
    if (stats === null) return true;
    const file = this.directory.open(STAMP);
    try {
      const [own, log, length] = JSON.parse(`${readAt(file, 0, stats.size)}`);
      return !isSameFile(own, stats) || (isSameFile(log, this.#identity!) && length > this.length);
    } catch {
      return true;
    } finally {
      file.close();
    }
  }

  /** @throws Error when a frame is damaged or missing within the length that was synced */
  *#frames(file: File, size: number): Generator<{ isRecord: boolean; payload: Buffer }, undefined> {
    const read = (position: number, length: number) =>
      position + length > size ? null : readAt(file, position, length);
    const header = read(0, CHECKSUM_BYTES + LENGTH_BYTES);
    if (header === null || header.readUInt32LE(0) !== crc32(header.subarray(CHECKSUM_BYTES))) throw damage(0);
    for (this.length = HEADER_BYTES; ; ) {
      const head = read(this.length, FRAME_HEAD_BYTES);
      const payload = head && read(this.length + FRAME_HEAD_BYTES, head.readUInt32LE(CHECKSUM_BYTES));
      if (!payload?.length || head!.readUInt32LE(0) !== crc32(payload, crc32(head!.subarray(CHECKSUM_BYTES))))
        break;
      this.length += FRAME_HEAD_BYTES + payload.length;
      yield { isRecord: head![FRAME_HEAD_BYTES - 1] === KIND.record, payload };
    }
    if (this.length < header.readUIntLE(CHECKSUM_BYTES, LENGTH_BYTES)) throw damage(this.length);
  }

  #refusal(why: string): CsError {
    const cause = new Error(`${why}.`);
    const advice = `The directory cannot be used: ${cause.message}`;
    return new CsError("CS_ERR_INVALID_PARAM", `storage ${this.directory.path}`, { advice, cause });
  }
}

function isSameFile(one: Identity, other: Identity): boolean {
  return one.inode === other.inode && (one.birth === other.birth || one.birth === "" || other.birth === "");
}

function readAt(file: File, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  file.read(bytes, position);
  return bytes;
}

/** @returns the length of the frame */
function writeFrame(file: File, position: number, kind: number, payload: Uint8Array): number {
  const frame = Buffer.allocUnsafe(FRAME_HEAD_BYTES + payload.length);
  frame.set(payload, frame.writeUInt8(kind, frame.writeUInt32LE(payload.length, CHECKSUM_BYTES)));
  writeChecked(file, position, frame);
  return frame.length;
}

function writeHeader(file: File, syncedLength: number): void {
  const header = Buffer.alloc(CHECKSUM_BYTES + LENGTH_BYTES);
  header.writeUIntLE(syncedLength, CHECKSUM_BYTES, LENGTH_BYTES);
  writeChecked(file, 0, header);
}

/** Puts the checksum of the other bytes into the first four, and writes them all. */
function writeChecked(file: File, position: number, bytes: Buffer): void {
  bytes.writeUInt32LE(crc32(bytes.subarray(CHECKSUM_BYTES)), 0);
  file.write(bytes, position);
}

function damage(position: number): Error {
  return new Error(
    `the file "${LOG}" is damaged at byte ${position}. Move the directory away, and the member will fetch the state from the others`,
  );
}

/** Turns any error of a directory into one that names it. */
export function storageError(path: string, cause: unknown): CsError {
  if (cause instanceof CsError) return cause;
  const advice = `${(cause as Error).message.replace(/\.$/, "")}.`;
  return new CsError("CS_ERR_FAILED_OPERATION", `storage ${path}`, { advice, cause });
}
