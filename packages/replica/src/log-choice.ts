/**
 * The rules by which a round chooses the log to go on with.
 *
 * Logs of one term are normally prefixes of each other, so the longest has everything. There is one exception. When a
 * ring splits, an engine may skip some of its last messages, and it reports the split only afterwards. If the engine
 * dies in between, its member is left with a *doubtful* end of the log: it may have a hole, but it may also hold
 * acknowledged commands. Greetings therefore carry a digest for each doubtful place.
 */
import type { Greeting } from "./messages.ts";

export function isMajority(voters: readonly string[], has: (id: string) => boolean): boolean {
  let count = 0;
  for (const id of voters) if (has(id)) count++;
  return count * 2 > voters.length;
}

export function isSameLog(one: Greeting, other: Greeting): boolean {
  return isSameTerm(one, other) && one.last === other.last && one.digests.at(-1) === other.digests.at(-1);
}

/** Finds a log that covers those of a majority, and so has every acknowledged command. Null if there is none yet. */
export function logOfMajority(greetings: readonly Greeting[]): Greeting | null {
  // A longer log may have a list of voters that never took effect, so each log is judged by its own list.
  const able = greetings.filter((one) =>
    isMajority(one.voters, (id) => greetings.some((other) => other.id === id && covers(one, other))),
  );
  return able.length === 0 ? null : longestLog(able);
}

/** Returns the first of the longest logs, leaving out those that are known to have a hole. */
export function longestLog(greetings: readonly Greeting[]): Greeting {
  return greetings
    .filter((one) => !greetings.some((other) => showsHole(other, one)))
    .reduce((one, other) => (isLonger(other, one) ? other : one));
}

/** Whether one log has every command of the other that may have been acknowledged. */
function covers(one: Greeting, other: Greeting): boolean {
  if (one.history !== other.history) return false;
  if (isLonger(other, one)) return showsHole(one, other);
  if (other.term < one.term || other.last <= lastSure(one)) return true;
  return digestAt(one, other.last) === other.digests.at(-1) || showsHole(one, other);
}

/** Whether the doubtful end of the other log contradicts what one log is sure of. */
function showsHole(one: Greeting, other: Greeting): boolean {
  const place = lastSure(one);
  const isDoubted = isSameTerm(one, other) && place > lastSure(other) && place <= other.last;
  return isDoubted && digestAt(other, place) !== one.digests[0];
}

/** A later term counts as longer, because it began with all that a majority had before it. */
function isLonger(one: Greeting, other: Greeting): boolean {
  return one.term > other.term || (one.term === other.term && one.last > other.last);
}

function isSameTerm(one: Greeting, other: Greeting): boolean {
  return one.history === other.history && one.term === other.term;
}

function lastSure({ last, digests }: Greeting): number {
  return last - digests.length + 1;
}

function digestAt(greeting: Greeting, place: number): number | undefined {
  return greeting.digests[place - lastSure(greeting)];
}
