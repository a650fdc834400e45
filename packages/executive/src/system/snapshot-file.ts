/** A file of texts, each as its length in bytes (u32, little-endian) and its UTF-8, and then the SHA-256 of all that. */
import { createHash } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import { replaceFile } from "@corosync/support/system";

const LENGTH_BYTES = 4;
const HASH_BYTES = 32;
const READ_BYTES = 64 * 1024;
const HEADER_BYTES_MAX = 1024 * 1024;

/** Replaces the file atomically. */
export async function writeSnapshotFile(
  path: string,
  texts: AsyncIterable<string>,
  mode: number,
): Promise<void> {
  const hash = createHash("sha256");
  const write = async (file: FileHandle) => {
    for await (const text of texts) {
      const bytes = Buffer.alloc(LENGTH_BYTES + Buffer.byteLength(text));
      bytes.writeUInt32LE(bytes.write(text, LENGTH_BYTES));
      hash.update(bytes);
      await file.appendFile(bytes);
    }
    await file.appendFile(hash.digest());
  };
  await replaceFile(path, write, mode).catch(async (error) => {
    // A partial file would keep a full disk full.
    await rm(`${path}.new`, { force: true });
    throw error;
  });
}

/** Returns the first text, without checking the file. It blocks. */
export function readSnapshotHeader(path: string): string {
  const bytes = Buffer.alloc(LENGTH_BYTES + HEADER_BYTES_MAX);
  const descriptor = openSync(path, "r");
  try {
    const count = readSync(descriptor, bytes);
    return bytes.toString("utf8", LENGTH_BYTES, Math.min(count, LENGTH_BYTES + bytes.readUInt32LE()));
  } finally {
    closeSync(descriptor);
  }
}

/** Checks the whole file first, so that no damaged length or text is ever used. @throws Error that names the file */
export async function* readSnapshotFile(path: string): AsyncGenerator<string> {
  const file = await open(path, "r");
  try {
    const size = (await file.stat()).size - HASH_BYTES;
    let position = 0;
    const read = async (length: number) => {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
      if (bytesRead < length) throw new Error(`${path} has changed while it was read`);
      position += length;
      return buffer;
    };
    const hash = createHash("sha256");
    while (position < size) hash.update(await read(Math.min(READ_BYTES, size - position)));
    if (size < 0 || !hash.digest().equals(await read(HASH_BYTES))) throw new Error(`${path} is damaged`);
    for (position = 0; position < size; ) {
      const length = (await read(LENGTH_BYTES)).readUInt32LE();
      yield (await read(length)).toString();
    }
  } finally {
    await file.close();
  }
}
