import * as zlib from "node:zlib";
import { DEFAULT_COMPRESSION_THRESHOLD_BYTES } from "@corosync/support/defaults";
import { MESSAGE_BYTES_MAX } from "./frame.ts";

/** The names of the compression formats, indexed by the number that identifies each in a frame (spec knet 9). */
export const COMPRESSION_NAMES = ["none", "zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"] as const;

/** The number of zstd, which is sent only to hosts that use it themselves (spec knet 9). */
export const ZSTD = COMPRESSION_NAMES.indexOf("zstd");

/** The name of a compression format, as used in `CompressionSettings.model`. */
export type CompressionName = (typeof COMPRESSION_NAMES)[number];

/**
 * Compresses and decompresses data in one format. A result may be overwritten by the next call of the same method, so
 * use or copy it before then.
 */
export interface Codec {
  /**
   * Returns the compressed message.
   * @param level the configured compression level; 0 selects the format's default level
   */
  compress(message: Uint8Array, level: number): Uint8Array;
  /**
   * Returns the decompressed message.
   * @throws if the payload is not in this format, or expands to more than `maxBytes` bytes
   */
  decompress(payload: Uint8Array, maxBytes: number): Uint8Array;
}

/**
 * Returns the codec for a compression format, or null if none is available. The function is called once for each
 * format, when that format is first needed.
 */
export type FindCodec = (name: Exclude<CompressionName, "none" | "zlib" | "zstd">) => Codec | null;

/** The settings for compressing outgoing messages. `model` names the compression format, or is "none". */
export interface CompressionSettings {
  readonly model: CompressionName;
  /** The compression level. 0 selects the default of the format. */
  readonly level: number;
  /** The length in bytes that a message must exceed to be compressed. 0 selects the default of 100 bytes. */
  readonly thresholdBytes: number;
}

/**
 * Compresses outgoing messages in the configured format, and decompresses incoming messages in any available format.
 */
export interface MessageCompression {
  /** The number that identifies the configured compression format on the wire, or 0 if messages are not compressed. */
  readonly kind: number;
  readonly thresholdBytes: number;
  /** Returns the compressed message, or null if the message is to be sent uncompressed. */
  compress(message: Uint8Array): Uint8Array | null;
  /** Returns the decompressed message, or null if the format is unknown or the payload is invalid. */
  decompress(kind: number, payload: Uint8Array): Uint8Array | null;
}

/** Thrown when a compression format is not available on this machine. */
export class CompressionError extends Error {
  override readonly name = "CompressionError";
}

/**
 * @param find looks for the formats that Node lacks; Node has zlib and zstd
 * @throws CompressionError when the configured format is not available
 */
export function createCompression(
  { model, level, thresholdBytes }: CompressionSettings,
  find: FindCodec = () => null,
): MessageCompression {
  const found = new Map<CompressionName, Codec | null>();
  const codecOf = (name: CompressionName): Codec | null => {
    const known = found.get(name);
    if (known !== undefined) return known;
    const codec =
      name === "none" ? null : name === "zlib" || name === "zstd" ? NODE_CODECS[name] : find(name);
    found.set(name, codec);
    return codec;
  };
  const codec = codecOf(model);
  if (model !== "none" && codec === null)
    throw new CompressionError(
      `compression ${model} is not available: Node does not include it, and no system library for it was found`,
    );
  return {
    kind: COMPRESSION_NAMES.indexOf(model),
    thresholdBytes: thresholdBytes || DEFAULT_COMPRESSION_THRESHOLD_BYTES,
    compress: (message) => codec?.compress(message, level) ?? null,
    decompress(kind, payload) {
      try {
        const message = codecOf(COMPRESSION_NAMES[kind] ?? "none")?.decompress(payload, MESSAGE_BYTES_MAX);
        return message !== undefined && message.length > 0 ? message : null;
      } catch {
        return null;
      }
    },
  };
}

const { Z_DEFAULT_COMPRESSION, ZSTD_CLEVEL_DEFAULT, ZSTD_c_compressionLevel } = zlib.constants;

const NODE_CODECS: Readonly<Record<"zlib" | "zstd", Codec>> = {
  zlib: {
    compress: (message, level) => zlib.deflateSync(message, { level: level || Z_DEFAULT_COMPRESSION }),
    decompress: (payload, maxOutputLength) => zlib.inflateSync(payload, { maxOutputLength }),
  },
  zstd: {
    compress: (message, level) =>
      zlib.zstdCompressSync(message, { params: { [ZSTD_c_compressionLevel]: level || ZSTD_CLEVEL_DEFAULT } }),
    decompress: (payload, maxOutputLength) => zlib.zstdDecompressSync(payload, { maxOutputLength }),
  },
};
