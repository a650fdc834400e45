import { type ByteSpan, CodecError, type Field } from "@corosync/codec";

/** A group name has 0 to 128 bytes, of any value. */
export const CPG_NAME_MAX_BYTES = 128;
/** The offset of the name's bytes within a `cpg_name`. */
export const CPG_NAME_DATA_AT = 8;

/**
 * A `cpg_name` of 136 bytes: u32 length, padding, and 128 bytes for the name. The bytes after the name may be
 * uninitialized memory of the sender, so they are neither read nor compared.
 */
export const cpgName: Field<Uint8Array> = {
  size: 136,
  read(view, at) {
    const length = view.getUint32(at, true);
    if (length > CPG_NAME_MAX_BYTES)
      throw new CodecError("cpg_name", "length", `${length} exceeds ${CPG_NAME_MAX_BYTES}`);
    return new Uint8Array(view.buffer, view.byteOffset + at + CPG_NAME_DATA_AT, length).slice();
  },
  write(view, at, name) {
    if (name.length > CPG_NAME_MAX_BYTES)
      throw new CodecError("cpg_name", "length", `${name.length} exceeds ${CPG_NAME_MAX_BYTES}`);
    const target = new Uint8Array(view.buffer, view.byteOffset + at, cpgName.size);
    target.fill(0);
    view.setUint32(at, name.length, true);
    target.set(name, CPG_NAME_DATA_AT);
  },
};

/** Returns the name in the `cpg_name` at offset `at`, without copying it. Its length must have been checked. */
export function cpgNameAt(span: ByteSpan, at: number): Uint8Array {
  const start = at + CPG_NAME_DATA_AT;
  return span.subarray(start, start + span.u32(at));
}

/** Decodes a group name as UTF-8 for display. Invalid bytes become replacement characters. */
export function groupText(name: Uint8Array): string {
  return new TextDecoder().decode(name);
}

/** Orders names as `memcmp` does. A prefix sorts before the longer name. */
export function compareNames(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) {
    if (a[i] !== b[i]) return a[i]! - b[i]!;
  }
  return a.length - b.length;
}
