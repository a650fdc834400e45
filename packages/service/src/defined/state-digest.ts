/**
 * Hashes a state by its values, in short steps between which commands may change it.
 *
 * The serialized form would not do, because it shows which objects are identical. That differs between healthy nodes: one
 * that has received the state holds a clone of a module's constant, while later commands store the original. So the hash
 * of an object is made from those of its contents, as in a Merkle tree.
 *
 * All nodes must also end their steps at the same values. So no step ends within a small object, and a small object
 * advances the walk by its length each time it is met. A large one does so only once, or a walk might never end.
 */
import { VALUES } from "../serializer.ts";
import { checkLength } from "./snapshot.ts";
import { assertOnlyValue, containerKindOf, contentsOf, integrityOf, isJsonPrimitive } from "./value-kinds.ts";

/** Calls wait for a step, which takes about 5 ms. */
const STEP_CHARACTERS = 128 * 1024;
const SMALL_CHARACTERS = 16 * 1024;
/** Below this depth a step may end anywhere. The nodes of a linked list all look small until its end is reached. */
const SMALL_DEPTH = 32;
/** About what the serializer writes for an object besides its kind and contents, or for a further reference to it. */
const REFERENCE_CHARACTERS = 10;
const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

export interface DigestStep {
  /** The hash of the object in which the step has ended. That of the last step covers the whole state. */
  readonly digest: number;
  /** The estimated serialized size of what has been walked. */
  readonly bytes: number;
  readonly isLast: boolean;
}

/** What is kept of each object. A cycle meets one that is not finished, and takes its hash so far. */
interface Summary {
  hash: number;
  /** By how much a further reference advances the walk. */
  length: number;
}

/** @throws TypeError for a value that cannot be serialized; RangeError for a state that is too large */
export function* digestSteps(state: object): Generator<DigestStep, undefined, undefined> {
  const summaries = new Map<object, Summary>();
  const root: Summary = { hash: FNV_OFFSET, length: 0 };
  const path = [{ summary: root, contents: [state] as unknown[], next: 0, start: 0 }];
  let position = 0;
  let repeated = 0;
  let stepEnd = STEP_CHARACTERS;
  const addText = (summary: Summary, text: string) => {
    let hash = mix(summary.hash, text.length);
    for (let i = 0; i < text.length; i++) hash = mix(hash, text.charCodeAt(i));
    summary.hash = hash;
    position += text.length + 1;
  };
  const step = ({ hash }: Summary, isLast: boolean): DigestStep => {
    checkLength(position - repeated);
    stepEnd = position + STEP_CHARACTERS;
    // The end is hashed too, so that members with equal digests agree on whether the walk is over.
    return { digest: mix(hash, Number(isLast)) >>> 0, bytes: position - repeated, isLast };
  };

  for (let open = path.at(-1); open !== undefined; open = path.at(-1)) {
    const { summary, contents, start } = open;
    const isSmall = position - start < SMALL_CHARACTERS;
    if (open.next === contents.length) {
      if (isSmall) summary.length = position - start;
      path.pop();
      const parent = path.at(-1)?.summary;
      if (parent !== undefined) parent.hash = mix(parent.hash, summary.hash);
      continue;
    }
    if (position >= stepEnd && (!isSmall || path.length > SMALL_DEPTH)) yield step(summary, false);
    const value = contents[open.next++];
    if (typeof value !== "object" || value === null) {
      addText(summary, isJsonPrimitive(value) ? JSON.stringify(value) : `:${VALUES.stringify(value)}`);
      continue;
    }
    position += REFERENCE_CHARACTERS;
    const known = summaries.get(value);
    if (known !== undefined) {
      summary.hash = mix(summary.hash, known.hash);
      position += known.length;
      repeated += known.length;
      continue;
    }
    const found: Summary = { hash: FNV_OFFSET, length: 0 };
    const kind = containerKindOf(value);
    summaries.set(value, found);
    path.push({ summary: found, contents: kind ? contentsOf(value, kind) : [], next: 0, start: position });
    addText(found, `${kind ?? VALUES.stringify(value)}${integrityOf(value) ?? ""}`);
    if (kind === undefined) assertOnlyValue(value);
  }
  yield step(root, true);
}

/** Takes all steps at once. @throws as `digestSteps` does */
export function digestOf(state: object): number {
  return Array.from(digestSteps(state)).at(-1)!.digest;
}

/** FNV-1a with a rotation, without which an object and an equal parent would cancel each other. */
function mix(hash: number, value: number): number {
  return Math.imul(((hash << 5) | (hash >>> 27)) ^ value, FNV_PRIME);
}
