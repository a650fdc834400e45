import { ByteSpan } from "@corosync/codec";
import * as v from "valibot";
import { expect, it } from "vitest";
import {
  type CommandHeader,
  decodeMessage,
  encodeCommandHeader,
  encodeMessage,
  MESSAGE,
  type ProtocolMessage,
  savedHeaderSchema,
} from "./messages.ts";
import { decodeText, encodeText, MAX_BYTES } from "./protocol.ts";
import { LAST_PIECE } from "./snapshot.ts";

const tag = { ring: 4, round: 2 };
const epoch = { sequence: 4, round: 1, id: "id" };
const release = { version: 1, operations: ["add"] };
const voters = [{ nodeId: 1, votes: 2 }];

function roundTrip(message: object) {
  const { fn, bytes } = encodeMessage(tag, message as ProtocolMessage);
  return decodeMessage(fn, bytes);
}

/** A command at an odd offset of its buffer. */
function command(header: Partial<CommandHeader>, text: string): ByteSpan {
  const start = encodeCommandHeader(tag, { number: 0, nowMs: 6, connection: 7, ...header }).subarray();
  return new ByteSpan(new Uint8Array([0, ...start, ...Buffer.from(text)]), 1);
}

it.each<ProtocolMessage>([
  { type: "hello", name: "jobs", requireQuorum: true, incarnation: 1, hasStopped: false },
  { type: "withdrawal" },
  { type: "rejoin" },
  { type: "backlog", isFull: true },
  { type: "nextRound" },
  {
    type: "announcement",
    release,
    copy: {
      epoch,
      applied: 1,
      baseId: "base",
      release,
      members: [1],
      lastCommands: [{ nodeId: 1, incarnation: 2, number: 3 }],
      quorateSequence: 4,
      history: [{ epochId: "id", commands: 1, nodeIds: [1] }],
      lostCopies: [{ epochId: "id", otherNodeIds: [2] }],
      hasTimers: true,
      interruption: { at: 1, nodeId: 1 },
      loss: { epoch, text: "lost" },
    },
    record: { format: 1, epoch, release, members: [1], voterLists: [voters], isCopied: true },
    unusedFileNodeIds: [7],
    finalProgress: [{ nodeId: 1, epochId: "id", completed: 1 }],
    nowMs: 1,
    timeOfDayMs: 2,
    hasCallers: true,
    waitsAfterLoss: true,
    isQuorate: true,
    voters,
    isForced: true,
  },
  { type: "failure", reason: "why" },
  { type: "accepted" },
  { type: "recorded" },
  { type: "callerLeft", caller: "1.1.1", nowMs: 1 },
  { type: "tick", nowMs: 1 },
  { type: "compare", number: 1 },
  { type: "digest", digest: 1 },
  LAST_PIECE,
  { type: "piece", text: "text" },
])("the message $type arrives as it was sent", (message) => {
  expect(roundTrip(message)).toEqual({ ...tag, message });
});

it.each(["", "add é"])('the command "%s" arrives as it was sent', (text) => {
  const message = { type: "command", number: 0, nowMs: 6, connection: 7, text };
  expect(decodeMessage(MESSAGE.command, command({}, text))).toEqual({ ...tag, message });
});

it.each([{ number: -1 }, { number: 0.5 }, { nowMs: Number.NaN }])(
  "a command with %o is malformed",
  (header) => {
    expect(decodeMessage(MESSAGE.command, command(header, ""))).toBeNull();
  },
);

it.each([{ type: "other" }, { type: "tick", nowMs: -1 }, { type: "digest", digest: 2 ** 32 }])(
  "%o is malformed",
  (message) => {
    expect(roundTrip(message)).toBeNull();
  },
);

it.each([
  [MESSAGE.command, 43],
  [MESSAGE.piece, 23],
])("a message of kind %i with %i bytes is too short", (fn, length) => {
  expect(decodeMessage(fn, new ByteSpan(new Uint8Array(length)))).toBeNull();
});

it("the numbers of a command are little-endian", () => {
  const bytes = Buffer.from(command({ number: 5 }, "").subarray());
  expect([bytes.readDoubleLE(24), bytes.readDoubleLE(32)]).toEqual([5, 6]);
  bytes.writeDoubleLE(9, 24);
  expect(decodeMessage(MESSAGE.command, new ByteSpan(bytes))?.message).toMatchObject({ number: 9 });
});

it("the header of a saved copy has to describe one", () => {
  expect(v.is(savedHeaderSchema, { nowMs: 1, timeOfDayMs: 1 })).toBe(false);
});

it("the text of a call follows a header of zeros, and keeps a byte order mark", () => {
  encodeText(0, "earlier");
  const bytes = encodeText(2, "\ufeffé")!.subarray();
  expect([...bytes.subarray(0, 2), decodeText(bytes.subarray(2))]).toEqual([0, 0, "\ufeffé"]);
});

it("a call with its header is shorter than 1 MiB", () => {
  expect(encodeText(2, "x".repeat(MAX_BYTES - 2))?.length).toBeLessThan(2 ** 20);
  expect(encodeText(2, "x".repeat(MAX_BYTES - 1))).toBeNull();
});
