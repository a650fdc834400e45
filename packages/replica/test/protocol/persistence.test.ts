import { describe, expect, it } from "vitest";
import { splitFields } from "../../src/protocol/fields.ts";
import { Persistence } from "../../src/protocol/persistence.ts";
import { copyOf, term, VIOLATION, write } from "./samples.ts";

/** A member whose disk has a term and two writes, of which the first is applied. */
function begin() {
  const copy = copyOf([term(1), write(1), write(2)], 2, 0);
  const hardState = { id: "a", promised: 1, clockOffsetMs: -5 };
  const persistence = new Persistence(copy, hardState);
  expect([persistence.needsSnapshot, persistence.hasChanges]).toEqual([true, true]);
  const frames = Array.from(persistence.takeSnapshot(), (chunk) => ({
    isRecord: false,
    payload: Buffer.from(chunk),
  }));
  const save = () => {
    frames.push({ isRecord: true, payload: Buffer.from(persistence.takeRecord()) });
    persistence.written();
    expect(persistence.hasChanges).toBe(false);
  };
  const restart = (isCopy = false) => {
    const next = new Persistence(copyOf([], 0, 600), { id: "new", promised: 0, clockOffsetMs: 0 });
    next.load(frames, () => isCopy);
    return next;
  };
  save();
  return { copy, log: copy.log, hardState, persistence, frames, save, restart };
}

describe("a restart", () => {
  it("keeps the id, the promise and the clock", () => {
    const { hardState, save, restart } = begin();
    hardState.promised = 4;
    save();
    expect(restart().hardState).toEqual({ id: "a", promised: 4, clockOffsetMs: -5 });
  });

  it("keeps the log with its truncations, applies what is committed, and pins the rest", () => {
    const { log, save, restart } = begin();
    log.truncate(2);
    for (const sequence of [3, 4, 5]) log.append(write(sequence));
    log.commitTo(3);
    log.certainTo(4);
    save();
    const { copy } = restart();
    copy.log.truncateUncertain();
    expect(copy).toMatchObject({ appliedIndex: 3, application: { items: ["1", "3"] } });
    expect(copy.log).toMatchObject({ startIndex: 3, certainIndex: 4, durableIndex: 5, writtenIndex: 5 });
    expect(copy.log.entriesAfter(3)).toEqual([write(4), write(5)]);
  });

  it("replays each record on top of the earlier ones", () => {
    const { log, save, restart } = begin();
    log.commitTo(3);
    save();
    save();
    expect(restart().copy).toMatchObject({ generation: 1, application: { items: ["1", "2"] } });
  });

  it("is followed by a record, since the last one may not have been synced", () => {
    const { hardState, save, restart } = begin();
    expect(restart().durablePromised).toBe(0);
    hardState.promised = 0;
    save();
    expect(restart()).toMatchObject({ hasChanges: true, needsSnapshot: false });
  });

  it("from a backup keeps the log, but not the id", () => {
    const persistence = begin().restart(true);
    expect(persistence.needsSnapshot).toBe(true);
    persistence.notWritten();
    expect([persistence.hardState.id, persistence.copy.log.lastIndex]).toEqual(["new", 3]);
    expect(persistence.needsSnapshot).toBe(true);
  });

  it("takes nothing from a snapshot without a record", () => {
    const { frames, restart } = begin();
    frames.pop();
    expect(restart()).toMatchObject({ hardState: { id: "new" }, copy: { appliedIndex: 0 } });
  });
});

it("counts as durable what the record had when it was taken, less what was truncated since", () => {
  const { log, hardState, persistence } = begin();
  hardState.promised = 2;
  expect(persistence.hasChanges).toBe(true);
  for (const sequence of [3, 4]) log.append(write(sequence));
  expect(splitFields(Buffer.from(persistence.takeRecord()))).toHaveLength(3);
  expect([persistence.durablePromised, log.durableIndex]).toEqual([1, 3]);
  hardState.promised = 3;
  log.truncate(4);
  log.append(write(5));
  persistence.written();
  expect([persistence.durablePromised, log.durableIndex]).toEqual([2, 4]);
});

it("writes new entries at once, and the commit index only on request", () => {
  const { log, persistence, save } = begin();
  persistence.requestCommitIndex();
  log.commitTo(3);
  expect(persistence.hasChanges).toBe(false);
  persistence.requestCommitIndex();
  expect(persistence.hasChanges).toBe(true);
  save();
  log.append(write(3));
  expect(persistence.hasChanges).toBe(true);
});

it("writes again what the disk has refused", () => {
  const { copy, log, hardState, persistence } = begin();
  hardState.promised = 2;
  persistence.takeRecord();
  persistence.notWritten();
  expect([persistence.hasChanges, persistence.needsSnapshot]).toEqual([true, false]);
  copy.generation++;
  expect(persistence.hasChanges).toBe(true);
  Array.from(persistence.takeSnapshot());
  persistence.notWritten();
  expect([persistence.needsSnapshot, log.writtenIndex]).toEqual([true, 3]);
});

it("needs a snapshot once the log has dropped entries that the disk lacks", () => {
  const { log, persistence } = begin();
  log.append(write(3));
  log.commitTo(4);
  log.compact(3, false);
  expect(persistence.needsSnapshot).toBe(false);
  log.compact(4, false);
  expect(() => persistence.takeRecord()).toThrow(VIOLATION);
});
