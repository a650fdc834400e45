import fc from "fast-check";
import { expect, it } from "vitest";
import { bytesOf, decodeMessage, encodeMessage, type Message } from "../src/protocol/messages.ts";

const MESSAGES: readonly Message[] = [
  { kind: "ack", termId: 2 ** 47, ackIndex: 0 },
  { kind: "commands", termId: 1, ackIndex: 2, sequence: 3, version: 4, timeMs: 1e12, text: "\ufeff1\né" },
  { kind: "merge", termId: 1, ackIndex: 2, sequence: 3, version: 4, timeMs: 5, text: "é".repeat(50_000) },
  { kind: "part", transfer: 7, number: 0, ends: 1, body: Buffer.from("a\nb") },
  { kind: "viewChange", view: "b", after: "a", voters: { current: [[1, "1.a"]], previous: null } },
  { kind: "offer", transfer: 7, port: 5410, key: "0f".repeat(32) },
];

it.each(MESSAGES)("reads a message of the kind $kind as it was written", (message) => {
  expect(decodeMessage(encodeMessage(message))).toEqual(message);
});

it("refuses a message that lacks a field, or has one of another type", () => {
  for (const message of MESSAGES.slice(4))
    for (const field of Object.keys(message))
      for (const value of [undefined, -1, {}, [[]]])
        expect(decodeMessage(bytesOf(JSON.stringify({ ...message, [field]: value }))), field).toBeNull();
});

it("does not throw for damaged bytes", () => {
  const damage = fc.tuple(fc.constantFrom(...MESSAGES), fc.nat(60), fc.nat(255), fc.nat(100));
  fc.assert(
    fc.property(damage, ([message, at, byte, length]) => {
      const bytes = Uint8Array.from(encodeMessage(message).subarray(0, length));
      bytes[at] = byte;
      expect(() => decodeMessage(bytes)).not.toThrow();
    }),
  );
});
