import { describe, expect, it, vi } from "vitest";
import type { Volume } from "../../src/storage/directory.ts";
import { DiskSpace } from "../../src/store/disk-space.ts";
import { limitsOf } from "../../src/store/store-limits.ts";

const MIB = 2 ** 20;
const LIMIT_BYTES = 8 * MIB;
const { reserveBytes, maxWriteBytes } = limitsOf(LIMIT_BYTES);

function spaceOn(sizes: Partial<Volume> = {}, { isTemporary = false, hasReader = false } = {}) {
  const volume = { volumeBytes: 100 * MIB, freeBytes: 50 * MIB, roomBytes: 60 * MIB, walBytes: 0, ...sizes };
  const directory = {
    path: "/data",
    isTemporary,
    hasReader,
    measure: () => ({ ...volume }),
    setCheckpointBytes: vi.fn(),
    checkpoint: vi.fn((_mode: string, _waitMs: number): boolean => {
      if (!directory.hasReader) volume.walBytes = 0;
      return !directory.hasReader;
    }),
  };
  const warn = vi.fn();
  const space = new DiskSpace(directory, warn);
  space.setLimit(LIMIT_BYTES);
  space.measure();
  return { space, directory, volume, warn };
}

it.each([
  { roomBytes: 1.5 * reserveBytes, isNearlyFull: false },
  { roomBytes: reserveBytes, isNearlyFull: true },
])("is nearly full before writes have to be refused: %j", ({ roomBytes, isNearlyFull }) => {
  expect(spaceOn({ roomBytes }).space.isNearlyFull).toBe(isNearlyFull);
});

describe("the limits", () => {
  it("follow the cluster's limit, but the member's own stay within its volume", () => {
    const { space } = spaceOn({ volumeBytes: 10 * MIB });
    space.setLimit(16 * MIB);
    expect(space).toMatchObject({ limits: { limitBytes: 16 * MIB }, ownLimits: { limitBytes: 4 * MIB } });
  });

  it("follow a volume that is enlarged", () => {
    const { space, volume } = spaceOn({ volumeBytes: 10 * MIB });
    volume.volumeBytes = 100 * MIB;
    space.measure();
    space.setLimit(LIMIT_BYTES);
    expect(space.ownLimits.limitBytes).toBe(LIMIT_BYTES);
  });

  it("are passed to SQLite only when they change", () => {
    const { space, directory } = spaceOn();
    space.setLimit(LIMIT_BYTES);
    expect(directory.setCheckpointBytes.mock.calls).toEqual([[maxWriteBytes]]);
  });
});

describe("the write-ahead log", () => {
  const TOO_LONG = { walBytes: reserveBytes + 1 };

  it.each([
    { sizes: { walBytes: reserveBytes }, modes: [] },
    { sizes: { walBytes: reserveBytes, freeBytes: MIB }, modes: ["RESTART"] },
    { sizes: TOO_LONG, modes: ["TRUNCATE"] },
  ])("is begun anew if it cannot grow, and truncated if it is too long: %j", ({ sizes, modes }) => {
    expect(spaceOn(sizes).directory.checkpoint.mock.calls.map(([mode]) => mode)).toEqual(modes);
  });

  it("of a temporary store is left alone", () => {
    expect(spaceOn(TOO_LONG, { isTemporary: true }).directory.checkpoint).not.toHaveBeenCalled();
  });

  it("that a reader holds is warned of once", () => {
    const { space, warn } = spaceOn(TOO_LONG, { hasReader: true });
    space.measure();
    expect(warn.mock.calls).toEqual([[expect.stringContaining("/data")]]);
  });

  it("that a reader holds is waited for once", () => {
    const { space, directory } = spaceOn(TOO_LONG, { hasReader: true });
    space.measure();
    expect(directory.checkpoint.mock.calls.map(([, waitMs]) => waitMs > 0)).toEqual([true, false]);
  });

  it("counts as room only when its reader has gone", () => {
    const { space, directory, volume } = spaceOn(TOO_LONG, { hasReader: true });
    expect(space.roomBytes).toBe(volume.freeBytes);
    directory.hasReader = false;
    space.measure();
    expect(space.roomBytes).toBe(volume.roomBytes);
  });
});
