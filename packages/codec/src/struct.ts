import type { ByteSpan } from "./byte-span.ts";
import { CodecError } from "./codec-error.ts";
import type { Field } from "./fields.ts";

type Layout = Readonly<Record<string, readonly [offset: number, field: Field<unknown>]>>;
type Values<L extends Layout> = { -readonly [K in keyof L]: L[K][1] extends Field<infer T> ? T : never };

/**
 * A structure of fixed size whose fields are at fixed offsets. It is itself a field, so structures nest. Bytes that no
 * field covers are padding: written as zero, never read.
 */
export interface Struct<T> extends Field<T> {
  readonly name: string;
  /** Reads the structure at `offset`. @throws CodecError when there are too few bytes */
  decode(bytes: Uint8Array, offset?: number): T;
  /** Reads the structure at the span's start, with the view that the span has. @throws CodecError as `decode` */
  decodeSpan(span: ByteSpan): T;
  /** Writes the structure at `offset`, padding zeroed. @throws CodecError when it does not fit */
  encodeInto(value: T, bytes: Uint8Array, offset?: number): void;
  /** Writes the structure into a new array, followed by `tailBytes` zero bytes. */
  encode(value: T, tailBytes?: number): Uint8Array;
}

/** A structure that also names its offsets, for code that reads or writes single fields in place. */
export interface DeclaredStruct<T> extends Struct<T> {
  /** The offset of each field, in bytes. */
  readonly at: Readonly<Record<keyof T, number>>;
}

/**
 * Declares a structure: `struct("cpg_name", 136, { length: [0, u32], name: [8, bytes(128)] })`.
 * @throws CodecError when a field extends past `size`
 */
export function struct<const L extends Layout>(
  name: string,
  size: number,
  layout: L,
): DeclaredStruct<Values<L>> {
  const fields = Object.entries(layout).map(([field, [offset, type]]) => ({ field, offset, type }));
  for (const { field, offset, type } of fields) {
    if (offset < 0 || offset + type.size > size)
      throw new CodecError(name, field, `extends past the end of the structure (${size} bytes)`);
  }
  const read = (view: DataView, at: number): Values<L> => {
    const value: Record<string, unknown> = {};
    for (const { field, offset, type } of fields) value[field] = type.read(view, at + offset);
    return value as Values<L>;
  };
  /** Writes the fields into bytes that are already zeroed. */
  const fill = (view: DataView, at: number, value: Values<L>): void => {
    for (const { field, offset, type } of fields) {
      try {
        type.write(view, at + offset, value[field]);
      } catch (error) {
        throw error instanceof CodecError ? new CodecError(name, field, error.message) : error;
      }
    }
  };
  const write = (view: DataView, at: number, value: Values<L>): void => {
    new Uint8Array(view.buffer, view.byteOffset + at, size).fill(0);
    fill(view, at, value);
  };
  const need = ({ length }: Uint8Array | ByteSpan, offset: number): void => {
    if (offset < 0 || offset + size > length)
      throw new CodecError(
        name,
        "size",
        `needs ${size} bytes at offset ${offset}, but the buffer has only ${length}`,
      );
  };
  const offsets = Object.fromEntries(fields.map(({ field, offset }) => [field, offset]));
  return {
    name,
    at: offsets as Record<keyof L, number>,
    size,
    read,
    write,
    decode(bytes, offset = 0) {
      need(bytes, offset);
      return read(new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), offset);
    },
    decodeSpan(span) {
      need(span, 0);
      return read(span.view, span.offset);
    },
    encodeInto(value, bytes, offset = 0) {
      need(bytes, offset);
      bytes.fill(0, offset, offset + size);
      fill(new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), offset, value);
    },
    encode(value, tailBytes = 0) {
      const bytes = new Uint8Array(size + tailBytes);
      fill(new DataView(bytes.buffer), 0, value);
      return bytes;
    },
  };
}

/** Like `decodeSpan`, but returns null if the span is too short or a field is not valid. */
export function tryDecode<T>(layout: Struct<T>, span: ByteSpan): T | null {
  try {
    return layout.decodeSpan(span);
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

/** The type of the values that a structure holds. */
export type StructValue<S> = S extends Struct<infer T> ? T : never;
