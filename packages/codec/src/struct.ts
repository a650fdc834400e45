import type { ByteSpan } from "./byte-span.ts";
import { CodecError } from "./codec-error.ts";
import type { Field } from "./fields.ts";

type Layout = Readonly<Record<string, readonly [offset: number, field: Field<unknown>]>>;
type Values<L extends Layout> = { -readonly [K in keyof L]: L[K][1] extends Field<infer T> ? T : never };

/**
 * Encodes and decodes a binary structure of fixed size, whose fields are at fixed offsets. A structure is itself a
 * `Field`, so structures can be nested. Bytes that no field covers are padding, which is written as zeros and never
 * read.
 */
export interface Struct<T> extends Field<T> {
  readonly name: string;
  /** Reads the structure at `offset`. @throws CodecError when there are too few bytes */
  decode(bytes: Uint8Array, offset?: number): T;
  /**
   * Reads the structure at the start of a span, reusing the span's `DataView`.
   * @throws CodecError if the span is too short
   */
  decodeSpan(span: ByteSpan): T;
  /**
   * Writes the structure into `bytes` at `offset`, and fills its padding with zeros.
   * @throws CodecError if `bytes` is too short, or a value does not fit its field
   */
  encodeInto(value: T, bytes: Uint8Array, offset?: number): void;
  /** Writes the structure into a new array, followed by `tailBytes` zero bytes. */
  encode(value: T, tailBytes?: number): Uint8Array;
}

/** A `Struct` that also exposes the offsets of its fields, for code that reads or writes single fields in place. */
export interface DeclaredStruct<T> extends Struct<T> {
  /** The offset of each field, in bytes. */
  readonly at: Readonly<Record<keyof T, number>>;
}

/**
 * Declares a binary structure, and returns an object that encodes and decodes it.
 * @param name the name of the structure in error messages
 * @param size the size of the structure in bytes, including padding
 * @param layout the byte offset and the type of each field
 * @throws CodecError if a field extends past `size`
 * @example
 * ```ts
 * import { struct, u16, u32 } from "@corosync/codec";
 *
 * const Header = struct("header", 8, { kind: [0, u16], nodeId: [4, u32] });
 * const bytes = Header.encode({ kind: 1, nodeId: 3 });
 * console.log(Header.decode(bytes)); // { kind: 1, nodeId: 3 }
 * ```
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
export function tryDecode<T>(layout: Pick<Struct<T>, "decodeSpan">, span: ByteSpan): T | null {
  try {
    return layout.decodeSpan(span);
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

/** The type of the object that the structure `S` encodes and decodes. */
export type StructValue<S> = S extends Struct<infer T> ? T : never;
