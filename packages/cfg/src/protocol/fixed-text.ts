import { CodecError, type Field } from "@corosync/codec";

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
