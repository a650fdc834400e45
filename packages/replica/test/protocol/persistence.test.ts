import { describe, expect, it } from "vitest";
import { Persistence } from "../../src/protocol/persistence.ts";
import { copyOf, term, write } from "./samples.ts";

/** A member whose disk has a term and two writes, of which the first is applied. */
function begin() {
  const copy = copyOf([term(1), write(1), write(2, { timeMs: 9 })], 2, 0);
  const hardState = { id: "a", promised: 1, clockOffsetMs: -5 };
  const persistence = new Persistence(copy, hardState);
  const sync = () => {
    persistence.beginSync();
    persistence.synced();
  };
  persistence.takeRecord();
  sync();
  expect(persistence).toMatchObject({ hasChanges: false, needsSync: false });
  const restart = (isRolledBack = false) => {
    const next = new Persistence(copyOf(), { id: "new", promised: 0, clockOffsetMs: 0 });
    const { head } = persistence.takeRecord();
    next.load({ head, prefix: copy.log.prefix(0), entries: copy.log.entriesAfter(0) }, isRolledBack);
    return next;
  };
  return { copy, log: copy.log, hardState, persistence, sync, restart };
}

describe("a restart", () => {
  it("keeps the id, the promise and the clock", () => {
    expect(begin().restart().hardState).toEqual({ id: "a", promised: 1, clockOffsetMs: -5 });
  });

  it("keeps the log and what was applied of it, and pins the rest", () => {
    const { copy, log, restart } = begin();
    for (const sequence of [3, 4, 5]) log.append(write(sequence));
    log.commitTo(3);
    copy.applyCommitted(Number.POSITIVE_INFINITY);
    log.commitTo(4);
    log.certainTo(5);
    const next = restart().copy;
    next.log.truncateUncertain();
    expect(next).toMatchObject({ appliedIndex: 3, timeMs: 9, lastWrite: log.positionOf(3) });
    expect(next.log).toMatchObject({ commitIndex: 4, certainIndex: 5, lastIndex: 6, writtenIndex: 6 });
  });

  it("counts nothing as durable before a record and a sync, since the last may not have been synced", () => {
    const next = begin().restart();
    expect(next.durablePromised).toBe(0);
    expect(next.copy.log.durableIndex).toBe(0);
    expect(next.hasChanges).toBe(true);
  });

  it("from a backup keeps the log, but not the id", () => {
    const { hardState, copy } = begin().restart(true);
    expect(hardState.id).toBe("new");
    expect(copy.log.lastIndex).toBe(3);
  });
});

it("saves the id of a member that has nothing else", () => {
  const persistence = new Persistence(copyOf(), { id: "a", promised: 0, clockOffsetMs: 0 });
  expect(persistence).toMatchObject({ hasChanges: true, needsSync: false });
  expect(persistence.takeRecord().prefix).toEqual({ index: 0, digest: 0, terms: [] });
  expect(persistence.needsSync).toBe(true);
});

it("counts as durable what was written when the sync began, less what was truncated since", () => {
  const { log, hardState, persistence } = begin();
  hardState.promised = 2;
  for (const sequence of [3, 4]) log.append(write(sequence));
  expect(persistence.takeRecord()).toMatchObject({ prefix: null, from: 3, entries: [write(3), write(4)] });
  persistence.beginSync();
  expect(persistence.durablePromised).toBe(1);
  expect(log.durableIndex).toBe(3);
  hardState.promised = 3;
  log.truncate(4);
  log.append(write(5));
  expect(persistence.takeRecord()).toMatchObject({ from: 4, entries: [write(5)], head: { lastIndex: 5 } });
  persistence.synced();
  expect(persistence.durablePromised).toBe(2);
  expect(log.durableIndex).toBe(4);
  expect(persistence.needsSync).toBe(true);
});

it.each<[string, (member: ReturnType<typeof begin>) => void]>([
  ["an entry", ({ log }) => log.append(write(3))],
  ["a promise", ({ hardState }) => hardState.promised++],
])("writes and syncs %s at once", (_, change) => {
  const member = begin();
  change(member);
  expect(member.persistence).toMatchObject({ hasChanges: true, needsSync: false });
  member.persistence.takeRecord();
  expect(member.persistence).toMatchObject({ hasChanges: false, needsSync: true });
});

it("writes the applied index at once, but syncs it and the commit index only on request", () => {
  const { copy, log, persistence, sync } = begin();
  persistence.requestCommitIndex();
  log.commitTo(3);
  expect(persistence).toMatchObject({ hasChanges: false, needsSync: false });
  copy.applyCommitted(Number.POSITIVE_INFINITY);
  expect(persistence).toMatchObject({ hasChanges: true, needsSync: false });
  expect(persistence.takeRecord().head.appliedIndex).toBe(3);
  expect(persistence).toMatchObject({ hasChanges: false, needsSync: false });
  persistence.requestCommitIndex();
  expect(persistence).toMatchObject({ hasChanges: true, needsSync: false });
  persistence.takeRecord();
  persistence.takeRecord();
  expect(persistence).toMatchObject({ hasChanges: false, needsSync: true });
  sync();
  persistence.requestCommitIndex();
  expect(persistence).toMatchObject({ hasChanges: false, needsSync: false });
});

it("leaves out the entries that the log has dropped before they were written", () => {
  const { copy, log, persistence } = begin();
  for (const sequence of [3, 4]) log.append(write(sequence));
  log.commitTo(4);
  copy.applyCommitted(Number.POSITIVE_INFINITY);
  log.compact(4);
  expect(persistence.takeRecord()).toMatchObject({ prefix: log.prefix(4), from: 4, entries: [write(4)] });
});

it("writes the prefix of a snapshot, even at the same index, and forgets a sync of the log that it replaced", () => {
  const { copy, log, persistence } = begin();
  persistence.beginSync();
  copy.generation++;
  expect(persistence.hasChanges).toBe(true);
  log.restore({ index: 0, digest: 7, terms: [] });
  persistence.synced();
  expect(persistence.takeRecord().prefix?.digest).toBe(7);
  expect(log.durableIndex).toBe(0);
});
