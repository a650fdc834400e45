import { CodecError, i32, struct, u8, u64, u64Bits } from "@corosync/codec";
import type { IcmapValue } from "@corosync/icmap";
import { keyName } from "./mar-name.ts";
import { receivedValue, typeNumber } from "./message-ids.ts";

// The event (spec quorum 4.7), 24-byte header included in the size.

const notifyHeader = struct("cmap notify", 336, {
  cookie: [24, u64Bits],
  key: [32, keyName],
  event: [296, i32],
  newType: [304, u8],
  oldType: [312, u8],
  newLength: [320, u64],
  oldLength: [328, u64],
});

/** A change of a tracked key. */
export interface Notification {
  /** The number that the client gave when it added the tracker. */
  readonly cookie: bigint;
  readonly key: string;
  /** One of `TRACK.delete`, `TRACK.modify` and `TRACK.add`. */
  readonly event: number;
  readonly newValue: IcmapValue | null;
  readonly oldValue: IcmapValue | null;
}

/** Returns the length in bytes of the event for a change. */
export function notificationLength({ newValue, oldValue }: Notification): number {
  return notifyHeader.size + (newValue?.bytes.length ?? 0) + (oldValue?.bytes.length ?? 0);
}

/** Writes all but the 24-byte header. */
export function writeNotification(event: Uint8Array, notification: Notification): void {
  const { newValue, oldValue } = notification;
  const header = event.slice(0, 24);
  const newLength = newValue?.bytes.length ?? 0;
  const oldLength = oldValue?.bytes.length ?? 0;
  notifyHeader.encodeInto(
    {
      cookie: notification.cookie,
      key: notification.key,
      event: notification.event,
      newType: typeNumber(newValue?.type ?? null),
      oldType: typeNumber(oldValue?.type ?? null),
      newLength,
      oldLength,
    },
    event,
  );
  event.set(header);
  if (newValue !== null) event.set(newValue.bytes, notifyHeader.size);
  if (oldValue !== null) event.set(oldValue.bytes, notifyHeader.size + newLength);
}

/** @throws CodecError when the lengths and the bytes disagree */
export function decodeNotification(bytes: Uint8Array): Notification {
  const { cookie, key, event, newType, oldType, newLength, oldLength } = notifyHeader.decode(bytes);
  const oldAt = notifyHeader.size + newLength;
  if (oldAt + oldLength > bytes.length)
    throw new CodecError("cmap notify", "lengths", `${newLength} and ${oldLength} in ${bytes.length} bytes`);
  return {
    cookie,
    key,
    event,
    newValue: receivedValue(newType, bytes.subarray(notifyHeader.size, oldAt)),
    oldValue: receivedValue(oldType, bytes.subarray(oldAt, oldAt + oldLength)),
  };
}
