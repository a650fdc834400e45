/** The distance assigned to an abbreviation: more than one edit, but less than two. */
const ABBREVIATION_DISTANCE = 1.4;
/** The distance assigned to any difference in letter case. */
const CASE_DISTANCE = 0.25;
/** Added to the limit on edits. It admits a difference in case or an abbreviation, but not another edit. */
const LIMIT_MARGIN = 0.5;
/** The minimum length of an abbreviation. Shorter words would match too many candidates. */
const ABBREVIATION_CHARACTERS = 4;

type Candidates = readonly string[] | ReadonlySet<string>;

/**
 * Returns the candidate with the smallest edit distance from a word. An edit removes, adds or changes a letter, or
 * swaps two neighbours; a difference in case counts for less. The word may also abbreviate a candidate.
 * @returns null when no candidate is close
 */
export function nearest(word: string, candidates: Candidates): string | null {
  const limit = Math.max(1, Math.floor(word.length / 3));
  let best: string | null = null;
  let least = limit + LIMIT_MARGIN;
  for (const candidate of candidates) {
    if (abbreviates(word, candidate) && ABBREVIATION_DISTANCE < least) {
      least = ABBREVIATION_DISTANCE;
      best = candidate;
    }
    if (Math.abs(candidate.length - word.length) > limit) continue;
    const sameCase = editDistance(word, candidate);
    const otherCase = editDistance(word.toLowerCase(), candidate.toLowerCase()) + CASE_DISTANCE;
    const value = Math.min(sameCase, otherCase);
    if (value < least && candidate !== word) {
      least = value;
      best = candidate;
    }
  }
  return best ?? onlyEnding(word, candidates);
}

/** The one candidate that ends with a word: `id` for `nodeid`. */
function onlyEnding(word: string, candidates: Candidates): string | null {
  const found = [...candidates].filter((candidate) => candidate !== word && candidate.endsWith(word));
  return word.length > 1 && found.length === 1 ? found[0]! : null;
}

/** Whether a word abbreviates another, with at most one typo. */
function abbreviates(word: string, whole: string): boolean {
  if (word.length < ABBREVIATION_CHARACTERS || whole.length <= word.length) return false;
  return editDistance(word.toLowerCase(), whole.slice(0, word.length).toLowerCase()) <= 1;
}

/** Whether the first `i` letters of `a` and the first `j` of `b` end in the same two, in opposite order. */
function endInSwappedPair(a: string, i: number, b: string, j: number): boolean {
  if (i < 2 || j < 2) return false;
  return a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
}

/** Returns the number of edits between two words (optimal string alignment). */
function editDistance(a: string, b: string): number {
  let before: number[] = [];
  let row = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSameLetter = a[i - 1] === b[j - 1];
      const changed = row[j - 1]! + (isSameLetter ? 0 : 1);
      const removed = row[j]! + 1;
      const added = next[j - 1]! + 1;
      let value = Math.min(removed, added, changed);
      const isSwap = endInSwappedPair(a, i, b, j);
      if (isSwap) value = Math.min(value, before[j - 2]! + 1);
      next.push(value);
    }
    before = row;
    row = next;
  }
  return row[b.length]!;
}
