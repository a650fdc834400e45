import { describe, expect, it } from "vitest";
import { OutcomeUnknownError } from "../src/index.ts";
import { mergeTables, recall, remember, storedReplyOf } from "../src/machine/idempotency.ts";
import { KEY_LIFETIME_MS } from "../src/protocol/requests.ts";
import { TYPED_JSON } from "../src/remote/wire.ts";
import { BankRing, bank, onAllNodes, outcomeOf, schemaOf } from "./bank-ring.ts";
import { Gateways } from "./gateways.ts";

const KEY = { idempotencyKey: "a" };
const numbered = (keySequence: number) => ({ ...KEY, keySequence });

describe("keySequence", () => {
  it("runs each number once, also after a crash, and refuses a number that has been passed", async () => {
    const ring = BankRing.of();
    expect(await ring.teller(1).add("first", numbered(1))).toBe(1);
    expect(await ring.teller(2).add("first", numbered(1))).toBe(1);
    expect(await ring.teller(1).add("second", numbered(3))).toBe(2);
    ring.crashAll();
    expect(await ring.teller(3).add("second", numbered(3))).toBe(2);
    for (const late of [numbered(1), numbered(2), KEY])
      expect(await outcomeOf(ring.teller(2).add("first", late))).toBeInstanceOf(OutcomeUnknownError);
    expect(await ring.allLines()).toEqual(onAllNodes(["first", "second"]));
  });

  it("validates each new number's argument", async () => {
    const schema = schemaOf((value) => (value === "bad" ? { issues: [{ message: "no" }] } : { value }));
    const teller = BankRing.of({ schemas: { add: schema } }).teller(1);
    await teller.add("good", numbered(1));
    expect(await outcomeOf(teller.add("bad", numbered(2)))).toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    expect(await teller.add("better", numbered(3))).toBe(2);
  });

  it.each([[numbered(0)], [numbered(1.5)], [{ keySequence: 1 }]])("refuses %j", async (options) => {
    const refusal = await outcomeOf(BankRing.of().teller(1).add("line", options));
    expect(refusal).toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
  });

  const stored = (sequence: number) =>
    storedReplyOf({ kind: "result", text: `${sequence}` }, { argumentDigest: 0, sequence });

  it("keeps the size of the table constant", () => {
    const table = remember(undefined, "a", stored(1));
    const { bytes } = table;
    for (let sequence = 2; sequence < 10; sequence++) remember(table, "a", stored(sequence));
    expect(table.bytes).toBe(bytes);
  });

  it.each(["current", "previous"] as const)("keeps the higher number of a merged %s generation", (name) => {
    const other = { current: new Map(), previous: new Map(), bytes: 0, ageMs: 0 };
    other[name].set("a", stored(2));
    const merged = mergeTables(remember(undefined, "a", stored(1)), other);
    expect(recall(merged, "a", { argumentDigest: 0, sequence: 2 })).toEqual({ kind: "result", text: "2" });
  });
});

describe("keyLifetimeMs", () => {
  /** Lets time pass with an entry after each step, because only entries expire keys. */
  async function serve(ring: BankRing, steps: number, stepMs: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      ring.pass(stepMs);
      await ring.teller(1).deposit(1);
    }
  }

  it.each([2000, 6 * KEY_LIFETIME_MS])(
    "keeps a key for %i ms, also across a crash",
    async (keyLifetimeMs) => {
      const ring = BankRing.of({ keyLifetimeMs });
      await ring.teller(1).add("line", KEY);
      await serve(ring, 9, keyLifetimeMs / 10);
      ring.crashAll();
      expect(await ring.teller(2).add("line", KEY)).toBe(1);
      await serve(ring, 13, keyLifetimeMs / 10);
      expect(await ring.teller(2).add("line", KEY)).toBe(2);
    },
  );

  it("keeps a key for its own lifetime when a release shortens the option", async () => {
    const ring = BankRing.of({ keyLifetimeMs: 100_000 });
    await ring.teller(1).add("old", KEY);
    ring.start(2, { service: bank({ keyLifetimeMs: 1000 }) });
    ring.form(1, 2, 3);
    await ring.teller(2).add("new", { idempotencyKey: "b" });
    await serve(ring, 9, 10_000);
    expect(await ring.teller(2).add("old", KEY)).toBe(1);
  });

  it("limits the repetitions through a gateway whose own release has a longer lifetime", async () => {
    const gateways = new Gateways();
    gateways.ring.crashAll(bank({ keyLifetimeMs: 1000 }));
    gateways.handlers[0] = gateways.handlerOf(gateways.ring.teller(1));
    const body = JSON.stringify({ key: "a", ageMs: 5000, argument: ["line"] });
    expect(await gateways.post("add", body, { "content-type": TYPED_JSON })).toMatchObject({
      error: { outcome: "unknown" },
    });
    expect(await gateways.lines()).toEqual([]);
  });

  it.each([999, 1000.5, "1000"])("cannot be %j", (keyLifetimeMs) => {
    expect(() => bank({ keyLifetimeMs } as object)).toThrow(
      "keyLifetimeMs must be an integer of at least 1000",
    );
  });
});

it("passes a numeric error code to the caller, also from a stored reply", async () => {
  const custom = () => {
    throw Object.assign(new Error("The address is taken."), { code: 409 });
  };
  const teller = BankRing.of({ commands: { custom } }).teller(1);
  for (const _ of [1, 2]) expect(await outcomeOf(teller.custom(undefined, KEY))).toMatchObject({ code: 409 });
});
