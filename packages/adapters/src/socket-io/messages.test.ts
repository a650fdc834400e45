import * as fc from "fast-check";
import { expect, it } from "vitest";
import { decodeMessage, encodeMessage, type Message } from "./messages.ts";

const emit = (...data: unknown[]): Message => ({ namespace: "/", command: { kind: "emit", data } });

it("keeps JSON values and bytes under any key", async () => {
  const key = fc.oneof(fc.string(), fc.constantFrom("__proto__", "length", "0"));
  await fc.assert(
    fc.property(fc.json(), key, fc.uint8Array(), (json, key, bytes) => {
      const value = JSON.parse(JSON.stringify(JSON.parse(json)));
      const message = emit(value, [Object.fromEntries([[key, Buffer.from(bytes)]])], Buffer.from(bytes));
      expect(decodeMessage(encodeMessage(message))).toEqual(message);
    }),
  );
});

it("reads and writes a recorded message of format 1", () => {
  const text =
    '[{"namespace":"/","command":{"kind":"emit","data":["file",null]}},[[["command","data","1"],2]]]';
  const recorded = Buffer.concat([Buffer.of(1, 1, text.length, 0, 0, 0), Buffer.from(text), Buffer.of(7, 8)]);
  expect(decodeMessage(recorded)).toEqual(emit("file", Buffer.of(7, 8)));
  // The second byte announces the newest format of the sender.
  expect(Buffer.from(encodeMessage(emit("file", Buffer.of(7, 8)))).fill(1, 1, 2)).toEqual(recorded);
});

it("refuses a message that is cut short or too long, and never throws for a changed byte", () => {
  const bytes = encodeMessage(emit("event", { file: Buffer.from("abc") }));
  expect(decodeMessage(Buffer.concat([bytes, Buffer.alloc(1)]))).toBeNull();
  for (let at = 0; at < bytes.length; at++) {
    expect(decodeMessage(bytes.subarray(0, at))).toBeNull();
    expect(() => decodeMessage(bytes.with(at, bytes[at]! ^ 1))).not.toThrow();
  }
});

it("puts an attachment only where the message has left room for it", () => {
  const decode = (path: string[]) => {
    const text = Buffer.from(JSON.stringify([emit("event", null), [[path, 0]]]));
    return decodeMessage(Buffer.concat([Buffer.from([1, 1, text.length, 0, 0, 0]), text]));
  };
  expect(decode(["command", "data", "1"])).toEqual(emit("event", Buffer.alloc(0)));
  for (const path of [[], ["command", "data", "0"], ["command", "other"], ["__proto__", "__proto__"]])
    expect(decode(path)).toBeNull();
});

it("refuses a message that lacks a part of its kind, and takes rooms of any type", () => {
  const decode = (message: unknown) => decodeMessage(encodeMessage(message as Message));
  const sockets = { rooms: [7], except: [] };
  const join = { namespace: "/", command: { kind: "join", sockets, rooms: [8] }, sequence: 1 };
  expect(decode(join)).toEqual(join);
  for (const wrong of [
    { sequence: 1.5 },
    { response: null },
    { response: { kind: "other" } },
    { command: { kind: "other", sockets } },
    { command: { kind: "join", sockets } },
    { command: { kind: "fetch", sockets: { rooms: [] } } },
    { command: { kind: "broadcast", sockets, data: [] } },
    { command: { kind: "emit" } },
    { command: { kind: "session", rooms: [] } },
  ])
    expect(decode({ ...join, ...wrong }), JSON.stringify(wrong)).toBeNull();
});
