import { expect, it } from "vitest";
import {
  argumentOf,
  describeThrown,
  describeWithStack,
  ENTRY_EVENT_BYTES_MAX,
  eventBytesOf,
  formatRequest,
  KEY_LIFETIME_MS,
  MAX_BYTES,
  operationOf,
  parseRequest,
  REPLY_CODES,
  REQUEST,
  RETRY_WINDOW_MS,
} from "./requests.ts";

it.each([
  ['add [[0,"a b"]]', "add"],
  ["add", ""],
  [" add", ""],
])('the call "%s" names the operation "%s"', (text, name) => {
  expect(operationOf(text)).toBe(name);
});

it("the argument of a call is everything after the first space", () => {
  expect(argumentOf('add [[0,"a b"]]')).toBe('[[0,"a b"]]');
});

it("a request without options begins with an empty line", () => {
  expect(formatRequest({ options: {}, text: "add" })).toBe("\nadd");
});

it("a request without a line break is malformed, even if it begins with options", () => {
  expect(parseRequest("{} ")).toBeNull();
});

it("a client repeats a command for minutes, and stops before its idempotency key can expire", () => {
  expect(RETRY_WINDOW_MS).toBeGreaterThan(60_000);
  expect(RETRY_WINDOW_MS).toBeLessThan(KEY_LIFETIME_MS);
});

it("each kind of request has the number of its position, by which a node finds its handler", () => {
  expect(Object.values(REQUEST)).toEqual([0, 1, 2, 3]);
});

it("a client can tell the kinds of replies apart by their codes, and a result has none", () => {
  const codes = Object.values(REPLY_CODES);
  expect([new Set(codes).size, REPLY_CODES.result]).toEqual([codes.length, null]);
});

it("an event takes more memory than its text", () => {
  expect(eventBytesOf("x".repeat(1000))).toBeGreaterThan(1000);
});

it("one entry may emit a hundred events of the largest size", () => {
  expect(100 * eventBytesOf("x".repeat(MAX_BYTES))).toBeLessThan(ENTRY_EVENT_BYTES_MAX);
});

it.each<[string, unknown, object]>([
  ["a string", "closed", { message: "closed" }],
  ["another value", { message: "closed", code: "CLOSED" }, { message: "the thrown value is not an Error" }],
  [
    "an error",
    Object.assign(new Error("closed"), { code: "CLOSED" }),
    { message: "closed", code: "CLOSED", stack: expect.stringContaining("at ") },
  ],
  ["an error without texts", Object.assign(new Error(), { message: 1, code: {}, stack: 3 }), { message: "" }],
])("a caller is told about %s that was thrown", (_, thrown, description) => {
  expect(describeThrown(thrown)).toEqual(description);
});

it("the description of a huge error fits in a reply", () => {
  const text = "x".repeat(MAX_BYTES);
  const description = describeThrown(Object.assign(new Error(text), { code: text }));
  expect(JSON.stringify(description).length).toBeLessThan(MAX_BYTES);
});

it("the description of a huge string that was thrown fits in a reply", () => {
  expect(describeThrown("x".repeat(MAX_BYTES)).message.length).toBeLessThan(MAX_BYTES);
});

it.each([
  [
    `Error: full at noon${"\n    at add (jobs.ts:7)".repeat(9)}`,
    `full at noon${" at add (jobs.ts:7)".repeat(4)}`,
  ],
  [undefined, "full at noon"],
])("an error is logged in one line, with the top of its stack if it has one (%#)", (stack, line) => {
  expect(describeWithStack(Object.assign(new Error("full at noon"), { stack }))).toBe(line);
});
