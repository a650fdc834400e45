import { mkdtempDisposableSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { InputTooLargeError, readBounded, readBoundedSync } from "./read-bounded.ts";

it("returns a stream up to the limit and refuses a longer one, wherever the chunks end", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(fc.uint8Array()), fc.integer({ min: -2, max: 2 }), async (chunks, spare) => {
      const all = Buffer.concat(chunks);
      fc.pre(all.length + spare >= 0);
      const reading = readBounded(Readable.from(chunks), all.length + spare);
      if (spare >= 0) expect(await reading).toEqual(all);
      else await expect(reading).rejects.toThrow(InputTooLargeError);
    }),
  );
});

describe.each([
  ["readBounded", readBounded],
  ["readBoundedSync", async (path: string, maxBytes: number) => readBoundedSync(path, maxBytes)],
])("%s", (_, read) => {
  it("returns a file that has exactly the limit, and names the size of a larger one", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "read-bounded-"));
    const path = join(folder.path, "file");
    const content = Buffer.alloc(200_000, "abcdefg");
    writeFileSync(path, content);
    expect((await read(path, 200_000)).equals(content)).toBe(true);
    truncateSync(path, 200_001);
    await expect(read(path, 200_000)).rejects.toThrow("has 200001 bytes, but the limit is 200000 bytes");
  });

  it("refuses a device that never ends", async () => {
    await expect(read("/dev/zero", 1000)).rejects.toThrow("has more than 1000 bytes, but the limit is 1000");
  });
});
