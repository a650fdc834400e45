/**
 * Guards the *leaves* of a state: regular expressions, URLs and binary data.
 *
 * A proxy cannot stand in for such an object, because Node's functions accept only the real one. So the containers
 * report each leaf that a function reads, and the log keeps the leaf's original contents. Reading a `Buffer` therefore
 * costs one copy of its bytes in each command or query.
 */
import { markAsUntransferable } from "node:worker_threads";
import { Mark } from "./marks.ts";
import { WriteLog } from "./write-log.ts";

/** `exist` is false until any state has a leaf, so that other states do not pay for watching their reads. */
export const leaves = { exist: false };

export function guardLeaf(leaf: object): object {
  leaves.exist = true;
  // Nothing could undo `transfer()`, which detaches the memory.
  const memory = ArrayBuffer.isView(leaf) ? leaf.buffer : leaf;
  if (memory instanceof ArrayBuffer) markAsUntransferable(memory);
  return new Mark(leaf, null);
}

/** Called with each value that a function reads from the state. Returns the same value. */
export function watch<T>(value: T): T {
  if (!leaves.exist || typeof value !== "object" || value === null) return value;
  const log = WriteLog.current;
  if (log === null || !Mark.isOnLeaf(value) || log.leaves.has(value)) return value;
  const contents = contentsOf(value);
  log.leaves.set(value, typeof contents === "object" ? Buffer.from(contents) : contents);
  return value;
}

/** Gives each leaf that the function has read its original contents again. Returns true if any leaf had changed. */
export function restoreLeaves(log: WriteLog): boolean {
  let hasChanged = false;
  for (const [leaf, original] of log.leaves) {
    const contents = contentsOf(leaf);
    if (typeof contents === "object" ? contents.equals(original as Buffer) : Object.is(contents, original))
      continue;
    hasChanged = true;
    if (typeof contents === "object") (original as Buffer).copy(contents);
    else if (leaf instanceof URL) leaf.href = original as string;
    else (leaf as RegExp).lastIndex = original as number;
  }
  return hasChanged;
}

/** Returns the part of a leaf that can change. The bytes of binary data are not copied. */
function contentsOf(leaf: object): Buffer | number | string {
  if (ArrayBuffer.isView(leaf)) return Buffer.from(leaf.buffer, leaf.byteOffset, leaf.byteLength);
  if (leaf instanceof ArrayBuffer) return Buffer.from(leaf);
  return leaf instanceof URL ? leaf.href : Number((leaf as RegExp).lastIndex);
}

/** The base class of the guards' iterators, which gives them the methods of the built-in iterators. */
export class GuardedIterator {}
Object.setPrototypeOf(GuardedIterator.prototype, Object.getPrototypeOf(Object.getPrototypeOf([].values())));
