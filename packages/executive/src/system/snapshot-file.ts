/** A file of texts, each as its length in bytes (u32, little-endian) and its UTF-8, and then the SHA-256 of all that. */
import { createHash } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import { files, type OpenFile, replaceFile } from "@corosync/support/system";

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
  const write = async (file: OpenFile) => {
    for await (const text of texts) {
      const textBytes = Buffer.byteLength(text);
      const bytes = Buffer.alloc(LENGTH_BYTES + textBytes);
      bytes.writeUInt32LE(textBytes);
      bytes.write(text, LENGTH_BYTES);
      hash.update(bytes);
      await file.writeFile(bytes);
    }
    await file.writeFile(hash.digest());
  };
  await replaceFile(path, write, mode);
}

/** Returns the first text, up to `HEADER_BYTES_MAX` of it, without checking the hash. It blocks. */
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

/**
 * Yields the texts. It checks the hash of the whole file first, so that no damaged length or text is ever used.
 * @throws Error that names the file
 */
export async function* readSnapshotFile(path: string): AsyncGenerator<string> {
  const file = await files.open(path, "r");
  try {
    const contentBytes = Number((await file.stat()).size) - HASH_BYTES;
    let position = 0;
    const read = async (length: number) => {
      const buffer = await file.read(length, position);
      if (buffer.length < length) throw new Error(`${path} changed while it was being read`);
      position += length;
      return buffer;
    };
    const hash = createHash("sha256");
    while (position < contentBytes) hash.update(await read(Math.min(READ_BYTES, contentBytes - position)));
    if (contentBytes < 0 || !hash.digest().equals(await read(HASH_BYTES)))
      throw new Error(`${path} is damaged`);
    for (position = 0; position < contentBytes;) {
      const length = (await read(LENGTH_BYTES)).readUInt32LE();
      yield (await read(length)).toString();
    }
  } finally {
    await file.close();
  }
}
