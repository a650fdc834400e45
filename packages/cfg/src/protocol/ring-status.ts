import { array, CodecError, struct, u32 } from "@corosync/codec";
import { fixedText } from "./text-fields.ts";

const MAX_ENTRIES = 16;
const NAME_BYTES = 128;
const STATUS_BYTES = 512;

/** The status of one of the local node's network links. */
export interface RingStatusEntry {
  /** The link number and this node's address on the link, such as `0 192.0.2.1`. */
  readonly name: string;
  /**
   * The status of the link as text. With the transports udp and udpu, the text is `OK`. With knet, it has one character
   * for each node.
   */
  readonly status: string;
}

/** Ring status (spec services-quorum-cmap-cfg 6.1), with room for the response's header. */
const ringStatusResponse = struct("cfg ring_status_get response", 10272, {
  count: [24, u32],
  names: [32, array(fixedText(NAME_BYTES), MAX_ENTRIES)],
  statuses: [2080, array(fixedText(STATUS_BYTES), MAX_ENTRIES)],
});

/** Length of the response, whatever the number of links. */
export const RING_STATUS_RESPONSE_BYTES = ringStatusResponse.size;

/** Writes everything but the header, which it clears. @throws CodecError when a text is too long */
export function writeRingStatus(response: Uint8Array, entries: readonly RingStatusEntry[]): void {
  const names = entries.map(({ name }) => name);
  const statuses = entries.map(({ status }) => status);
  ringStatusResponse.encodeInto({ count: entries.length, names, statuses }, response);
}

/** @throws CodecError if the response is too short or counts more links than it has room for */
export function decodeRingStatus(response: Uint8Array): RingStatusEntry[] {
  const { count, names, statuses } = ringStatusResponse.decode(response);
  if (count > MAX_ENTRIES)
    throw new CodecError("cfg ring_status_get response", "count", `${count} exceeds 16`);
  return Array.from({ length: count }, (_, i) => ({ name: names[i]!, status: statuses[i]! }));
}
