/**
 * Tracks the net change of an array within a transaction.
 *
 * The array's original elements that are still there form *runs*. Everything between the runs has been inserted, and is
 * read from the array when the transaction commits. So the record of a queue's `push` and `shift` has two short steps,
 * however long the queue is.
 *
 * Example: `[a, b, c]` becomes `[b, c, d]`. One run has the elements from the index 1 on, and now begins at the index 0.
 * The steps remove one element before that run, and insert `d` behind it.
 */
import { ABSENT, adoptProperty, type Target } from "./guarded-object.ts";
import type { ChangeSink, PendingChange, WriteLog } from "./write-log.ts";

/** With more runs than this, the whole array counts as inserted. That bounds the cost of each further change. */
const RUNS_MAX = 256;
/** In a longer range with holes, the elements are found among the array's keys. */
const SCANNED_INDEXES_MAX = 65_536;
/** After a sort, at most this many neighbours are recognized as having moved away together. */
const MOVED_MAX = 32;

interface Run {
  /** The index at which the run began before the transaction, and the index at which it begins now. */
  readonly from: number;
  readonly at: number;
  readonly count: number;
}

export class ArrayChange implements PendingChange {
  /** True if a property that is no element has been assigned. */
  hasNamedProperty = false;
  readonly #length: number;
  #runs: Run[];
  /** The original value of each element that has been assigned or deleted, by its original index. */
  #originals: Map<number, unknown> | null = null;

  /** Call it before the array changes. */
  constructor(
    readonly log: WriteLog,
    readonly target: unknown[],
  ) {
    this.#length = target.length;
    this.#runs = target.length === 0 ? [] : [{ from: 0, at: 0, count: target.length }];
  }

  get isWhole(): boolean {
    return this.hasNamedProperty || this.log.preserved.has(this.target);
  }

  /** Called before the element at `index` is assigned or deleted. */
  assigning(index: number): void {
    const run = this.#runs.findLast(({ at }) => at <= index);
    if (run === undefined || index >= run.at + run.count) return;
    this.#originals ??= new Map();
    this.#originals.getOrInsert(run.from + index - run.at, this.#elementAt(index));
  }

  /** Called when `removed` elements at the index `start` have been replaced with `inserted` others. */
  spliced(start: number, removed: number, inserted: number): void {
    const last = this.#runs.at(-1);
    if (last === undefined || last.at + last.count <= start) return;
    const runs: Run[] = [];
    for (const { from, at, count } of this.#runs) {
      const skipped = Math.max(0, start + removed - at);
      if (at < start) runs.push({ from, at, count: Math.min(count, start - at) });
      if (skipped < count)
        runs.push({ from: from + skipped, at: at + skipped + inserted - removed, count: count - skipped });
    }
    this.#runs = runs.length > RUNS_MAX ? [] : runs;
  }

  /** Called after `sort` or `reverse`. Sorting usually moves only a few elements, and the others stay in their runs. */
  reordered(before: readonly unknown[]): void {
    const { target } = this;
    let from = 0;
    let at = 0;
    // A hole cannot be told from undefined here.
    const length = before.includes(undefined) ? 0 : before.length;
    while (from < length && at < length) {
      let moved = 0;
      while (moved <= MOVED_MAX && !Object.is(before[from + moved], target[at])) moved++;
      if (moved > MOVED_MAX) this.spliced(at, 0, 1);
      else {
        if (moved > 0) this.spliced(at, moved, 0);
        from += moved + 1;
      }
      at++;
    }
    this.spliced(at, before.length - from, target.length - at);
  }

  adopt(copyOf: (value: unknown) => unknown): void {
    const adopt = (key: PropertyKey) =>
      adoptProperty(this.log, this.target as unknown as Target, key, copyOf);
    if (this.isWhole) Object.keys(this.target).forEach(adopt);
    else {
      this.#forEachGap((start, _, count) => this.#indexesIn(start, count).forEach(adopt));
      this.#forEachAssigned(adopt);
    }
  }

  end(): void {
    // An array defers nothing.
  }

  write(sink: ChangeSink): void {
    const { target } = this;
    if (this.isWhole) {
      sink.whole(target);
      return;
    }
    this.#forEachGap((start, removed, count) => {
      const indexes = this.#indexesIn(start, count);
      const values = indexes.map((index) => target[index]);
      if (indexes.length === count) sink.inOrder(target, "splice", [start, removed, ...values]);
      else {
        sink.inOrder(target, "holes", [start, removed, count]);
        sink.inOrder(
          target,
          "put",
          indexes.flatMap((index) => [index, target[index]]),
        );
      }
    });
    const [assigned, deleted]: [unknown[], number[]] = [[], []];
    this.#forEachAssigned((index) =>
      index in target ? assigned.push(index, target[index]) : deleted.push(index),
    );
    if (assigned.length > 0) sink.inOrder(target, "put", assigned);
    if (deleted.length > 0) sink.inOrder(target, "unset", deleted);
  }

  #elementAt(index: number): unknown {
    return index in this.target ? this.target[index] : ABSENT;
  }

  /** Visits the places between the runs from left to right. `start` is the current index of such a place. */
  #forEachGap(visit: (start: number, removed: number, inserted: number) => void): void {
    let from = 0;
    let at = 0;
    for (const run of [...this.#runs, { from: this.#length, at: this.target.length, count: 0 }]) {
      if (run.from > from || run.at > at) visit(at, run.from - from, run.at - at);
      from = run.from + run.count;
      at = run.at + run.count;
    }
  }

  /** Visits the current index of each element in a run that has another value now, in ascending order. */
  #forEachAssigned(visit: (index: number) => void): void {
    const originals = this.#originals;
    if (originals === null) return;
    let next = 0;
    for (const from of Uint32Array.from(originals.keys()).sort()) {
      let run = this.#runs[next];
      while (run !== undefined && run.from + run.count <= from) run = this.#runs[++next];
      if (run === undefined || from < run.from) continue;
      const index = run.at + from - run.from;
      if (!Object.is(originals.get(from), this.#elementAt(index))) visit(index);
    }
  }

  /** Returns the indexes in a range that are no holes. */
  #indexesIn(start: number, count: number): number[] {
    const { target } = this;
    const indexes: number[] = [];
    for (let index = start; index < start + count; index++) {
      if (index in target) indexes.push(index);
      else if (count > SCANNED_INDEXES_MAX)
        return Object.keys(target).flatMap((key) => {
          const found = indexOf(key);
          return found !== null && found >= start && found < start + count ? found : [];
        });
    }
    return indexes;
  }
}

const LAST_INDEX = 2 ** 32 - 2;

/** Returns null if the key names no element. */
export function indexOf(key: PropertyKey): number | null {
  if (typeof key === "symbol") return null;
  const index = Number(key) >>> 0;
  return `${index}` === `${key}` && index <= LAST_INDEX ? index : null;
}
