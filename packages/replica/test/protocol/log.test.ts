import { describe, expect, it } from "vitest";
import { type Entry, isWrite, Log, sizeOf } from "../../src/protocol/log.ts";
import { term, VIOLATION, write } from "./samples.ts";

function logOf(entries: readonly Entry[], committed = 0, keptBytes = 0): Log {
  const log = new Log(keptBytes);
  for (const entry of entries) log.append(entry);
  log.commitTo(committed);
  return log;
}

const FIVE = [term(1), write(1), write(2), term(2), write(3)];
const terms = (count: number) => Array.from({ length: count }, (_, i) => term(i + 1));

it("finds entries, digests and terms by their indexes, also after a compaction", () => {
  const log = logOf(FIVE, 3);
  const digests = [3, 4, 5].map((index) => log.digestAt(index));
  log.compact(2);
  expect(log).toMatchObject({ startIndex: 2, commitIndex: 3, certainIndex: 3, lastIndex: 5 });
  expect(log.at(3)).toEqual(FIVE[2]);
  expect(log.entriesAfter(3)).toEqual(FIVE.slice(3));
  expect(log.lastDigests).toEqual(digests);
  expect(log.digestAt(1)).toBeUndefined();
  expect(log.termAt(3).index).toBe(1);
  expect(log.termAt(4).index).toBe(4);
  expect(log.lastTerm!.index).toBe(4);
  expect(log.positionOf(5)).toEqual({ index: 5, digest: digests[2], term: 2, termId: 102, epoch: 7 });
  expect(log.prefix(3)).toEqual({ index: 3, digest: digests[0], terms: [{ ...term(1), index: 1 }] });
  expect(log.prefix(4).terms).toHaveLength(2);
});

it("computes the digests that other members and existing directories have", () => {
  const log = logOf([term(1, { id: 2 ** 47 + 5 }), write(9, { session: 2 ** 46 + 3 })]);
  expect(log.lastDigests).toEqual([0, 1787460249274798, 559741358721635]);
});

it("begins with a term, and takes only rising terms", () => {
  expect(() => logOf([write(1)])).toThrow(VIOLATION);
  expect(() => logOf([term(2), term(2)])).toThrow(VIOLATION);
});

it("never lowers the commit index or the certain index, and keeps them within the log", () => {
  const log = logOf(FIVE, 3);
  log.certainTo(5);
  log.commitTo(2);
  expect(log).toMatchObject({ startIndex: 0, commitIndex: 3, certainIndex: 5, lastIndex: 5 });
  expect(() => log.commitTo(6)).toThrow(VIOLATION);
});

it("counts commands as writes only if they say so, and their bytes", () => {
  expect([term(1), write(1, { writes: 0 }), write(1)].map(isWrite)).toEqual([false, false, true]);
  expect([term(1), write(1)].map(sizeOf)).toEqual([256, 261]);
});

describe("a truncation", () => {
  it("takes back all that is known of the entries, but never a committed one", () => {
    const log = logOf(FIVE, 2);
    log.compact(1);
    log.certainTo(5);
    log.writtenIndex = log.durableIndex = 5;
    log.truncate(4);
    expect(log.lastTerm!.term).toBe(2);
    log.truncate(2);
    expect(log).toMatchObject({ startIndex: 1, commitIndex: 2, certainIndex: 2, lastIndex: 2 });
    expect(log).toMatchObject({ writtenIndex: 2, durableIndex: 2 });
    expect(log.lastTerm!.term).toBe(1);
    expect(log.lastDigests).toEqual([logOf(FIVE).digestAt(2)]);
    expect(() => log.truncate(1)).toThrow(VIOLATION);
  });

  it("at a new ring keeps the entries that are certain or pinned", () => {
    const log = logOf(FIVE, 1);
    log.certainTo(2);
    log.truncateUncertain();
    expect(log.lastIndex).toBe(2);
    log.append(write(4));
    log.pin();
    log.append(write(5));
    log.truncateUncertain();
    expect(log.lastIndex).toBe(3);
    log.truncate(2);
    log.append(write(6));
    log.truncateUncertain();
    expect(log.lastIndex).toBe(2);
  });
});

describe("a compaction", () => {
  it.each([
    [4, false, 0],
    [5, false, 3],
    [24, true, 0],
    [25, true, 23],
  ])("of %i entries with room for 4, awaited: %s, drops %i", (count, isAwaited, dropped) => {
    const log = logOf(terms(count + 2), count, 4 * 256);
    log.truncate(count);
    log.compact(count, isAwaited ? 0 : count);
    expect(log.startIndex).toBe(dropped);
  });

  it("drops only committed entries, up to the index", () => {
    const log = logOf(FIVE, 3);
    log.compact(1);
    log.compact(2);
    expect(log.startIndex).toBe(2);
    expect(() => log.compact(4)).toThrow(VIOLATION);
  });

  it("remembers 256 terms, and those of all entries that it keeps", () => {
    const log = logOf(terms(260), 260);
    const oldest = () => log.prefix(100).terms[0]!.term;
    expect(log.prefix(260).terms.map(({ term }) => term)).toEqual(
      terms(260)
        .slice(4)
        .map(({ term }) => term),
    );
    log.compact(2);
    expect(oldest()).toBe(2);
    log.compact(260);
    expect(oldest()).toBe(5);
  });
});

describe("an entry of another log", () => {
  const whole = () => logOf([term(3), write(1), term(5), write(2), term(6), write(3), write(4)]);
  const restored = () => {
    const log = new Log(0);
    log.restore({ ...whole().prefix(7), terms: whole().prefix(7).terms.slice(1) });
    return log;
  };

  it("is found by its digest if the index is kept", () => {
    const last = whole().positionOf(7);
    const found = [last, { ...last, digest: 1 }, { ...last, index: 8 }].map((each) =>
      restored().contains(each),
    );
    expect(found).toEqual([true, false, false]);
  });

  it("is found by its term otherwise, if that lasted long enough", () => {
    const found = [whole().positionOf(4), { ...whole().positionOf(4), index: 5 }, whole().positionOf(6)];
    expect(found.map((each) => restored().contains(each))).toEqual([true, false, true]);
  });

  it("is found by its epoch if it precedes all terms that are remembered", () => {
    const changes = [{}, { epoch: 8 }, { term: 5 }, { index: 3 }];
    const found = changes.map((change) => restored().contains({ ...whole().positionOf(2), ...change }));
    expect(found).toEqual([true, false, false, false]);
  });
});

describe("a snapshot", () => {
  it("keeps the later entries of a log that agrees with it, and what is known of them", () => {
    const log = logOf(FIVE, 3);
    log.pin();
    log.writtenIndex = log.durableIndex = 5;
    log.restore(log.prefix(2));
    log.truncateUncertain();
    expect(log).toMatchObject({ startIndex: 2, commitIndex: 3, certainIndex: 3, lastIndex: 5 });
    expect(log).toMatchObject({ writtenIndex: 0, durableIndex: 0 });
    expect(log.entriesAfter(2)).toEqual(FIVE.slice(2));
    expect(log.prefix(5)).toEqual(logOf(FIVE).prefix(5));
  });

  it.each([
    ["differs", write(9), false],
    ["belongs to another history", write(1), true],
  ])("replaces a log that %s", (_, second, isFork) => {
    const log = logOf(FIVE, 4);
    log.restore(logOf([term(1), second]).prefix(2), isFork);
    expect(log).toMatchObject({ startIndex: 2, commitIndex: 2, certainIndex: 2, lastIndex: 2 });
    expect(log.lastTerm!.term).toBe(1);
  });
});
