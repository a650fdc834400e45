import { CodecError, type Field } from "@corosync/codec";

const FIELD_BYTES = 255;

/** A device's name has at most this many bytes. */
export const DEVICE_NAME_MAX_BYTES = 254;

/**
 * The name of a quorum device: a NUL-terminated field of 255 bytes. The string has one character per byte, so that any
 * name is preserved. The bytes after the NUL may be uninitialized.
 */
export const deviceName: Field<string> = {
  size: FIELD_BYTES,
  read(view, at) {
    let name = "";
    for (let i = 0; i < FIELD_BYTES; i++) {
      const byte = view.getUint8(at + i);
      if (byte === 0) return name;
      name += String.fromCharCode(byte);
    }
    throw new CodecError("device name", "value", "is not NUL-terminated");
  },
  write(view, at, name) {
    if (name.length > DEVICE_NAME_MAX_BYTES)
      throw new CodecError(
        "device name",
        "value",
        `must be at most ${DEVICE_NAME_MAX_BYTES} bytes long, but is ${name.length}`,
      );
    for (let i = 0; i < FIELD_BYTES; i++) view.setUint8(at + i, i < name.length ? name.charCodeAt(i) : 0);
  },
};
