import { CodecError, type Field } from "@corosync/codec";

/** Bytes of a name, its NUL included. */
const CS_NAME_MAX_BYTES = 256;

/** Longest text that `killNodeRequest` and its ring message carry, in bytes. */
export const REASON_MAX_BYTES = CS_NAME_MAX_BYTES - 1;

/**
 * The text in `length` bytes at `at`, up to its NUL.
 * @throws CodecError when the length exceeds the field
 */
function readText(view: DataView, at: number, length: number, name: string): Uint8Array {
  if (length > CS_NAME_MAX_BYTES) throw new CodecError(name, "length", `${length} exceeds 256`);
  const bytes = new Uint8Array(view.buffer, view.byteOffset + at, length);
  const end = bytes.indexOf(0);
  const textBytes = end < 0 ? length : end;
  if (textBytes > REASON_MAX_BYTES) throw new CodecError(name, "text", "has no NUL");
  return bytes.slice(0, textBytes);
}

function writeText(view: DataView, at: number, text: Uint8Array, name: string): number {
  if (text.length > REASON_MAX_BYTES) throw new CodecError(name, "length", `${text.length} exceeds 255`);
  const target = new Uint8Array(view.buffer, view.byteOffset + at, CS_NAME_MAX_BYTES);
  target.fill(0);
  target.set(text);
  // The length includes the NUL.
  return text.length + 1;
}

/** `cs_name_t` of requests, 258 bytes: u16 length and text, without padding. */
export const csName: Field<Uint8Array> = {
  size: 2 + CS_NAME_MAX_BYTES,
  read: (view, at) => readText(view, at + 2, view.getUint16(at, true), "cs_name"),
  write(view, at, text) {
    view.setUint16(at, writeText(view, at + 2, text, "cs_name"), true);
  },
};

/** `mar_name_t` of the ring, 264 bytes: u16 length, 6 bytes of padding, text. */
export const marName: Field<Uint8Array> = {
  size: 8 + CS_NAME_MAX_BYTES,
  read: (view, at) => readText(view, at + 8, view.getUint16(at, true), "mar_name"),
  write(view, at, text) {
    new Uint8Array(view.buffer, view.byteOffset + at, 8).fill(0);
    view.setUint16(at, writeText(view, at + 8, text, "mar_name"), true);
  },
};

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A NUL-terminated text in a field of `size` bytes. The bytes after the NUL are ignored. */
export function fixedText(size: number): Field<string> {
  return {
    size,
    read(view, at) {
      const bytes = new Uint8Array(view.buffer, view.byteOffset + at, size);
      const end = bytes.indexOf(0);
      if (end < 0) throw new CodecError("text", "end", `no NUL in ${size} bytes`);
      return decoder.decode(bytes.subarray(0, end));
    },
    write(view, at, text) {
      const bytes = encoder.encode(text);
      if (bytes.length >= size) throw new CodecError("text", "length", `${bytes.length} exceeds ${size - 1}`);
      const target = new Uint8Array(view.buffer, view.byteOffset + at, size);
      target.fill(0);
      target.set(bytes);
    },
  };
}
