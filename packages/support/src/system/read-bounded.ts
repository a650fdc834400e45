/**
 * Reads a whole file or stream, up to a limit. Use these functions instead of `readFile` and `stream/consumers`, which
 * fill the memory if they are given a disk image or `/dev/zero` by mistake. docs/administrators/limits.md lists the
 * limits.
 */
import { closeSync, fstatSync, openSync, readSync, type Stats } from "node:fs";
import { open } from "node:fs/promises";
import { overLimit } from "../over-limit.ts";

const CHUNK_BYTES = 64 * 1024;

/** An input exceeds its limit. Like `strerror`, the message gives the reason and leaves the input's name to the caller. */
export class InputTooLargeError extends RangeError {
  /** @param bytes the input's size, or null if that is not known */
  constructor(bytes: number | null, maxBytes: number) {
    super(overLimit("The input", bytes, maxBytes));
  }
}

/**
 * Returns all bytes of a file or a stream. A regular file that is too large is not read at all.
 * @param source the path of a file, or a stream
 * @throws InputTooLargeError as soon as the source has more than `maxBytes`; the error of the file or stream
 */
export async function readBounded(
  source: string | AsyncIterable<Uint8Array>,
  maxBytes: number,
): Promise<Buffer> {
  if (typeof source === "string") {
    await using file = await open(source);
    checkSize(await file.stat(), maxBytes);
    return await readBounded(file.createReadStream(), maxBytes);
  }
  const content = new Content(maxBytes);
  for await (const chunk of source) content.add(chunk);
  return content.bytes();
}

/**
 * Returns all bytes of a file, as `readBounded` does, but blocks.
 * @param flags those of `openSync`
 */
export function readBoundedSync(path: string, maxBytes: number, flags: string | number = "r"): Buffer {
  const descriptor = openSync(path, flags);
  try {
    checkSize(fstatSync(descriptor), maxBytes);
    const content = new Content(maxBytes);
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    for (let count = readSync(descriptor, chunk); count > 0; count = readSync(descriptor, chunk))
      content.add(Buffer.from(chunk.subarray(0, count)));
    return content.bytes();
  } finally {
    closeSync(descriptor);
  }
}

function checkSize(status: Stats, maxBytes: number): void {
  if (status.isFile() && status.size > maxBytes) throw new InputTooLargeError(status.size, maxBytes);
}

/** The chunks that have been read so far. */
class Content {
  readonly #chunks: Uint8Array[] = [];
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  add(chunk: Uint8Array): void {
    this.#bytes += chunk.length;
    if (this.#bytes > this.#maxBytes) throw new InputTooLargeError(null, this.#maxBytes);
    this.#chunks.push(chunk);
  }

  bytes(): Buffer {
    return Buffer.concat(this.#chunks, this.#bytes);
  }
}
