import { readFileSync } from "node:fs";
import { CodecError } from "@corosync/codec";
import { unreadableStamp } from "@corosync/codec/internal";
import { STAMP_AT } from "@corosync/engine/internal";
import { expect, it } from "vitest";
import { LockEngine } from "../src/lock-engine.ts";
import { EVENT, type Format, MESSAGE, REQUEST, STATUS_ANSWER } from "../src/protocol.ts";

/** A value for every field of every kind. */
const FIELDS = {
  ...{
    number: 1,
    waits: true,
    name: "näme",
    askedAtMs: 2,
    nodeId: 3,
    waiting: 4,
    token: 5n,
    durationMs: 6,
    client: 7,
  },
  ...{ leaseLeftMs: 8, ring: 9, position: 10n, lastGrantingRing: 11, highestToken: 12n, isQuorate: true },
  ...{ isIntact: false, leaseMs: 13, knownForMs: 14, leftMs: 15 },
  majority: { isForced: true, ofFormerLists: false, voters: [{ nodeId: 7, votes: 3 }] },
};
/** The id and the stamp, which the service host writes into a ring message. */
const HOST_BYTES = 8;

/** Reads a file of recorded messages, which must not be recorded again. */
function recorded(file: string): Map<string, Buffer> {
  const lines = readFileSync(new URL(file, import.meta.url), "utf8")
    .trimEnd()
    .split("\n");
  return new Map(
    lines.map((line) => line.split(" ")).map(([name, hex]) => [name!, Buffer.from(hex!, "hex")]),
  );
}

function kindsOf(groups: Record<string, object>): [name: string, format: Format<object>][] {
  return Object.entries(groups).flatMap(([group, kinds]) =>
    Object.entries(kinds).map(([kind, format]): [string, Format<object>] => [`${group}.${kind}`, format]),
  );
}

const FORMAT_1 = recorded("format-1.txt");
/** The ring messages as a node of release 0.3.0 multicasts them. */
const FORMAT_2 = recorded("format-2.txt");
const { formats, requestFormats } = new LockEngine();

it.each(kindsOf({ REQUEST, EVENT, ANSWER: { status: STATUS_ANSWER } }))(
  "writes and reads the recorded %s of format 1",
  (name, format) => {
    const bytes = FORMAT_1.get(name)!;
    expect(unreadableStamp(bytes, STAMP_AT, requestFormats)).toBeNull();
    expect(FIELDS).toMatchObject(format.decode(bytes));
    expect(Buffer.from(format.encode(FIELDS))).toEqual(bytes);
  },
);

it.each(kindsOf({ MESSAGE }))("writes and reads the recorded %s of release 0.3.0", (name, format) => {
  const bytes = FORMAT_2.get(name)!;
  expect(unreadableStamp(bytes, STAMP_AT, formats)).toBeNull();
  expect(FIELDS).toMatchObject(format.decode(bytes));
  expect(Buffer.from(format.encode(FIELDS)).subarray(HOST_BYTES)).toEqual(bytes.subarray(HOST_BYTES));
});

it.each(kindsOf({ MESSAGE }))("refuses the recorded %s of a member that has only format 1", (name) => {
  expect(unreadableStamp(FORMAT_1.get(name)!, STAMP_AT, formats)).toContain("from an older release");
});

it("refuses a state that lacks the majority report", () => {
  expect(() => MESSAGE.state.decode(FORMAT_1.get("MESSAGE.state")!)).toThrow(CodecError);
});
