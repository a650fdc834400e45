/** Finds the trackers of a key without looking at the trackers of other keys. */
export class TrackerIndex<Tracker> {
  /** The trackers of each key and of each prefix, oldest first. */
  readonly #ofKeys = new Map<string, Set<Tracker>>();
  readonly #ofPrefixes = new Map<string, Set<Tracker>>();
  /** How many trackers of prefixes there are, by the length of the prefix. */
  readonly #prefixCounts = new Map<number, number>();
  /** Lengths of all tracked prefixes, longest first. */
  #prefixLengths: readonly number[] = [];
  /** Increases whenever a tracker is added or removed. */
  generation = 0;

  add(text: string, isPrefix: boolean, tracker: Tracker): void {
    const byText = isPrefix ? this.#ofPrefixes : this.#ofKeys;
    byText.set(text, (byText.get(text) ?? new Set<Tracker>()).add(tracker));
    this.generation++;
    if (isPrefix) this.#countPrefix(text.length, 1);
  }

  /** Removes a tracker, if it is in the index. */
  remove(text: string, isPrefix: boolean, tracker: Tracker): void {
    const byText = isPrefix ? this.#ofPrefixes : this.#ofKeys;
    const trackers = byText.get(text);
    if (!trackers?.delete(tracker)) return;
    if (trackers.size === 0) byText.delete(text);
    this.generation++;
    if (isPrefix) this.#countPrefix(text.length, -1);
  }

  /** Returns a new array of the trackers that match a key, in the order that `Trackers` describes. */
  matching(key: string): Tracker[] {
    const exact = key === "" ? undefined : this.#ofKeys.get(key);
    const matching = exact === undefined ? [] : [...exact].reverse();
    for (const length of this.#prefixLengths) {
      const trackers = length <= key.length ? this.#ofPrefixes.get(key.slice(0, length)) : undefined;
      if (trackers === undefined) continue;
      for (const tracker of length === 0 ? [...trackers].reverse() : trackers) matching.push(tracker);
    }
    return matching;
  }

  /** Prefixes are counted by length, because clients may track thousands of them but with few distinct lengths. */
  #countPrefix(length: number, step: 1 | -1): void {
    const before = this.#prefixCounts.get(length) ?? 0;
    const count = before + step;
    if (count === 0) this.#prefixCounts.delete(length);
    else this.#prefixCounts.set(length, count);
    if (count === 0 || before === 0)
      this.#prefixLengths = [...this.#prefixCounts.keys()].sort((a, b) => b - a);
  }
}
