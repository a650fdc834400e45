import type { ByteSpan } from "@corosync/codec";
import { exactUtf8 } from "@corosync/support";

/** The most groups that one message may name (spec totem 14.2). */
const GROUPS_MAX = 32;
const NAME_BYTES_MAX = 0xffff;
/** A group list is a count, the length of each name, and then the names. */
const COUNT_BYTES = 2;
const LENGTH_BYTES = 2;
/** The offset of the name in a list of one group. */
const SOLE_NAME_AT = COUNT_BYTES + LENGTH_BYTES;

/**
 * The group list that starts a message to one group: count u16, length u16, name.
 * @throws RangeError if the name is empty or too long; TypeError if it has a lone surrogate
 */
export function groupPrefix(name: string): Uint8Array {
  const bytes = exactUtf8("a group name", name);
  if (bytes.length === 0 || bytes.length > NAME_BYTES_MAX)
    throw new RangeError(
      `a group name must be between 1 and ${NAME_BYTES_MAX} bytes long, but is ${bytes.length}`,
    );
  const prefix = new Uint8Array(SOLE_NAME_AT + bytes.length);
  new DataView(prefix.buffer).setUint16(0, 1, true);
  new DataView(prefix.buffer).setUint16(COUNT_BYTES, bytes.length, true);
  prefix.set(bytes, SOLE_NAME_AT);
  return prefix;
}

/** Whether a message starts with exactly this prefix: the usual case of one group. */
export function startsWithPrefix(message: ByteSpan, prefix: Uint8Array): boolean {
  return (
    message.length >= prefix.length && bytesEqual(message.bytes, message.offset, prefix, 0, prefix.length)
  );
}

/** Length of the group list of a message to any number of groups, or null when it does not fit the message. */
export function groupListLength(message: ByteSpan): number | null {
  const { view, offset, length } = message;
  if (length < COUNT_BYTES) return null;
  const count = view.getUint16(offset, true);
  let total = COUNT_BYTES + LENGTH_BYTES * count;
  if (count === 0 || count > GROUPS_MAX || length < total) return null;
  for (let i = 0; i < count; i++) total += view.getUint16(offset + COUNT_BYTES + LENGTH_BYTES * i, true);
  return total <= length ? total : null;
}

/** Whether the group list of a message, checked by `groupListLength`, names the group of `prefix`. */
export function namesGroup(message: ByteSpan, prefix: Uint8Array): boolean {
  const { bytes, view, offset } = message;
  const count = view.getUint16(offset, true);
  let at = offset + COUNT_BYTES + LENGTH_BYTES * count;
  for (let i = 0; i < count; i++) {
    const length = view.getUint16(offset + COUNT_BYTES + LENGTH_BYTES * i, true);
    if (length === prefix.length - SOLE_NAME_AT && bytesEqual(bytes, at, prefix, SOLE_NAME_AT, length))
      return true;
    at += length;
  }
  return false;
}

function bytesEqual(a: Uint8Array, atA: number, b: Uint8Array, atB: number, length: number): boolean {
  for (let i = 0; i < length; i++) if (a[atA + i] !== b[atB + i]) return false;
  return true;
}
