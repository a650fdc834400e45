import { i32, struct, u8, u64, u64Bits } from "@corosync/codec";
import { writeRequestHeader } from "@corosync/engine/internal";
import type { IcmapValue } from "@corosync/icmap";
import { keyName, optionalKeyName } from "./mar-name.ts";
import { REQUEST_ID, typeNumber } from "./message-ids.ts";

// Requests of clients (spec quorum 4.7), header included in the size.

/** Stores a value, which follows at offset 296. */
export const setRequest = struct("cmap set", 296, {
  key: [16, keyName],
  length: [280, u64],
  type: [288, u8],
});

/** Removes a key. */
export const deleteRequest = struct("cmap delete", 280, { key: [16, keyName] });

/** Asks for a value of at most `bufferLength` bytes; 0 asks for type and length alone. */
export const getRequest = struct("cmap get", 288, { key: [16, keyName], bufferLength: [280, u64] });

/** Adds to an integer. */
export const adjustRequest = struct("cmap adjust_int", 288, { key: [16, keyName], step: [280, i32] });

/** Opens an iteration over the keys that begin with a prefix; null is all keys. */
export const iterInitRequest = struct("cmap iter_init", 280, { prefix: [16, optionalKeyName] });

/** The request of iter_next, iter_finalize and track_delete. */
export const handleRequest = struct("cmap handle", 24, { handle: [16, u64Bits] });

/** Asks for events; `cookie` comes back with each of them. */
export const trackAddRequest = struct("cmap track_add", 296, {
  key: [16, optionalKeyName],
  type: [280, i32],
  cookie: [288, u64Bits],
});

/** Selects the map that the connection uses from now on. */
export const setCurrentMapRequest = struct("cmap set_current_map", 24, { map: [16, i32] });

/** @throws CodecError when the key is longer than 255 bytes */
export function encodeSetRequest(key: string, { type, bytes: value }: IcmapValue): Uint8Array {
  const bytes = setRequest.encode({ key, length: value.length, type: typeNumber(type) }, value.length);
  writeRequestHeader(bytes, REQUEST_ID.set);
  bytes.set(value, setRequest.size);
  return bytes;
}
