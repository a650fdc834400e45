import { splitFields } from "../protocol/fields.ts";

/** A snapshot chunk is this head in JSON and the values, as fields. The first chunk is only the store's revision. */
export type ChunkHead = [
  namespace: string,
  isCache: boolean,
  [key: string, revision: number, expiry: number | null][],
];

/** Returns the head and the values of a snapshot's chunk, other than the first. */
export function readChunk(chunk: Buffer): [ChunkHead, Buffer[]] {
  const [head, ...values] = splitFields(chunk)!;
  return [JSON.parse(`${head}`), values];
}
