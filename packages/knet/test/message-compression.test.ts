import { readFileSync } from "node:fs";
import { loadNative } from "@corosync/native";
import { describe, expect, it } from "vitest";
import {
  COMPRESSION_NAMES,
  CompressionError,
  type CompressionName,
  createCompression,
} from "../src/message-compression.ts";
import { pattern } from "./virtual-links.ts";

interface Frame {
  readonly model: CompressionName;
  readonly kind: number;
  readonly compressed: string;
  readonly plain: string;
}

const { frames }: { frames: Frame[] } = JSON.parse(
  readFileSync(new URL("./vectors/compression.json", import.meta.url), "utf8"),
);
const native = await loadNative();
const compressionOf = (model: CompressionName, level = 0) =>
  createCompression({ model, level, thresholdBytes: 0 }, native?.compressionCodec);

/** The kinds that this machine has; zlib is everywhere. */
const available = COMPRESSION_NAMES.filter((name) => {
  try {
    return name !== "none" && compressionOf(name).kind > 0;
  } catch {
    return false;
  }
});

it("supports zlib without a system library", () => {
  expect(available).toContain("zlib");
  expect(() => createCompression({ model: "lz4", level: 0, thresholdBytes: 0 })).toThrow(
    new CompressionError(
      "compression lz4 is not available: Node does not include it, and no system library for it was found",
    ),
  );
});

describe.each(available)("%s", (model) => {
  it("decompresses libknet's output (spec knet 9)", () => {
    const compression = compressionOf("none");
    const own = frames.filter((frame) => frame.model === model);
    expect(own.length).toBeGreaterThan(1);
    for (const { kind, compressed, plain } of own) {
      const message = compression.decompress(kind, Buffer.from(compressed, "hex"));
      expect(Buffer.from(message!).toString("hex")).toBe(plain);
    }
  });

  it.each([0, 1, 9])("round-trips at level %d", (level) => {
    const compression = compressionOf(model, level);
    const message = new Uint8Array(65_536).fill(5, 100);
    const shorter = compression.compress(message)!.slice();
    expect(shorter.length).toBeLessThan(2000);
    expect(Buffer.compare(compression.decompress(compression.kind, shorter)!, message)).toBe(0);
  });

  it("rejects oversized or corrupt input and remains usable", () => {
    const compression = compressionOf(model);
    const long = compression.compress(new Uint8Array(70_000))!.slice();
    expect(compression.decompress(compression.kind, long)).toBeNull();
    for (let length = 0; length < 300; length++) {
      const message = compression.decompress(compression.kind, pattern(length, length));
      expect(message?.length ?? 0).toBeLessThanOrEqual(65_536);
    }
    const good = compression.compress(new Uint8Array(1000))!.slice();
    expect(Buffer.compare(compression.decompress(compression.kind, good)!, new Uint8Array(1000))).toBe(0);
  });
});
