/** A file of texts, each as its length in bytes (u32, little-endian) and its UTF-8. Its id is its SHA-256. */
import { createHash } from "node:crypto";
import { type FileHandle, open, rm } from "node:fs/promises";
import { replaceFile } from "@corosync/ipc/internal";

const LENGTH_BYTES = 4;

/** Replaces the file atomically, and resolves with its id. */
export async function writeSnapshotFile(
  path: string,
  texts: AsyncIterable<string>,
  mode: number,
): Promise<string> {
  const hash = createHash("sha256");
  const write = async (file: FileHandle) => {
    for await (const text of texts) {
      const bytes = Buffer.alloc(LENGTH_BYTES + Buffer.byteLength(text));
      bytes.writeUInt32LE(bytes.write(text, LENGTH_BYTES));
      hash.update(bytes);
      await file.appendFile(bytes);
    }
  };
  await replaceFile(path, write, mode).catch(async (error) => {
    // A partial file would keep a full disk full.
    await rm(`${path}.new`, { force: true });
    throw error;
  });
  return hash.digest("hex");
}

/** Checks the whole file first, so that no damaged length or text is ever used. @throws Error that names the file */
export async function* readSnapshotFile(path: string, id: string): AsyncGenerator<string> {
  const file = await open(path, "r");
  try {
    const hash = createHash("sha256");
    for await (const chunk of file.createReadStream({ autoClose: false })) hash.update(chunk);
    if (hash.digest("hex") !== id)
      throw new Error(`${path} is damaged, or is not the file that was saved last`);
    const { size } = await file.stat();
    let position = 0;
    const read = async (length: number) => {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
      if (bytesRead < length) throw new Error(`${path} has changed while it was read`);
      position += length;
      return buffer;
    };
    while (position < size) {
      const length = (await read(LENGTH_BYTES)).readUInt32LE();
      yield (await read(length)).toString();
    }
  } finally {
    await file.close();
  }
}
