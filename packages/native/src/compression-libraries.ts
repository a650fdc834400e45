import { koffi } from "./loaded-koffi.ts";

/** The compression formats that are implemented by system libraries. Most systems have all of these libraries. */
export type CompressionLibrary = "lz4" | "lz4hc" | "lzo2" | "lzma" | "bzip2";

/**
 * Compresses and decompresses messages in one format. Each method reuses its output buffer, so a result is valid only
 * until the next call of the same method.
 */
export interface CompressionCodec {
  /**
   * Returns the compressed message.
   * @param level the level on the library's scale; 0 selects the default
   */
  compress(message: Uint8Array, level: number): Uint8Array;
  /**
   * Returns the decompressed message.
   * @throws Error if the payload is not in this format, or expands to more than `maxBytes`
   */
  decompress(payload: Uint8Array, maxBytes: number): Uint8Array;
}

/** A library's functions. They write to `out` and return the number of bytes, or less than 1 on failure. */
interface Calls {
  /** Returns the worst-case size of a compressed message. */
  bound(length: number): number;
  compress(message: Uint8Array, out: Uint8Array, level: number): number;
  decompress(payload: Uint8Array, out: Uint8Array): number;
}

/** Loads the codec of a format. Returns null if its library is not installed. */
export function compressionCodec(name: CompressionLibrary): CompressionCodec | null {
  let calls: Calls;
  try {
    calls = LIBRARIES[name]();
  } catch {
    return null;
  }
  let compressed = new Uint8Array(0);
  let decompressed = new Uint8Array(0);
  return {
    compress(message, level) {
      const room = calls.bound(message.length);
      if (compressed.length < room) compressed = new Uint8Array(room);
      return written(name, compressed, calls.compress(message, compressed, level));
    },
    decompress(payload, maxBytes) {
      if (decompressed.length !== maxBytes) decompressed = new Uint8Array(maxBytes);
      return written(name, decompressed, calls.decompress(payload, decompressed));
    },
  };
}

function written(name: string, out: Uint8Array, length: number): Uint8Array {
  if (!(length > 0 && length <= out.length))
    throw new Error(`${name}: the compression library rejected the data`);
  return out.subarray(0, length);
}

const SIZE = "size_t";
const BYTES = "void *";

const LIBRARIES: Readonly<Record<CompressionLibrary, () => Calls>> = {
  lz4: () => lz4("LZ4_compress_fast", 1),
  lz4hc: () => lz4("LZ4_compress_HC", 9),
  lzo2,
  lzma,
  bzip2,
};

function lz4(compressor: string, defaultLevel: number): Calls {
  const library = koffi.load("liblz4.so.1");
  const compress = library.func(compressor, "int", [BYTES, BYTES, "int", "int", "int"]);
  const decompress = library.func("LZ4_decompress_safe", "int", [BYTES, BYTES, "int", "int"]);
  return {
    bound: library.func("LZ4_compressBound", "int", ["int"]),
    compress: (message, out, level) =>
      compress(message, out, message.length, out.length, level > 0 ? level : defaultLevel),
    decompress: (payload, out) => decompress(payload, out, payload.length, out.length),
  };
}

/** The size of the working memory, which is enough for every LZO compressor used here. */
const LZO_MEMORY_BYTES = 14 * 16_384 * 2;

function lzo2(): Calls {
  const library = koffi.load("liblzo2.so.2");
  const signature = [BYTES, SIZE, BYTES, BYTES, BYTES];
  const compressors = new Map(
    [1, 11, 12, 15, 999].map((level) => {
      const name = level === 1 || level === 999 ? `lzo1x_${level}_compress` : `lzo1x_1_${level}_compress`;
      return [level, library.func(name, "int", signature)];
    }),
  );
  const decompress = library.func("lzo1x_decompress_safe", "int", signature);
  const memory = new Uint8Array(LZO_MEMORY_BYTES);
  return {
    bound: (length) => length + (length >> 4) + 67,
    compress(message, out, level) {
      const length = new BigUint64Array(1);
      const compress = compressors.get(level) ?? compressors.get(1)!;
      return compress(message, message.length, out, length, memory) === 0 ? Number(length[0]) : 0;
    },
    decompress(payload, out) {
      const length = BigUint64Array.of(BigInt(out.length));
      return decompress(payload, payload.length, out, length, null) === 0 ? Number(length[0]) : 0;
    },
  };
}

const LZMA_CHECK_NONE = 0;
const LZMA_MEMORY_BYTES_MAX = 128n * 1024n * 1024n;

function lzma(): Calls {
  const library = koffi.load("liblzma.so.5");
  const encode = library.func("lzma_easy_buffer_encode", "int", [
    ...["uint32_t", "int", BYTES],
    ...[BYTES, SIZE, BYTES, BYTES, SIZE],
  ]);
  const decode = library.func("lzma_stream_buffer_decode", "int", [
    ...[BYTES, "uint32_t", BYTES],
    ...[BYTES, BYTES, SIZE, BYTES, BYTES, SIZE],
  ]);
  return {
    bound: library.func("lzma_stream_buffer_bound", SIZE, [SIZE]),
    compress(message, out, level) {
      const length = new BigUint64Array(1);
      const check = LZMA_CHECK_NONE;
      const result = encode(level, check, null, message, message.length, out, length, out.length);
      return result === 0 ? Number(length[0]) : 0;
    },
    decompress(payload, out) {
      const [read, length] = [new BigUint64Array(1), new BigUint64Array(1)];
      const limit = BigUint64Array.of(LZMA_MEMORY_BYTES_MAX);
      const result = decode(limit, 0, null, payload, read, payload.length, out, length, out.length);
      return result === 0 ? Number(length[0]) : 0;
    },
  };
}

const DEFAULT_BZIP2_LEVEL = 9;

function bzip2(): Calls {
  // Every distribution has this name. Fedora, SUSE and Alpine lack libbz2.so.1.0, which Debian's programs use.
  const library = koffi.load("libbz2.so.1");
  const common = [BYTES, BYTES, BYTES, "uint", "int", "int"];
  const compress = library.func("BZ2_bzBuffToBuffCompress", "int", [...common, "int"]);
  const decompress = library.func("BZ2_bzBuffToBuffDecompress", "int", common);
  return {
    bound: (length) => length + Math.ceil(length / 100) + 600,
    compress(message, out, level) {
      const length = Uint32Array.of(out.length);
      const result = compress(out, length, message, message.length, level || DEFAULT_BZIP2_LEVEL, 0, 0);
      return result === 0 ? length[0]! : 0;
    },
    decompress(payload, out) {
      const length = Uint32Array.of(out.length);
      return decompress(out, length, payload, payload.length, 0, 0) === 0 ? length[0]! : 0;
    },
  };
}
