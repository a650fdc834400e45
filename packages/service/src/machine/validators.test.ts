import type { StandardSchemaV1 } from "@standard-schema/spec";
import { expect, it } from "vitest";
import { schemaOf } from "../../test/bank-ring.ts";
import { invalid, TOO_LARGE_ARGUMENT } from "../protocol/invalid-argument.ts";
import { MAX_BYTES } from "../protocol/requests.ts";
import { serialize } from "../values/state-slices.ts";
import { Validators } from "./validators.ts";

const CALL = `add ${serialize(1)}`;
const PENDING = { isPending: true };
const issuesOf = (issues: StandardSchemaV1.Issue[]) => JSON.parse(invalid(issues).reply.text);

it("an issue's path has the keys of its segments, and keeps numbers as numbers", () => {
  const path = ["items", { key: 2 }, { key: "name" }, Symbol("tag")];
  expect(issuesOf([{ message: "a", path }, { message: "b" }])).toStrictEqual([
    { message: "a", path: ["items", 2, "name", "Symbol(tag)"] },
    { message: "b" },
  ]);
});

it("an issue whose path is too long to send keeps its message", () => {
  const path = Array.from({ length: 100_000 }, () => "key");
  expect(issuesOf([{ message: "a", path }, { message: "b" }])).toEqual([{ message: "a" }]);
});

it("a huge list of issues is not read beyond the limit on their length", () => {
  const unread = {
    get message(): string {
      throw new Error("The issue was read.");
    },
  };
  const long = Array.from({ length: 20 }, () => ({ message: "x".repeat(5000) }));
  expect(() => invalid([...long, unread])).not.toThrow();
});

it("a schema's output that is too large is refused", () => {
  const validators = new Validators({ add: schemaOf(() => ({ value: "x".repeat(MAX_BYTES) })) });
  expect(validators.validate(1, CALL)).toEqual({ reply: TOO_LARGE_ARGUMENT });
});

it.each<[string, (validators: Validators) => unknown, object]>([
  ["is kept while the node waits", (validators) => validators.verdict(1, false), { text: CALL }],
  ["is dropped once the node has given up", (validators) => validators.verdict(1, true), PENDING],
  ["is dropped at the end of the round", (validators) => validators.reset(), PENDING],
])("the late verdict of an asynchronous schema %s", async (_, act, expected) => {
  const validators = new Validators({ add: schemaOf(async (value) => ({ value })) });
  expect(validators.validate(1, CALL)).toEqual(PENDING);
  act(validators);
  await new Promise(setImmediate);
  expect([validators.verdict(1, false), validators.verdict(1, false)]).toEqual([expected, PENDING]);
});
