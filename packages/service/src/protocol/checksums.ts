/**
 * The running checksum of a round. Each entry adds the hash of its changes, its events and its result, so two members
 * with the same checksum at a position have done the same up to that position.
 */
import { decodeBase64, encodeBase64 } from "../node-library.ts";
import { mix } from "../values/hash.ts";

/** The checksum at position 0 of a round that continues from a copy. All members have the same state then. */
export const FIRST_CHECKSUM = 0;
const CHECKSUM_BYTES = 4;

export function nextChecksum(previous: number, entryHash: number): number {
  return mix(previous, entryHash) >>> 0;
}

/** Returns base64, because an announcement may list many checksums. */
export function encodeChecksums(checksums: readonly number[]): string {
  const view = new DataView(new ArrayBuffer(CHECKSUM_BYTES * checksums.length));
  for (const [at, checksum] of checksums.entries()) view.setUint32(CHECKSUM_BYTES * at, checksum, true);
  return encodeBase64(new Uint8Array(view.buffer));
}

export function decodeChecksums(base64: string): number[] {
  const { buffer, byteOffset, length } = decodeBase64(base64);
  const view = new DataView(buffer, byteOffset, length);
  return Array.from({ length: Math.floor(length / CHECKSUM_BYTES) }, (_, at) =>
    view.getUint32(CHECKSUM_BYTES * at, true),
  );
}
