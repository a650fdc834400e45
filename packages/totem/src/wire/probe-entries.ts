import { type ByteSpan, CodecError } from "@corosync/codec";
import { PROCESSOR_COUNT_MAX } from "./join.ts";
import { requireLength } from "./require-length.ts";

/** The list that ends a probe, with one entry for each node that the probe says something about. */
export interface EntryList {
  /** The name of the packet type, for errors. */
  readonly struct: string;
  /** The offset of the number of entries, a u16. */
  readonly countAt: number;
  readonly entriesAt: number;
  readonly entryBytes: number;
}

/**
 * Returns the number of entries. All of them, and all fields before them, are then known to lie within the packet.
 * @throws CodecError naming the field at fault
 */
export function readEntryCount({ view, offset, length }: ByteSpan, list: EntryList): number {
  requireLength(list.struct, length, list.entriesAt);
  const count = view.getUint16(offset + list.countAt, true);
  if (count > PROCESSOR_COUNT_MAX || list.entriesAt + count * list.entryBytes > length)
    throw new CodecError(
      list.struct,
      "entries",
      `a count of ${count} entries is not valid for a packet of ${length} bytes`,
    );
  return count;
}
