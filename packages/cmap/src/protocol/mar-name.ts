import { CodecError, type Field } from "@corosync/codec";

/** Longest key, in bytes. */
export const KEY_MAX_BYTES = 255;

const SIZE = 264;
const TEXT_AT = 8;
const TEXT_BYTES = 256;

/**
 * A key in a `mar_name` of 264 bytes: u16 length, padding, 256 bytes with one character each. Like the C daemon, the
 * reader ignores the length and stops at the NUL. The bytes after the NUL may be uninitialized.
 */
export const keyName: Field<string> = {
  size: SIZE,
  read(view, at) {
    const characters: number[] = [];
    for (let i = 0; i < TEXT_BYTES; i++) {
      const character = view.getUint8(at + TEXT_AT + i);
      if (character === 0) return String.fromCharCode(...characters);
      characters.push(character);
    }
    throw new CodecError("mar_name", "value", "has no NUL");
  },
  write(view, at, key) {
    if (key.length > KEY_MAX_BYTES)
      throw new CodecError("mar_name", "length", `${key.length} exceeds ${KEY_MAX_BYTES}`);
    view.setUint16(at, key.length, true);
    for (let i = 0; i < key.length; i++) {
      const character = key.charCodeAt(i);
      if (character === 0 || character > 0xff)
        throw new CodecError("mar_name", "value", `character ${i} does not fit a byte`);
      view.setUint8(at + TEXT_AT + i, character);
    }
  },
};

/** Like `keyName`, but a length of 0 means no key. It is used for iteration prefixes and tracked keys. */
export const optionalKeyName: Field<string | null> = {
  size: SIZE,
  read: (view, at) => (view.getUint16(at, true) === 0 ? null : keyName.read(view, at)),
  write: (view, at, key) => keyName.write(view, at, key ?? ""),
};
