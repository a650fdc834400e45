import { constants, deflateRawSync, inflateRawSync, zstdCompressSync, zstdDecompressSync } from "node:zlib";

/** Calls wait while a text is compressed, so speed matters more than size. */
const FASTEST = 1;
/** The magic number of Zstandard in base64. No deflated data begins with those bytes. */
const ZSTD_START = "KLUv/";

/** The level for a text that is already compressed. */
export const NO_COMPRESSION = 0;

/** Deflates a text, and returns base64. A node of release 0.3.0 can read the result. */
export function compress(text: string, level: number = FASTEST): string {
  return deflateRawSync(text, { level }).toString("base64");
}

/** Like `compress`, with Zstandard, which is several times as fast for text that compresses badly. */
export function compressSlice(slice: string): string {
  return zstdCompressSync(slice, { params: { [constants.ZSTD_c_compressionLevel]: FASTEST } }).toString(
    "base64",
  );
}

/** @throws Error if it is malformed, or holds more than `maxBytes` */
export function decompress(base64: string, maxBytes: number): string {
  const expand = base64.startsWith(ZSTD_START) ? zstdDecompressSync : inflateRawSync;
  return expand(Buffer.from(base64, "base64"), { maxOutputLength: maxBytes }).toString();
}
