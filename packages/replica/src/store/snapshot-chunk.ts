/** The chunks of a snapshot on the wire: a field of JSON, and then the key and the value of each entry. */
import { joinFields, splitFields } from "../protocol/fields.ts";
import type { Entry } from "./entry.ts";
import type { TablesHead } from "./tables-head.ts";

export interface Chunk {
  /** Replaces an earlier one. */
  readonly head?: TablesHead;
  /** Entries of earlier chunks, which are removed before those of this one are added. */
  readonly removedIds: readonly number[];
  readonly entries: readonly Entry[];
}

export function encodeFirstChunk({ totals, maps }: TablesHead): Buffer {
  return joinFields([JSON.stringify([totals, maps])]);
}

/** The JSON of a chunk that has only entries is their list. */
export function encodeChunk({ head, removedIds, entries }: Chunk): Buffer {
  const numbers = entries.map(({ key: _key, value: _value, ...rest }) => rest);
  const json = head === undefined && removedIds.length === 0 ? numbers : { head, removedIds, numbers };
  return joinFields([JSON.stringify(json), ...entries.flatMap(({ key, value }) => [key, value])]);
}

export function decodeChunk(bytes: Buffer, isFirst: boolean): Chunk {
  const [text, ...blobs] = splitFields(bytes)!;
  const json = JSON.parse(`${text}`);
  if (isFirst) {
    const [totals, maps] = json;
    return { head: { totals, maps }, removedIds: [], entries: [] };
  }
  const { numbers, ...rest } = Array.isArray(json) ? { numbers: json, removedIds: [] } : json;
  const entries = numbers.map((each: object, i: number) => ({
    ...each,
    key: blobs[2 * i],
    value: blobs[2 * i + 1],
  }));
  return { ...rest, entries };
}
