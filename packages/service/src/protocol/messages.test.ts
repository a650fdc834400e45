import { ByteSpan } from "@corosync/codec";
import * as v from "valibot";
import { expect, it } from "vitest";
import { sampleCopy } from "../../test/sample-copy.ts";
import { decodeDatagram, encodeDatagram } from "./datagrams.ts";
import {
  type CommandHeader,
  coversRecord,
  decodeMessage,
  type EpochRecord,
  encodeCommandHeader,
  encodeMessage,
  headSchema,
  MESSAGE,
  type ProtocolMessage,
  stateIdOf,
} from "./messages.ts";
import { decodeText, encodeText, formatRequest, MAX_BYTES } from "./requests.ts";

const tag = { ring: 4, round: 2 };
const epoch = { sequence: 4, round: 1, id: "id" };
const release = { version: 1, operations: ["add"] };
const seed = "0123456789abcdef0123456789abcdef";
const voters = [{ nodeId: 1, votes: 2 }];

function roundTrip(message: object) {
  const { fn, bytes } = encodeMessage(tag, message as ProtocolMessage);
  return decodeMessage(fn, bytes);
}

/** A command at an odd offset of its buffer. */
function command(header: Partial<CommandHeader>, text: string): ByteSpan {
  const start = encodeCommandHeader(tag, { number: 0, nowMs: 6, connection: 7, seed, ...header }).subarray();
  return new ByteSpan(new Uint8Array([0, ...start, ...Buffer.from(text)]), 1);
}

it.each<ProtocolMessage>([
  { type: "hello", name: "jobs", requireQuorum: true, incarnation: 1, hasStopped: false },
  { type: "withdrawal" },
  { type: "rejoin" },
  { type: "waiting" },
  { type: "backlog", isFull: true },
  { type: "nextRound" },
  {
    type: "announcement",
    release,
    copy: {
      epoch,
      applied: 1,
      checksum: 7,
      committed: 1,
      voterLists: [voters],
      baseId: "base",
      release,
      members: [1],
      lastCommands: [{ nodeId: 1, incarnation: 2, number: 3 }],
      quorateSequence: 4,
      history: [{ epochId: "id", commands: 1, nodeIds: [1] }],
      clusterId: "cluster",
      timeMs: 5,
      hasTimers: true,
      divergedOn: 1,
      loss: { epoch, text: "lost" },
    },
    checksums: "BwAAAA==",
    record: {
      format: 1,
      epoch,
      applied: 1,
      release,
      clusterId: "cluster",
      voterLists: [voters],
      isCopied: true,
    },
    unrecordedEpochIds: ["id"],
    unusedFileNodeIds: [7],
    culprits: [
      { type: "timer", name: "add", atMs: 1, keyHash: 2 },
      { type: "callerLeft", caller: "1.1.1" },
      { type: "membersChanged", members: [{ nodeId: 1, incarnation: 2 }] },
    ],
    randomId: "random",
    seed,
    nowMs: 1,
    isFromDisk: true,
    timeOfDayMs: 2,
    hasCallers: true,
    waitsAfterLoss: true,
    isQuorate: true,
    voters,
    isForced: true,
  },
  { type: "failure", reason: "why" },
  { type: "stored", position: 1, checksum: 0xffff_ffff },
  { type: "portion", to: [2], begins: "rest", cursor: { file: 1, bytes: 2, checksum: 3 }, isLast: true },
  { type: "callerLeft", caller: "1.1.1", nowMs: 1, seed },
  { type: "tick", nowMs: 1, seed },
  { type: "clock", offsetMs: -2, resets: true, nowMs: 1, seed },
  { type: "survey", number: 1 },
  { type: "confirm", number: 1 },
  { type: "piece", text: "text" },
])("the message $type arrives as it was sent", (message) => {
  expect(roundTrip(message)).toEqual({ ...tag, message });
});

it.each(["", "add é"])('the command "%s" arrives as it was sent', (text) => {
  const message = { type: "command", number: 0, nowMs: 6, connection: 7, seed, options: {}, text };
  expect(decodeMessage(MESSAGE.command, command({}, `\n${text}`))).toEqual({ ...tag, message });
});

it("the options of a command arrive as they were sent", () => {
  const request = { options: { key: "é\n", firstSentMs: 5 }, text: "add\n" };
  expect(decodeMessage(MESSAGE.command, command({}, formatRequest(request)))?.message).toMatchObject(request);
});

it.each(["add", "{\nadd", '{"key":1}\nadd'])("the command %j has malformed options", (text) => {
  expect(decodeMessage(MESSAGE.command, command({}, text))).toBeNull();
});

it.each([{ number: -1 }, { number: 0.5 }, { nowMs: Number.NaN }])(
  "a command with %o is malformed",
  (header) => {
    expect(decodeMessage(MESSAGE.command, command(header, "\n"))).toBeNull();
  },
);

it.each([
  { type: "other" },
  { type: "tick", nowMs: -1, seed },
  { type: "stored", position: 1, checksum: 2 ** 32 },
])("%o is malformed", (message) => {
  expect(roundTrip(message)).toBeNull();
});

it.each([
  [MESSAGE.command, 24],
  [MESSAGE.command, 75],
  [MESSAGE.piece, 23],
])("a message of kind %i with %i bytes is too short", (fn, length) => {
  expect(decodeMessage(fn, new ByteSpan(new Uint8Array(length)))).toBeNull();
});

it("the numbers of a command are little-endian", () => {
  const bytes = Buffer.from(command({ number: 5 }, "\n").subarray());
  expect([bytes.readDoubleLE(24), bytes.readDoubleLE(32)]).toEqual([5, 6]);
  bytes.writeDoubleLE(9, 24);
  expect(decodeMessage(MESSAGE.command, new ByteSpan(bytes))?.message).toMatchObject({ number: 9 });
});

it("the head of a journal has to describe a copy", () => {
  expect(v.is(headSchema, { nowMs: 1 })).toBe(false);
});

const stored = { type: "stored", ...tag, incarnation: 0xffff_ffff, number: 2 ** 40 } as const;

it.each(["stored", "question", "answer"] as const)(
  "the datagram %s arrives as it was sent, at any offset of a buffer",
  (type) => {
    const datagram = { ...stored, type, ...(type === "stored" && { checksum: 0xffff_fffe }) };
    expect(decodeDatagram(Uint8Array.of(0, ...encodeDatagram(datagram)).subarray(1))).toEqual(datagram);
  },
);

it("a datagram keeps the order of the bytes of its incarnation", () => {
  expect(decodeDatagram(encodeDatagram({ ...stored, incarnation: 1 }))?.incarnation).toBe(1);
});

it.each([
  ["too short", encodeDatagram(stored).subarray(1)],
  ["too long", Uint8Array.of(...encodeDatagram(stored), 0)],
  ["about no whole position", encodeDatagram({ ...stored, number: Number.NaN })],
  ["of an unknown type", encodeDatagram(stored).with(20, 3)],
])("a datagram that is %s is malformed", (_, bytes) => {
  expect(decodeDatagram(bytes)).toBeNull();
});

it("a copy keeps the id of its contents in a new round, until an entry is applied or the copy diverges", () => {
  const changes = [
    {},
    { applied: 1 },
    { applied: 2 },
    { applied: 1, epoch },
    { divergedOn: 1 },
    { divergedOn: 2 },
  ];
  expect(new Set(changes.map((fields) => stateIdOf(sampleCopy(fields)))).size).toBe(changes.length);
  expect(stateIdOf(sampleCopy({ epoch }))).toBe(stateIdOf(sampleCopy()));
});

it.each<[Partial<EpochRecord> | null, boolean]>([
  [{}, true],
  [{ applied: 6 }, false],
  [{ applied: 6, epoch: { ...epoch, round: 0 } }, true],
  [{ applied: 0, epoch: { ...epoch, sequence: 8, round: 0 } }, false],
  [{ isCopied: true }, false],
  [null, false],
])("a copy with 5 entries covers the record %j: %s", (fields, expected) => {
  const record = fields && { format: 4, epoch, applied: 5, release, voterLists: [], ...fields };
  expect(coversRecord(sampleCopy({ epoch, applied: 5 }), record)).toBe(expected);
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
