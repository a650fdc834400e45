import { bytes, CodecError, struct, u8, u64 } from "@corosync/codec";
import type { IcmapValue } from "@corosync/icmap";
import { keyName } from "./mar-name.ts";
import { receivedValue, typeNumber } from "./message-ids.ts";

// The message of spec quorum 4.8. The service host fills in the 16-byte header.

const mcastHeader = struct("cmap mcast", 48, {
  reason: [16, u8],
  itemCount: [24, u8],
  zero: [32, bytes(16)],
});
const itemHeader = struct("cmap mcast item", 280, { key: [0, keyName], type: [264, u8], length: [272, u64] });

const MAX_ITEMS = 32;

/** A key of the sender's map; a value of null says that it is absent. */
export interface MapItem {
  readonly key: string;
  readonly value: IcmapValue | null;
}

/** A message in which a node announces keys of its map to the others. */
export interface MapMessage {
  /** One of `VERSION_REASON`. */
  readonly reason: number;
  readonly items: readonly MapItem[];
}

function itemLength(valueLength: number): number {
  return (itemHeader.size + valueLength + 7) & ~7;
}

/** Encodes a message of at most 32 items for multicast. */
export function encodeMapMessage({ reason, items }: MapMessage): Uint8Array {
  if (items.length > MAX_ITEMS) throw new CodecError("cmap mcast", "items", `${items.length} exceed 32`);
  const size = items.reduce((sum, { value }) => sum + itemLength(value?.bytes.length ?? 0), mcastHeader.size);
  const message = new Uint8Array(size);
  mcastHeader.encodeInto({ reason, itemCount: items.length, zero: new Uint8Array(0) }, message);
  let at = mcastHeader.size;
  for (const { key, value } of items) {
    const length = value?.bytes.length ?? 0;
    itemHeader.encodeInto({ key, type: typeNumber(value?.type ?? null), length }, message, at);
    if (value !== null) message.set(value.bytes, at + itemHeader.size);
    at += itemLength(length);
  }
  return message;
}

/** @throws CodecError if the item count or the length of an item exceeds the message */
export function decodeMapMessage(message: Uint8Array): MapMessage {
  const { reason, itemCount } = mcastHeader.decode(message);
  if (itemCount > MAX_ITEMS) throw new CodecError("cmap mcast", "n_items", `${itemCount} exceeds 32`);
  const items: MapItem[] = [];
  let at = mcastHeader.size;
  for (let i = 0; i < itemCount; i++) {
    const { key, type, length } = itemHeader.decode(message, at);
    const start = at + itemHeader.size;
    if (length > message.length - start)
      throw new CodecError("cmap mcast item", "value_len", `${length} in ${message.length - start} bytes`);
    items.push({ key, value: receivedValue(type, message.subarray(start, start + length)) });
    at += itemLength(length);
  }
  return { reason, items };
}
