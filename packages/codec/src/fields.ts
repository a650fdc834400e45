import { CodecError } from "./codec-error.ts";

/** The type of a field in a binary structure: its size, and the functions that read and write a value. */
export interface Field<T> {
  /** Size in bytes. */
  readonly size: number;
  /** Reads the value that starts at byte offset `at`. */
  read(view: DataView, at: number): T;
  /**
   * Writes a value at byte offset `at`. The bytes of the field must be zero before the call.
   * @throws CodecError if the value does not fit the field's type
   */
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

/** The field type for an unsigned 8-bit integer. */
export const u8 = integer(
  "u8",
  1,
  0,
  0xff,
  (v, at) => v.getUint8(at),
  (v, at, x) => v.setUint8(at, x),
);
/** The field type for an unsigned 16-bit little-endian integer. */
export const u16 = integer(
  "u16",
  2,
  0,
  0xffff,
  (v, at) => v.getUint16(at, true),
  (v, at, x) => v.setUint16(at, x, true),
);
/** The field type for an unsigned 32-bit little-endian integer. */
export const u32 = integer(
  "u32",
  4,
  0,
  0xffffffff,
  (v, at) => v.getUint32(at, true),
  (v, at, x) => v.setUint32(at, x, true),
);
/** The field type for a signed 32-bit little-endian integer. */
export const i32 = integer(
  "i32",
  4,
  -0x80000000,
  0x7fffffff,
  (v, at) => v.getInt32(at, true),
  (v, at, x) => v.setInt32(at, x, true),
);

/**
 * The field type for an unsigned 64-bit little-endian integer that is represented as a number, such as a ring sequence
 * number, a size or a counter. Reading or writing a value of 2^53 or more throws a `CodecError`.
 */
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

/**
 * The field type for an unsigned 64-bit little-endian integer that is represented as a bigint. Use it for handles and
 * other opaque values that need all 64 bits.
 */
export const u64Bits: Field<bigint> = {
  size: 8,
  read: (view, at) => view.getBigUint64(at, true),
  write: (view, at, value) => view.setBigUint64(at, value, true),
};

/**
 * Returns the field type for `length` raw bytes. Reading returns a copy of the bytes. Writing pads a shorter value with
 * zeros.
 */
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

/** Returns the field type for an array of `count` consecutive values. Writing pads a shorter array with zero bytes. */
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
 * Reads `count` consecutive values from `bytes`, starting at `offset`. Use this function for a list of variable length,
 * whose count is stored in another field.
 * @throws CodecError if `bytes` is too short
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
