import { expect, it } from "vitest";
import { defineService } from "../src/index.ts";
import { deserialize, serialize } from "../src/values/state-slices.ts";
import { BankRing } from "./bank-ring.ts";

/** Names that a conversion to UTF-8 or to a C string, or a decoder that drops a byte order mark, would confuse. */
const NAMES = ["a", "\ufeffa", "a\0", "a\ud83d", "a\ud83e", "a\ufffd"];

it("keeps similar idempotency keys apart", async () => {
  const teller = BankRing.of().teller(1);
  for (const [at, idempotencyKey] of NAMES.entries())
    expect(await teller.add("line", { idempotencyKey })).toBe(at + 1);
});

it("keeps similar keys apart in the bytes of a snapshot, which has the timers by their keys", () => {
  const timers = new Map(NAMES.map((key) => [key, { key }]));
  expect(deserialize(Buffer.from(serialize(timers)).toString())).toEqual(timers);
});

it("refuses a command whose name has a lone surrogate", () => {
  const definition = {
    name: "jobs",
    id: 20,
    requireQuorum: true,
    initial: () => ({}),
    commands: { "a\ud83d": () => 1 },
  };
  expect(() => defineService(definition)).toThrow(
    "the name of a command or query must be well-formed Unicode",
  );
});
