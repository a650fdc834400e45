/**
 * Hashes a state by its values, in short steps between which commands may change the state.
 *
 * The problem: hashing the serialized state would report false differences, because the serialized form shows which
 * references point to the same object. That can differ between healthy nodes.
 *
 * Example: a command stores a module's constant `DEFAULTS` in the state. Node 3 then joins, and receives a clone of
 * that object. The command runs again, and stores `DEFAULTS` in a second place. Node 1 now has two references to one
 * object, and node 3 has two equal objects. Both nodes must compute the same digests.
 *
 * The approach: the hash of an object is computed from the hashes of its contents, as in a Merkle tree. All nodes must
 * also end their steps at the same values. So a step never ends inside a small object, and a small object advances the
 * walk by its full length each time it is referenced. A large object advances the walk only once, because the walk
 * might otherwise never end.
 */
import type { DigestStep } from "../protocol/tasks.ts";
import { VALUES } from "../values/serializer.ts";
import {
  assertOnlyValue,
  containerKindOf,
  contentsOf,
  integrityOf,
  isJsonPrimitive,
} from "../values/value-kinds.ts";

/**
 * The amount of state that one step hashes, in serialized characters. Calls are blocked during a step, which takes
 * about 5 ms.
 */
const STEP_CHARACTERS = 128 * 1024;
const SMALL_CHARACTERS = 16 * 1024;
/**
 * At a nesting depth greater than this, a step may end even inside a small object. Otherwise a long linked list would
 * be hashed in one step, because its nodes all look small until its end is reached.
 */
const SMALL_DEPTH = 32;
/**
 * The approximate number of characters that the serializer writes for an object in addition to its kind and contents,
 * or for a repeated reference to the object.
 */
const REFERENCE_CHARACTERS = 10;
const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

/**
 * What the walk remembers about each object that it has visited. A cyclic reference reaches an unfinished object, and
 * uses that object's hash so far.
 */
interface Summary {
  hash: number;
  /**
   * The number of characters by which a repeated reference to this object advances the walk. It is 0 for a large
   * object.
   */
  length: number;
}

/**
 * Walks over a state, and yields a digest after each step.
 *
 * @throws TypeError for a value that cannot be serialized
 */
export function* digestSteps(state: object): Generator<DigestStep, undefined, undefined> {
  const summaries = new Map<object, Summary>();
  const root: Summary = { hash: FNV_OFFSET, length: 0 };
  const path = [{ summary: root, contents: [state] as unknown[], next: 0, start: 0 }];
  let position = 0;
  let stepEnd = STEP_CHARACTERS;
  const addText = (summary: Summary, text: string) => {
    let hash = mix(summary.hash, text.length);
    for (let i = 0; i < text.length; i++) hash = mix(hash, text.charCodeAt(i));
    summary.hash = hash;
    position += text.length + 1;
  };
  const step = ({ hash }: Summary, isLast: boolean): DigestStep => {
    stepEnd = position + STEP_CHARACTERS;
    // Include `isLast` in the digest, so that members with equal digests agree on whether the walk is over.
    return { digest: mix(hash, Number(isLast)) >>> 0, isLast };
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

/**
 * Returns the digest of a whole state, computed without pauses.
 *
 * @throws TypeError for a value that cannot be serialized
 */
export function digestOf(state: object): number {
  return Array.from(digestSteps(state)).at(-1)!.digest;
}

/**
 * Mixes a value into a hash, using FNV-1a with a rotation. Without the rotation, a child's hash would cancel out an
 * equal hash of its parent.
 */
function mix(hash: number, value: number): number {
  return Math.imul(((hash << 5) | (hash >>> 27)) ^ value, FNV_PRIME);
}
