import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { RingIdFile } from "./ring-id-file.ts";
import { RingIdFileError } from "./ring-id-file-error.ts";
import { RING_SEQUENCE_MAX } from "./wire/ring-id-field.ts";

const PERMISSION_BITS = 0o777;
/** A sequence that follows the clock advances by 4 every 250 ms. */
const SEQUENCES_PER_MINUTE = 4 * 240;

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "ringid-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

function loadWithClock(nodeId: number): number {
  const mustGrow = true;
  return new RingIdFile(directory, nodeId, mustGrow).load();
}

describe("RingIdFile", () => {
  it("creates no file under --permission if the file must be flushed", () => {
    Reflect.set(process, "permission", {});
    onTestFinished(() => void Reflect.deleteProperty(process, "permission"));
    expect(() => loadWithClock(7)).toThrow("Start the program without --permission");
    expect(readdirSync(directory)).toEqual([]);
    expect(new RingIdFile(directory, 7).load()).toBe(0);
  });

  it("starts from 0 and creates a file that only its owner can read", () => {
    expect(new RingIdFile(directory, 7).load()).toBe(0);
    const path = join(directory, "ringid_7");
    expect([...readFileSync(path)]).toEqual([0, 0, 0, 0, 0, 0, 0, 0]);
    expect(statSync(path).mode & PERMISSION_BITS).toBe(0o600);
  });

  it("keeps a sequence as eight little-endian bytes, as the C daemon does", async () => {
    const file = new RingIdFile(directory, 3325256705);
    await file.store(0x1_0000_0005);
    expect([...readFileSync(join(directory, "ringid_3325256705"))]).toEqual([5, 0, 0, 0, 1, 0, 0, 0]);
    expect(file.load()).toBe(0x1_0000_0005);
  });

  it("can follow the clock, so that a lost file does not lower the sequence", async () => {
    const first = loadWithClock(1);
    vi.useFakeTimers({ now: Date.now() + 60_000 });
    try {
      expect(loadWithClock(2)).toBeGreaterThanOrEqual(first + SEQUENCES_PER_MINUTE);
      await new RingIdFile(directory, 2).store(2 * first);
      expect(loadWithClock(2)).toBe(2 * first);
    } finally {
      vi.useRealTimers();
    }
  });

  it("does not follow a clock that is far in the future", () => {
    vi.useFakeTimers({ now: Date.UTC(2200, 0) });
    try {
      expect(loadWithClock(3)).toBe(0);
    } finally {
      vi.useRealTimers();
    }
  });

  it("starts over when the file is truncated or its value is out of range", () => {
    const path = join(directory, "ringid_1");
    const outOfRange = Buffer.alloc(8);
    outOfRange.writeBigUInt64LE(BigInt(RING_SEQUENCE_MAX));
    for (const bytes of [Buffer.alloc(7, 1), Buffer.alloc(8, 0xff), outOfRange]) {
      writeFileSync(path, bytes);
      expect(new RingIdFile(directory, 1).load()).toBe(0);
    }
  });

  it("reports a full disk", async () => {
    symlinkSync("/dev/full", join(directory, "ringid_1"));
    await expect(new RingIdFile(directory, 1).store(0x2a)).rejects.toThrow(
      /^Cannot save the ring id 2a: ENOSPC/,
    );
  });

  it("does not truncate the file before writing: an old sequence is better than none", async () => {
    const path = join(directory, "ringid_1");
    writeFileSync(path, Buffer.alloc(12, 1));
    const file = new RingIdFile(directory, 1);
    await file.store(9);
    expect([...readFileSync(path)]).toEqual([9, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1]);
    expect(file.load()).toBe(9);
  });

  it("names the file that it cannot write", async () => {
    const file = new RingIdFile(join(directory, "missing"), 1);
    expect(() => file.load()).toThrow(RingIdFileError);
    expect(() => file.load()).toThrow(/Cannot create the ring id file .*ringid_1'.*ENOENT/);
    await expect(file.store(13)).rejects.toThrow(/Cannot save the ring id d/);
  });
});
