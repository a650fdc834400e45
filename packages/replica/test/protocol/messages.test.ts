import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { joinFields, splitFields } from "../../src/protocol/fields.ts";
import {
  decodeEntry,
  decodeMessage,
  encodeMessage,
  type Message,
  parseSnapshotHead,
  parseTransferHead,
} from "../../src/protocol/messages.ts";
import { report, term } from "./samples.ts";

const { nodeId: _, ...STATUS } = report("a", { lastTerm: term(1) });
const POSITION = { index: 1, digest: 2, term: 3, termId: 4, epoch: 5 };

const MESSAGES: readonly Message[] = [
  { kind: "ack", termId: 2 ** 47, ackIndex: 0 },
  {
    kind: "commands",
    termId: 1,
    ackIndex: 2,
    sequence: 3,
    writes: 4,
    timeMs: 1e12,
    body: Buffer.from([0, 255]),
  },
  { kind: "confirm", termId: 1, ackIndex: 2, session: 2 ** 48 - 1, sequence: 3 },
  { kind: "part", transfer: 7, number: 0, ends: 1, body: Buffer.from("a\nb") },
  { kind: "viewChange", view: "b", after: "a", voters: { current: [[1, "1.a"]], previous: null } },
  { kind: "offer", transfer: 7, port: 5410, key: "0f".repeat(32) },
  STATUS,
  { kind: "fetch", termId: 1, transfer: 2, source: "a", index: 3, digest: 4, lastWrite: POSITION },
  { kind: "vote", view: "a", termId: 1 },
  { kind: "proceed", view: "a" },
  { kind: "recover", view: "a" },
];

it("writes the recorded messages of format 1, which must not be recorded again", () => {
  const lines = MESSAGES.map((message) => `${message.kind} ${encodeMessage(message).toString("base64")}\n`);
  expect(lines.join("")).toBe(readFileSync(new URL("../format-1/messages.txt", import.meta.url), "utf8"));
});

it.each(MESSAGES)("reads a message of the kind $kind as it was written", (message) => {
  expect(decodeMessage(encodeMessage(message))).toEqual(message);
});

it("reads a stored term without origin, and a status without hasServed, whose sender must be named", () => {
  const { origin: _origin, ...lastTerm } = term(1);
  const { hasServed: _hasServed, ...status } = { ...STATUS, lastTerm };
  const head = { index: 1, digest: 2, terms: [{ ...lastTerm, index: 1 }], timeMs: 3, lastWrite: null };
  const json = (value: object) => Buffer.from(JSON.stringify(value));
  expect(decodeMessage(json(status))).toEqual(status);
  expect(decodeEntry(json(lastTerm))).toEqual(lastTerm);
  expect(parseSnapshotHead(json(head))).toEqual(head);
});

it("refuses a message that lacks a required field, or has a field of another type", () => {
  for (const message of MESSAGES.slice(4))
    for (const field of Object.keys(message))
      for (const value of [...(field === "hasServed" ? [] : [undefined]), -1, {}, [[]]])
        expect(decodeMessage(Buffer.from(JSON.stringify({ ...message, [field]: value }))), field).toBeNull();
});

it("does not throw for damaged bytes", async () => {
  const damage = fc.tuple(fc.constantFrom(...MESSAGES), fc.nat(60), fc.nat(255), fc.nat(100));
  await fc.assert(
    fc.property(damage, ([message, at, byte, length]) => {
      const bytes = Uint8Array.from(encodeMessage(message).subarray(0, length));
      bytes[at] = byte;
      expect(() => decodeMessage(bytes)).not.toThrow();
    }),
  );
});

it("checks the fields within fields", () => {
  const [offer, status, fetch] = MESSAGES.slice(5);
  const keys = [`${"0f".repeat(32)}0`, `x${"0f".repeat(32)}`].map((key) => ({ ...offer, key }));
  const terms = [
    {},
    { ...term(1), voters: {} },
    term(1, { voters: { current: [[1] as never], previous: null } }),
  ];
  for (const message of [
    ...keys,
    ...terms.map((lastTerm) => ({ ...status, lastTerm })),
    { ...fetch, lastWrite: {} },
  ])
    expect(decodeMessage(encodeMessage(message as Message))).toBeNull();
});

it("writes frequent messages as a kind and numbers of six bytes, and refuses shorter ones", () => {
  const read = { kind: "read", termId: 1, ackIndex: 2, sequence: 3 } as const;
  const bytes = encodeMessage(read);
  expect(bytes.toString("hex")).toBe("01010000000000020000000000030000000000");
  expect(decodeMessage(bytes)).toEqual(read);
  expect(decodeMessage(bytes.subarray(0, -1))).toBeNull();
  expect(MESSAGES.slice(0, 4).map((message) => encodeMessage(message)[0])).toEqual([0, 3, 2, 4]);
});

it("throws for an entry or a head that has another shape", () => {
  for (const parse of [decodeEntry, parseSnapshotHead, parseTransferHead])
    expect(() => parse(Buffer.from("{}"))).toThrow(/^(a log entry|the head of a \w+) is not valid$/);
  const head = { index: 1, digest: 2, terms: [term(1)], timeMs: 3, lastWrite: null };
  expect(() => parseSnapshotHead(Buffer.from(JSON.stringify(head)))).toThrow(SyntaxError);
});

it("splits the fields that were joined, and nothing that is cut short", () => {
  const bytes = joinFields(["ä1", Buffer.of(1, 2), ""]);
  expect(splitFields(bytes)).toEqual([Buffer.from("ä1"), Buffer.of(1, 2), Buffer.of()]);
  expect([6, 16].map((length) => splitFields(bytes.subarray(0, length)))).toEqual([null, null]);
});
