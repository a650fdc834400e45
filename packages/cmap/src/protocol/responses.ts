import { CodecError, struct, u8, u64, u64Bits } from "@corosync/codec";
import { decodeResponse } from "@corosync/engine";
import type { IcmapValue } from "@corosync/icmap";
import { keyName } from "./mar-name.ts";
import { receivedValue } from "./message-ids.ts";

// Responses (spec quorum 4.7), header included in the size.

/** The response to a get. The value follows at offset 40, in a buffer of the requested length. */
export const getResponse = struct("cmap get response", 40, { length: [24, u64], type: [32, u8] });

/** The handle of a new iteration or tracker. */
export const handleResponse = struct("cmap handle response", 32, { handle: [24, u64Bits] });

/** The next key of an iteration, with length and type of its value. */
export const iterNextResponse = struct("cmap iter_next response", 304, {
  key: [24, keyName],
  length: [288, u64],
  type: [296, u8],
});

/** The cookie of the deleted tracker. */
export const trackDeleteResponse = struct("cmap track_delete response", 32, { cookie: [24, u64Bits] });

/**
 * Decodes the value in the response to a get.
 * @throws CsError with the response's error; CodecError if its length or type is invalid
 */
export function decodeValue(response: Uint8Array, operation: string): IcmapValue {
  const { length, type } = decodeResponse(response, getResponse, operation);
  if (getResponse.size + length > response.length)
    throw new CodecError("cmap get response", "value_len", `${length} in ${response.length} bytes`);
  const value = receivedValue(type, response.subarray(getResponse.size, getResponse.size + length));
  if (value === null) throw new CodecError("cmap get response", "type", `unknown type ${type}`);
  return value;
}
