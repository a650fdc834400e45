import type { ByteSpan } from "@corosync/codec";
import { CPG_NAME_DATA_AT, CPG_NAME_MAX_BYTES, cpgNameAt } from "../protocol/cpg-name.ts";
import { Group } from "./group.ts";

/**
 * The table of all groups. A lookup compares the name in place and allocates nothing. The most recently found group is
 * tried first, since messages come in runs.
 */
export class GroupTable {
  readonly #buckets = new Map<number, Group[]>();
  #last: Group | null = null;

  /** Finds the group whose `cpg_name` is at offset `at`. Returns null if it is unknown or the name is too long. */
  find(span: ByteSpan, at: number): Group | null {
    const length = span.u32(at);
    if (length > CPG_NAME_MAX_BYTES) return null;
    const start = span.offset + at + CPG_NAME_DATA_AT;
    const last = this.#last;
    if (last !== null && equals(last.name, span.bytes, start, length)) return last;
    const bucket = this.#buckets.get(hashOf(span.bytes, start, length));
    if (bucket === undefined) return null;
    for (const group of bucket) {
      if (equals(group.name, span.bytes, start, length)) {
        this.#last = group;
        return group;
      }
    }
    return null;
  }

  findName(name: Uint8Array): Group | null {
    const bucket = this.#buckets.get(hashOf(name, 0, name.length));
    return bucket?.find((group) => equals(group.name, name, 0, name.length)) ?? null;
  }

  /**
   * Returns the group of that name, and creates it if necessary. The caller must add a process to the group or `retain`
   * it, because a group is removed only when its last use ends.
   */
  obtain(name: Uint8Array): Group {
    const known = this.findName(name);
    if (known !== null) return known;
    const group = new Group(name, hashOf(name, 0, name.length));
    const bucket = this.#buckets.get(group.hash);
    if (bucket === undefined) this.#buckets.set(group.hash, [group]);
    else bucket.push(group);
    return group;
  }

  /** Like `obtain`, for the `cpg_name` at offset `at`, whose length must have been checked. */
  obtainAt(span: ByteSpan, at: number): Group {
    return this.find(span, at) ?? this.obtain(cpgNameAt(span, at));
  }

  /** Keeps a group in the table until `release`, even if no process is in it. */
  retain(group: Group): void {
    group.references++;
  }

  release(group: Group): void {
    group.references--;
    this.removeIfUnused(group);
  }

  removeIfUnused(group: Group): void {
    if (!group.unused) return;
    if (this.#last === group) this.#last = null;
    const bucket = this.#buckets.get(group.hash) ?? [];
    const index = bucket.indexOf(group);
    if (index < 0) return;
    bucket.splice(index, 1);
    if (bucket.length === 0) this.#buckets.delete(group.hash);
  }

  get size(): number {
    let groups = 0;
    for (const bucket of this.#buckets.values()) groups += bucket.length;
    return groups;
  }
}

function equals(name: Uint8Array, bytes: Uint8Array, start: number, length: number): boolean {
  if (name.length !== length) return false;
  for (let i = 0; i < length; i++) if (name[i] !== bytes[start + i]) return false;
  return true;
}

const FNV_OFFSET_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** FNV-1a. */
function hashOf(bytes: Uint8Array, start: number, length: number): number {
  let hash = FNV_OFFSET_BASIS;
  for (let i = start; i < start + length; i++) hash = Math.imul(hash ^ bytes[i]!, FNV_PRIME);
  return hash;
}
