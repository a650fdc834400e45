import { describe, expect, it } from "vitest";
import { responseText } from "../client/call-codec.ts";
import { NotAppliedError } from "../client/call-errors.ts";
import type { ServiceDefinition } from "../definition/definition.ts";
import { KEY_LIFETIME_MS, REQUEST, type Reply } from "../protocol/requests.ts";
import { encodeReply } from "../serving/calls.ts";
import { serialize } from "../values/state-slices.ts";
import { EntryRunner } from "./entry-runner.ts";
import {
  aged,
  isFull,
  mergeTables,
  type ReplyTable,
  recall as recallFor,
  remember as rememberStored,
  storedReplyOf,
  TABLE_FULL,
} from "./idempotency.ts";
import { initialSnapshot } from "./state-builder.ts";

const result = (text: string): Reply => ({ kind: "result", text });
const remember = (table: ReplyTable | undefined, key: string, reply: Reply) =>
  rememberStored(table, key, storedReplyOf(reply, { argumentDigest: 7 }));
const recall = (table: ReplyTable | undefined, key: string) => recallFor(table, key, { argumentDigest: 7 });
const MEBIBYTE = result("x".repeat(2 ** 20));

function tableOf(keys: readonly string[], reply: Reply): ReplyTable {
  return keys.reduce<ReplyTable | undefined>((table, key) => remember(table, key, reply), undefined)!;
}

const numbers = (count: number) => Array.from({ length: count }, (_, index) => `${index}`);

it("recalls the kind and the text of a reply", () => {
  const reply: Reply = { kind: "unsendable", text: " a b " };
  const table = tableOf(["a"], reply);
  expect([recall(table, "a"), recall(table, "b"), recall(undefined, "a")]).toEqual([reply, null, null]);
});

it("refuses a key with another argument, unless the key was stored without its argument", () => {
  const table = rememberStored(tableOf(["new"], result("1")), "old", "result 1");
  expect(recallFor(table, "old", { argumentDigest: 8 })).toEqual(result("1"));
  expect(recallFor(table, "new", { argumentDigest: 8 })).toEqual({
    kind: "invalid",
    text: expect.stringContaining("first command has run"),
  });
});

it("counts an error by its data, and not by its message", () => {
  const bytesOf = (message: string, data: string) =>
    tableOf(["a"], { kind: "thrown", text: serialize({ message, data }) }).bytes;
  expect(bytesOf("a much longer message", "12")).toBe(bytesOf("short", "1") + 1);
});

it("keeps a generation for one lifetime after its end", () => {
  const table = aged(aged(tableOf(["a"], result("1")), KEY_LIFETIME_MS - 1)!, 1)!;
  expect(recall(aged(table, KEY_LIFETIME_MS - 1), "a")).toEqual(result("1"));
  expect(aged(table, 1)).toBeUndefined();
});

it("is empty after a lifetime without entries", () => {
  expect(aged(tableOf(["a"], result("1")), KEY_LIFETIME_MS)).toBeUndefined();
});

it("is full at 64 MiB", () => {
  expect([63, 64].map((count) => isFull(tableOf(numbers(count), MEBIBYTE)))).toEqual([false, true]);
});

it("counts the keys as well as the replies", () => {
  const longKeys = numbers(64).map((number) => number + MEBIBYTE.text);
  expect(isFull(tableOf(longKeys, result("")))).toBe(true);
});

it("names its limit and the lifetime of a key when it is full", () => {
  expect(TABLE_FULL.text).toMatch(/ 64 MiB .* within \d{1,2} minutes/);
});

it("when full, refuses only new keys, and only until the next generation", () => {
  const definition: ServiceDefinition = {
    name: "counter",
    id: 20,
    initial: () => ({ count: 0 }),
    commands: { count: (state) => ++(state as { count: number }).count },
  };
  const snapshot = initialSnapshot(definition, new Map(), 0);
  const view = { epochId: "", members: [], operations: ["count"] };
  const runner = new EntryRunner(definition, snapshot, view, () => undefined);
  const entry = {
    type: "command",
    text: `count ${serialize(undefined)}`,
    caller: "1.1.1",
    seed: "",
  } as const;
  const call = (nowMs: number, key?: string) =>
    runner.apply({ ...entry, nowMs, needsReply: true, ...(key && { key }) }).reply;
  const counts = [1, 2, 3].map((count) => result(serialize(count)));
  call(0, "old");
  for (const key of numbers(64)) remember(snapshot.replies, key, MEBIBYTE);
  expect([call(1, "new"), call(1, "old"), call(1)]).toEqual([TABLE_FULL, counts[0], counts[1]]);
  expect([call(KEY_LIFETIME_MS, "new"), call(KEY_LIFETIME_MS, "old")]).toEqual([counts[2], counts[0]]);
  const response = encodeReply(REQUEST.command, TABLE_FULL)!.subarray();
  expect(() => responseText(response, "count")).toThrow(NotAppliedError);
});

describe("a merge", () => {
  it("keeps the keys of both tables, and prefers the reply of the first", () => {
    const first = aged(aged(tableOf(["a", "both"], result("first")), KEY_LIFETIME_MS - 1)!, 1);
    const merged = mergeTables(first, tableOf(["b", "both"], result("other")));
    expect(["a", "b", "both"].map((key) => recall(merged, key)?.text)).toEqual(["first", "other", "first"]);
    expect([mergeTables(first, undefined), mergeTables(undefined, first)]).toEqual([first, first]);
  });

  it("shortens the life of no key", () => {
    const older = aged(tableOf(["a"], result("1")), KEY_LIFETIME_MS - 1);
    expect(mergeTables(older, aged(tableOf(["b"], result("2")), 5))?.ageMs).toBe(5);
  });

  it("counts a key that both tables have once", () => {
    const merged = mergeTables(tableOf(["a", "b"], result("1")), tableOf(["b", "c"], result("1")));
    expect(merged?.bytes).toBe(tableOf(["a", "b", "c"], result("1")).bytes);
  });
});
