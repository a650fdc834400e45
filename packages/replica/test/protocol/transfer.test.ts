import { describe, expect, it } from "vitest";
import type { Copy } from "../../src/protocol/copy.ts";
import { joinFields } from "../../src/protocol/fields.ts";
import { decodeMessage, type Part } from "../../src/protocol/messages.ts";
import { answer, fetchRequest, IncomingTransfer, transferHead } from "../../src/protocol/recovery.ts";
import { copyOf, member, OWN, proposal, term, VIOLATION, write } from "./samples.ts";

const PART_BYTES = 256 * 1024;
const LOG = [term(1), write(1), write(2), term(2), write(3, { timeMs: 50 })];
const transferOf = (copy: Copy) => new IncomingTransfer(9, member("b"), 102, copy.log.commitIndex, 0);
const requestOf = (copy: Copy, epoch = 7) => fetchRequest(copy, term(2, { epoch }), transferOf(copy));

function partsOf(source: Copy, receiver: Copy, isWanted = () => true): Part[] {
  const request = requestOf(receiver);
  const messages = answer(source, request, transferHead(source, request), isWanted);
  return Array.from(messages, (bytes) => decodeMessage(bytes) as Part);
}

function receive(receiver: Copy, parts: readonly Part[]): IncomingTransfer {
  const transfer = transferOf(receiver);
  for (const [i, part] of parts.entries()) transfer.take(part, receiver, i);
  return transfer;
}

function compacted(entries = LOG) {
  const copy = copyOf(entries, entries.length, 0);
  copy.log.compact(3);
  return copy;
}

describe("a copy", () => {
  it("applies each command with the highest time so far and the limit of its term", () => {
    const own = write(1, { session: OWN, timeMs: 3, body: joinFields(["x", "y"]) });
    const copy = copyOf([term(1), write(1, { timeMs: 5 }), own, term(2, { limitBytes: 9 })]);
    const proposals = [proposal("x"), proposal("y")];
    copy.proposals.queued.push(...proposals);
    copy.proposals.next();
    copy.log.commitTo(4);
    copy.applyCommitted(257);
    expect(copy.appliedIndex).toBe(2);
    expect(copy.proposals.isIdle).toBe(false);
    copy.applyCommitted(266);
    expect(copy.appliedIndex).toBe(3);
    expect(proposals[1]!.outcomes).toEqual([{ value: { length: 3, timeMs: 5, limitBytes: 1000 } }]);
  });

  it("skips a malformed entry, and applies nothing that is not in the log or not committed", () => {
    const copy = copyOf([term(1), write(1, { body: Buffer.of(1) })], 2, 0);
    expect(copy.application.items).toEqual([]);
    copy.log.compact(2);
    for (const index of [1, 3]) {
      copy.appliedIndex = index;
      expect(() => copy.applyCommitted(1)).toThrow(VIOLATION);
    }
  });

  it("has writes if one is applied or in the log", () => {
    const bookkeeping = [term(1), write(1, { writes: 0 })];
    const copies = [copyOf(bookkeeping, 2), copyOf([...bookkeeping, write(2)]), copyOf(LOG, 5)];
    expect(copies.map(({ hasWrites }) => hasWrites)).toEqual([false, true, true]);
  });
});

describe("a request", () => {
  it("names the committed prefix, and the last committed write", () => {
    const copy = copyOf(LOG, 2);
    expect(requestOf(copy).lastWrite).toEqual(copy.log.positionOf(2));
    copy.log.commitTo(4);
    const digest = copy.log.digestAt(4);
    const lastWrite = copy.log.positionOf(3);
    expect(requestOf(copy)).toEqual({
      kind: "fetch",
      termId: 102,
      transfer: 9,
      source: "b",
      index: 4,
      digest,
      lastWrite,
    });
    expect(requestOf(copyOf()).lastWrite).toBeNull();
    expect(requestOf(copyOf(LOG, 1)).lastWrite).toBeNull();
  });

  it("names the last write of all in another epoch", () => {
    expect(requestOf(copyOf(LOG, 2), 8).lastWrite!.index).toBe(5);
  });

  it.each([
    ["is kept", LOG.slice(0, 3), "entries", true, false],
    ["is no longer kept", LOG.slice(0, 2), "snapshot", true, false],
    ["has no writes and differs", [term(1), term(3), term(4)], "snapshot", true, true],
    ["has a write that differs", [term(1, { id: 5 }), write(9)], "snapshot", false, true],
  ])("is answered according to a prefix that %s", (_, entries, holds, hasLastWrite, isFork) => {
    const copy = copyOf(entries, entries.length);
    expect(transferHead(compacted(), requestOf(copy))).toEqual({
      holds,
      hasLastWrite,
      isFork,
      commitIndex: 5,
    });
  });
});

it.each([
  { writes: 100, applied: 100, own: 0, holds: "entries" },
  { writes: 300, applied: 300, own: 0, holds: "snapshot" },
  { writes: 300, applied: 300, own: 1, holds: "entries" },
  { writes: 300, applied: 0, own: 0, holds: "entries" },
])(
  "sends $holds to a member with $own entries, after $writes writes of which $applied are applied",
  (row) => {
    const log = [term(1), ...Array.from({ length: row.writes }, (_, i) => write(i + 1))];
    const request = requestOf(copyOf(log.slice(0, row.own), row.own));
    expect(transferHead(copyOf(log, row.applied), request).holds).toBe(row.holds);
  },
);

describe("a transfer", () => {
  it("carries the entries after the committed ones, and nothing after its end", () => {
    const receiver = copyOf(LOG, 2);
    const parts = partsOf(copyOf(LOG), receiver);
    const transfer = receive(receiver, [...parts, { ...parts[1]!, number: 3 }]);
    expect(transfer).toMatchObject({ entries: LOG.slice(2), snapshot: null, isComplete: true, movedMs: 2 });
  });

  it("carries a snapshot, with its time and its last write", () => {
    const [source, receiver] = [compacted(), copyOf()];
    const sent = proposal("x");
    receiver.proposals.queued.push(sent);
    receiver.proposals.next();
    const { snapshot, isComplete } = receive(receiver, partsOf(source, receiver));
    receiver.restore(snapshot!, false);
    const { lastWrite, application } = source;
    expect(receiver).toMatchObject({ appliedIndex: 5, timeMs: 50, generation: 1, lastWrite, application });
    expect(isComplete).toBe(true);
    expect(receiver.log.prefix(5)).toEqual(source.log.prefix(5));
    expect(sent.outcomes).toEqual(["unknown"]);
  });

  it("cuts chunks into parts of 256 KiB, and ends when it is no longer wanted", () => {
    // With its head, the second entry is as long as a part.
    const long = write(1, { body: Buffer.alloc(PART_BYTES - 25, 1) });
    const filling = write(2, { body: Buffer.alloc(PART_BYTES - 29, 2) });
    const [source, receiver] = [copyOf([term(1), long, filling]), copyOf([term(1)], 1)];
    const parts = partsOf(source, receiver);
    expect(parts.slice(1).map(({ body }) => body.length)).toEqual([PART_BYTES, 4, PART_BYTES, 0]);
    const bodies = receive(receiver, parts).entries.map((entry) => "body" in entry && entry.body);
    expect(Buffer.concat(bodies as Buffer[]).equals(Buffer.concat([long.body, filling.body]))).toBe(true);
    expect(partsOf(source, receiver, () => false)).toHaveLength(1);
  });

  it("is never complete with a part missing, or without a head or a snapshot", () => {
    const parts = partsOf(compacted(), copyOf());
    const end = (number: number) => ({ ...parts.at(-1)!, number });
    for (const broken of [parts.toSpliced(3, 1), [end(0)], [parts[0]!, end(1)]])
      expect(receive(copyOf(), broken).isComplete).toBe(false);
  });

  it("holds the messages after its request up to a limit, and none beside a snapshot", () => {
    const held = (parts: Part[], lengths: number[]) => {
      const transfer = receive(copyOf(), parts);
      transfer.held = [];
      for (const length of lengths)
        transfer.hold(member("b"), { kind: "ack", termId: 1, ackIndex: 1 }, length, 10);
      return transfer.held?.length;
    };
    const [entries, snapshot] = [partsOf(copyOf(LOG), copyOf()), partsOf(compacted(), copyOf())];
    expect(held([], [5, 5])).toBe(2);
    expect(held(entries, [5])).toBe(1);
    expect(held([], [5, 6])).toBeUndefined();
    expect(held(snapshot, [5])).toBeUndefined();
  });
});
