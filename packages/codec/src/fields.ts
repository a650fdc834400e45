import { CodecError } from "./codec-error.ts";

/** A field type of a fixed layout: how many bytes, how to read and how to write them. */
export interface Field<T> {
  /** Size in bytes. */
  readonly size: number;
  /** The value that starts at `at`. */
  read(view: DataView, at: number): T;
  /** Writes a value at `at`, where all bytes must be zero. @throws CodecError when it does not fit the type */
  write(view: DataView, at: number, value: T): void;
}

function integer(
  name: string,
  size: number,
  minimum: number,
  maximum: number,
  read: (view: DataView, at: number) => number,
  write: (view: DataView, at: number, value: number) => void,
): Field<number> {
  return {
    size,
    read,
    write(view, at, value) {
      if (!Number.isInteger(value) || value < minimum || value > maximum) {
        throw new CodecError(
          name,
          "value",
          `must be an integer between ${minimum} and ${maximum}, but is ${value}`,
        );
      }
      write(view, at, value);
    },
  };
}

/** An unsigned 8-bit integer. */
export const u8 = integer(
  "u8",
  1,
  0,
  0xff,
  (v, at) => v.getUint8(at),
  (v, at, x) => v.setUint8(at, x),
);
/** An unsigned 16-bit integer. Like all wider integers here, it is little-endian. */
export const u16 = integer(
  "u16",
  2,
  0,
  0xffff,
  (v, at) => v.getUint16(at, true),
  (v, at, x) => v.setUint16(at, x, true),
);
/** An unsigned 32-bit integer. */
export const u32 = integer(
  "u32",
  4,
  0,
  0xffffffff,
  (v, at) => v.getUint32(at, true),
  (v, at, x) => v.setUint32(at, x, true),
);
/** A signed 32-bit integer. */
export const i32 = integer(
  "i32",
  4,
  -0x80000000,
  0x7fffffff,
  (v, at) => v.getInt32(at, true),
  (v, at, x) => v.setInt32(at, x, true),
);

/** A 64-bit unsigned value that fits a JavaScript number (below 2^53): ring sequences, sizes, counters. */
export const u64: Field<number> = {
  size: 8,
  read(view, at) {
    const high = view.getUint32(at + 4, true);
    if (high > 0x1fffff) throw new CodecError("u64", "value", "exceeds 2^53 - 1, the largest safe integer");
    return high * 0x1_0000_0000 + view.getUint32(at, true);
  },
  write(view, at, value) {
    if (!Number.isSafeInteger(value) || value < 0)
      throw new CodecError("u64", "value", `must be an integer between 0 and 2^53 - 1, but is ${value}`);
    view.setUint32(at, value >>> 0, true);
    view.setUint32(at + 4, Math.floor(value / 0x1_0000_0000), true);
  },
};

/** A 64-bit value with all its bits: handles and other opaque numbers. */
export const u64Bits: Field<bigint> = {
  size: 8,
  read: (view, at) => view.getBigUint64(at, true),
  write: (view, at, value) => view.setBigUint64(at, value, true),
};

/** `length` raw bytes; reading copies them, writing pads a shorter value with zeros. */
export function bytes(length: number): Field<Uint8Array> {
  return {
    size: length,
    read: (view, at) => new Uint8Array(view.buffer, view.byteOffset + at, length).slice(),
    write(view, at, value) {
      if (value.length > length)
        throw new CodecError(
          "bytes",
          "value",
          `must be at most ${length} bytes long, but is ${value.length}`,
        );
      const target = new Uint8Array(view.buffer, view.byteOffset + at, length);
      target.fill(0);
      target.set(value);
    },
  };
}

/** `count` values one after the other; a shorter list is padded with zero bytes. */
export function array<T>(field: Field<T>, count: number): Field<T[]> {
  return {
    size: field.size * count,
    read: (view, at) => readList(field, view, at, count),
    write(view, at, values) {
      if (values.length > count)
        throw new CodecError(
          "array",
          "value",
          `must have at most ${count} entries, but has ${values.length}`,
        );
      new Uint8Array(view.buffer, view.byteOffset + at, field.size * count).fill(0);
      for (let i = 0; i < values.length; i++) field.write(view, at + i * field.size, values[i]!);
    },
  };
}

/**
 * Reads the first `count` values of a list whose length is stored elsewhere.
 * @throws CodecError when there are too few bytes
 */
export function list<T>(field: Field<T>, bytes: Uint8Array, offset: number, count: number): T[] {
  const room = Math.floor((bytes.length - offset) / field.size);
  if (!(count >= 0 && count <= room))
    throw new CodecError(
      "list",
      "count",
      `cannot read ${count} entries at offset ${offset} of a buffer of ${bytes.length} bytes`,
    );
  return readList(field, new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), offset, count);
}

function readList<T>(field: Field<T>, view: DataView, at: number, count: number): T[] {
  const values: T[] = [];
  for (let i = 0; i < count; i++) values.push(field.read(view, at + i * field.size));
  return values;
}
