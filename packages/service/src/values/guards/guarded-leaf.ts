/**
 * Guards the *leaves* of a state: regular expressions, URLs and binary data.
 *
 * A proxy cannot stand in for such an object, because Node's functions accept only the real one. So the containers
 * report each leaf that a function reads, and the log keeps the leaf's original contents. Reading a `Buffer` therefore
 * costs one copy of its bytes in each command or query.
 */
import { markAsUntransferable } from "node:worker_threads";
import { Identity, type Stamp } from "./identity.ts";
import { Mark } from "./marks.ts";
import { type ChangeSink, type PendingChange, WriteLog } from "./write-log.ts";

/** The changed parts of binary data are recorded in blocks of at most this size. */
const BLOCK_BYTES = 64;

/** `exist` is false until any state has a leaf, so that other states do not pay for watching their reads. */
export const leaves = { exist: false };

/** Returns the leaf, or a copy of it. */
export function guardLeaf(original: object, stamp: Stamp): object {
  leaves.exist = true;
  let leaf = original;
  // Node takes small buffers from a shared pool. A write through `leaf.buffer` would then miss the leaf's bytes.
  if (original instanceof Buffer && original.buffer.byteLength !== original.length)
    leaf = Buffer.from(new Uint8Array(original).buffer);
  // Nothing could undo `transfer()`, which detaches the memory.
  const memory = ArrayBuffer.isView(leaf) ? leaf.buffer : leaf;
  if (memory instanceof ArrayBuffer) markAsUntransferable(memory);
  return new Mark(leaf, stamp, null);
}

/** Called with each value that a function reads from the state. Returns the same value. */
export function watch<T>(value: T): T {
  if (!leaves.exist || typeof value !== "object" || value === null) return value;
  const log = WriteLog.current;
  if (log === null || !Mark.isOnLeaf(value) || log.leaves.has(value)) return value;
  log.leaves.set(value, copyOfContents(value));
  return value;
}

/** Runs a function of the library that reads the state, but changes no leaf. */
export function withoutWatching<T>(read: () => T): T {
  const { exist } = leaves;
  leaves.exist = false;
  try {
    return read();
  } finally {
    leaves.exist = exist;
  }
}

/** Gives each leaf that the function has read its original contents again. Returns true if any leaf had changed. */
export function restoreLeaves(log: WriteLog): boolean {
  let hasChanged = false;
  for (const [leaf, original] of log.leaves) {
    if (isUnchanged(leaf, original)) continue;
    hasChanged = true;
    setContents(leaf, original);
  }
  return hasChanged;
}

/** Adds a pending change for each leaf that the function has changed. */
export function noteChangedLeaves(log: WriteLog): void {
  for (const [leaf, original] of log.leaves) {
    if (isUnchanged(leaf, original)) continue;
    const { numbering } = Identity.stampOf(leaf)!;
    if (numbering === log.numbering) log.pending.set(leaf, new LeafChange(leaf, original));
    if (numbering.observers.length === 0) continue;
    // No guard could announce the write, so the observers get the original contents for a moment.
    const changed = copyOfContents(leaf);
    setContents(leaf, original);
    numbering.beforeWrite(leaf);
    setContents(leaf, changed);
  }
}

function copyOfContents(leaf: object): Uint8Array | string {
  const contents = contentsOf(leaf);
  return typeof contents === "string" ? contents : Buffer.from(contents);
}

function setContents(leaf: object, contents: Uint8Array | string): void {
  if (typeof contents === "string") setLeafText(leaf, contents);
  else bytesOf(leaf).set(contents);
}

/** Sets the contents of a URL or a regular expression, as a step with the verb `text` has them. */
export function setLeafText(leaf: object, text: string): void {
  if (leaf instanceof URL) {
    leaf.href = text;
    return;
  }
  const pattern = leaf as RegExp;
  const [source, flags, lastIndex] = JSON.parse(text) as [string, string, number];
  if (source !== pattern.source || flags !== pattern.flags) pattern.compile(source, flags);
  Reflect.set(pattern, "lastIndex", lastIndex);
}

/** Writes to binary data, as a step with the verb `bytes` says. */
export function setLeafBytes(leaf: object, offset: number, base64: string): void {
  bytesOf(leaf).write(base64, offset, "base64");
}

class LeafChange implements PendingChange {
  constructor(
    readonly leaf: object,
    readonly original: Uint8Array | string,
  ) {}

  adopt(): void {
    // A leaf holds no other values.
  }

  end(): void {
    // `restoreLeaves` undoes the change.
  }

  write(sink: ChangeSink): void {
    const { leaf, original } = this;
    if (typeof original === "string") {
      sink.inOrder(leaf, "text", [contentsOf(leaf)]);
      return;
    }
    const bytes = bytesOf(leaf);
    const ranges: [start: number, end: number][] = [];
    const search = (start: number, end: number): void => {
      if (bytes.compare(original, start, end, start, end) === 0) return;
      const last = ranges.at(-1);
      if (end - start > BLOCK_BYTES) {
        const middle = Math.floor((start + end) / 2);
        search(start, middle);
        search(middle, end);
      } else if (last?.[1] === start) last[1] = end;
      else ranges.push([start, end]);
    };
    search(0, bytes.length);
    sink.inOrder(
      leaf,
      "bytes",
      ranges.flatMap(([start, end]) => [start, bytes.toString("base64", start, end)]),
    );
  }
}

function isUnchanged(leaf: object, original: Uint8Array | string): boolean {
  return typeof original === "string" ? contentsOf(leaf) === original : bytesOf(leaf).equals(original);
}

/** Returns the part of a leaf that can change. The bytes of binary data are not copied. */
function contentsOf(leaf: object): Buffer | string {
  if (leaf instanceof URL) return leaf.href;
  if (!(leaf instanceof RegExp)) return bytesOf(leaf);
  // `lastIndex` can be given any value, but a regular expression reads it as a length.
  const lastIndex = Math.min(Math.max(0, Math.trunc(Number(leaf.lastIndex)) || 0), Number.MAX_SAFE_INTEGER);
  Reflect.set(leaf, "lastIndex", lastIndex);
  return JSON.stringify([leaf.source, leaf.flags, lastIndex]);
}

function bytesOf(leaf: object): Buffer {
  return ArrayBuffer.isView(leaf)
    ? Buffer.from(leaf.buffer, leaf.byteOffset, leaf.byteLength)
    : Buffer.from(leaf as ArrayBuffer);
}

/** The base class of the guards' iterators, which gives them the methods of the built-in iterators. */
export class GuardedIterator {}
Object.setPrototypeOf(GuardedIterator.prototype, Object.getPrototypeOf(Object.getPrototypeOf([].values())));
