import type { StandardSchemaV1 } from "@standard-schema/spec";
import * as v from "valibot";
import { describe, expect, it } from "vitest";
import { OutcomeUnknownError } from "../src/client/call-errors.ts";
import { DEFAULT_COMMAND_TIMEOUT_MS } from "../src/process/runner.ts";
import { KEY_LIFETIME_MS } from "../src/protocol/requests.ts";
import {
  type BankOptions,
  BankRing,
  onAllNodes,
  outcomeOf,
  RESTART_MS,
  schemaOf,
  turns,
  watch,
} from "./bank-ring.ts";

const INVALID = { code: "CS_ERR_INVALID_PARAM" };
/** The longest pause between two requests for the verdict of an asynchronous schema. */
const POLL_MS = 50;

const ringWith = (schemas: Record<string, StandardSchemaV1>) => BankRing.of({ schemas } as BankOptions);

const exclaim = v.pipe(
  v.string(),
  v.transform((line) => `${line}!`),
);

/** Returns a ring whose command `add` has an asynchronous schema that the test settles. */
function slowRing() {
  const running: { line: unknown; settle(result: StandardSchemaV1.Result<unknown>): void }[] = [];
  const ring = ringWith({ add: schemaOf((line) => new Promise((settle) => running.push({ line, settle }))) });
  const accept = async (index: number) => {
    running[index]!.settle({ value: `${running[index]!.line}!` });
    await turns();
    ring.pass(POLL_MS);
    await turns();
  };
  return { ring, running, accept };
}

describe("an invalid argument", () => {
  it("is refused by the caller's node, which multicasts nothing", async () => {
    const ring = ringWith({ deposit: v.number() });
    const teller = ring.teller(2);
    const error = await outcomeOf(teller.deposit("100" as never));
    expect(error).toMatchObject({ ...INVALID, cause: [{ message: expect.stringContaining("number") }] });
    expect([ring.messages(1, "command"), ring.errorCounts]).toEqual([[], onAllNodes(0)]);
    await teller.deposit(100);
    expect(await teller.balance()).toBe(200);
  });

  it("is described with the path of each issue", async () => {
    const ring = ringWith({ add: v.object({ items: v.array(v.number("Not a number.")) }) });
    expect(await outcomeOf(ring.teller(1).add({ items: [1, "2"] }))).toMatchObject({
      message: expect.stringContaining("items.1: Not a number."),
      cause: [{ message: "Not a number.", path: ["items", 1] }],
    });
  });

  it.each([
    ["many", Array.from({ length: 200 }, () => ({ message: "No." })), 100],
    ["long", Array.from({ length: 100 }, () => ({ message: "é".repeat(10_000) })), 6],
    ["deep", [{ message: "No.", path: Array.from({ length: 200 }, () => "x".repeat(10_000)) }], 1],
  ])("is reported as such although its issues are %s", async (_title, issues, count) => {
    const ring = ringWith({ add: schemaOf(() => ({ issues })) });
    const error = (await outcomeOf(ring.teller(1).add("line"))) as { code: string; cause?: unknown[] };
    expect([error.code, error.cause?.length]).toEqual([INVALID.code, count]);
  });

  it("does not use up its idempotency key", async () => {
    const teller = ringWith({ add: v.string() }).teller(1);
    await expect(teller.add(1, { idempotencyKey: "a" })).rejects.toMatchObject(INVALID);
    expect(await teller.add("line", { idempotencyKey: "a" })).toBe(1);
  });
});

describe("a transformation is applied once", () => {
  it("on one node, and not in a replay", async () => {
    const seen: unknown[] = [];
    const ring = ringWith({ add: schemaOf((line) => ({ value: `${line} ${seen.push(line)}` })) });
    await ring.teller(2).add("a");
    ring.crashAll();
    expect([seen, await ring.allLines()]).toEqual([["a"], onAllNodes(["a 1"])]);
  });

  it("if the client has the schema too", async () => {
    const ring = ringWith({ add: exclaim });
    await ring.on(1).add("a");
    expect(await ring.teller(1).all()).toEqual(["a!"]);
  });

  it("if the validated command is deferred", async () => {
    const ring = ringWith({ add: exclaim });
    ring.node(1).room = 0;
    const added = ring.teller(1).add("a");
    await turns();
    ring.node(1).room = Number.POSITIVE_INFINITY;
    ring.form(1, 2, 3);
    expect([await added, await ring.allLines()]).toEqual([1, onAllNodes(["a!"])]);
  });

  it("if the send queue is full for a while, and the calls keep their order", async () => {
    const ring = ringWith({ add: exclaim });
    const teller = ring.teller(1);
    ring.node(1).room = 0;
    const answers = Promise.all([teller.add("a"), teller.note("b"), teller.all()]);
    await turns();
    ring.pass(POLL_MS);
    ring.node(1).room = Number.POSITIVE_INFINITY;
    ring.pass(POLL_MS);
    expect(await answers).toEqual([1, 2, ["a!", "b"]]);
  });

  it("if the client repeats the command", async () => {
    const ring = ringWith({ add: exclaim });
    const { teller, reconnect } = ring.connect(1);
    ring.flows = false;
    const added = teller.add("a", { idempotencyKey: "a" });
    await turns();
    ring.node(1).pass(0);
    expect(ring.node(1).sent).toHaveLength(1);
    ring.flows = true;
    ring.start(1);
    ring.form(1, 2, 3);
    await reconnect();
    expect([await added, await ring.allLines()]).toEqual([1, onAllNodes(["a!"])]);
  });

  it("and not to the argument of a timer", async () => {
    const ring = ringWith({ add: exclaim });
    await ring.teller(1).later({ key: "a", ms: 100, command: "add", argument: "a!" });
    ring.pass(100);
    expect(await ring.teller(1).all()).toEqual(["a!"]);
  });
});

it("the schema of a query validates and transforms its argument", async () => {
  const teller = ringWith({ echo: exclaim }).teller(1);
  expect(await teller.echo("a")).toBe("a!");
  await expect(teller.echo(1)).rejects.toMatchObject(INVALID);
});

it.each([
  ["cannot be serialized", () => undefined, "The schema's output cannot be sent."],
  ["has too many characters", "x".repeat(2 ** 20), "larger than 1 MiB"],
  ["has too many bytes", "é".repeat(2 ** 19), "larger than 1 MiB"],
])("a command is refused if the output of its schema %s", async (_title, value, reason) => {
  const ring = ringWith({ add: schemaOf(() => ({ value })) });
  const error = await outcomeOf(ring.teller(1).add("line"));
  expect(error).toMatchObject({ ...INVALID, message: expect.stringContaining(reason) });
  expect(ring.messages(1, "command")).toEqual([]);
});

describe.each<[string, (error: Error) => Promise<never>]>([
  [
    "throws",
    (error) => {
      throw error;
    },
  ],
  ["rejects", (error) => Promise.reject(error)],
])("a schema that %s refuses the call", (_title, fail) => {
  it.each([
    ["and a bug is counted", new TypeError("Broken."), 1],
    ["and another error is not counted", new Error("Broken."), 0],
  ])("%s", async (_subtitle, error, count) => {
    const ring = ringWith({ add: schemaOf(() => fail(error)) });
    const call = watch(ring.teller(1).add("line"));
    await turns();
    ring.pass(POLL_MS);
    await turns();
    const message = expect.stringContaining("The schema has thrown an error: Broken.");
    expect(call.outcome).toMatchObject({ ...INVALID, message });
    expect([ring.errorCounts, await ring.teller(1).all()]).toEqual([[count, 0, 0], []]);
  });
});

describe("an asynchronous schema", () => {
  it("keeps the order of one caller's calls, and does not delay other callers", async () => {
    const { ring, running, accept } = slowRing();
    const teller = ring.teller(1);
    const calls = [teller.add("a"), teller.add("bad"), teller.note("b"), teller.all(), teller.add("c")];
    const outcomes = Promise.all(calls.map(outcomeOf));
    await turns();
    running[1]!.settle({ issues: [{ message: "No." }] });
    await accept(2);
    expect(await ring.teller(1).note("other caller")).toBe(1);
    await accept(0);
    expect(await outcomes).toMatchObject([2, INVALID, 3, ["other caller", "a!", "b"], 4]);
    expect(running).toHaveLength(3);
  });

  it("that never settles ends its call after command_timeout", async () => {
    const { ring } = slowRing();
    const teller = ring.teller(1);
    const calls = [teller.add("a"), teller.note("b")].map(watch);
    await turns();
    ring.run(DEFAULT_COMMAND_TIMEOUT_MS);
    await turns();
    expect(calls).toEqual([{}, {}]);
    ring.run(2 * POLL_MS);
    await turns();
    const message = expect.stringContaining("did not finish within 10000 ms (command_timeout)");
    expect(calls).toMatchObject([{ outcome: { ...INVALID, message } }, { outcome: 1 }]);
  });

  it("has its full time after the state machine was busy", async () => {
    const { ring, accept } = slowRing();
    ring.stall(1, "validate");
    const call = watch(ring.teller(1).add("a"));
    await turns();
    ring.pass(DEFAULT_COMMAND_TIMEOUT_MS + 1);
    ring.resume(1);
    await accept(0);
    expect(call.outcome).toBe(1);
  });

  it("runs again if the round ends first, and only that verdict counts", async () => {
    const { ring, running, accept } = slowRing();
    const teller = ring.teller(1);
    const answers = Promise.all([teller.add("a"), teller.note("b")]);
    await turns();
    ring.form(1, 2, 3);
    await turns();
    expect(running.map(({ line }) => line)).toEqual(["a", "a"]);
    await accept(0);
    expect(ring.linesOf(1)).toEqual([]);
    await accept(1);
    expect([await answers, await ring.allLines()]).toEqual([[1, 2], onAllNodes(["a!", "b"])]);
  });

  it("of an earlier round does not give its output to another call", async () => {
    const { ring, accept } = slowRing();
    const { teller, reconnect } = ring.connect(1);
    void outcomeOf(teller.add("old"));
    await turns();
    await reconnect();
    ring.form(1, 2, 3);
    const added = ring.teller(1).add("new");
    await turns();
    await accept(0);
    await accept(1);
    expect([await added, await ring.allLines()]).toEqual([1, onAllNodes(["new!"])]);
  });

  it("has no effect if its caller has left", async () => {
    const { ring, accept } = slowRing();
    const { teller, reconnect } = ring.connect(1);
    void outcomeOf(teller.add("a"));
    await turns();
    await reconnect();
    await accept(0);
    expect(ring.messages(1, "command")).toEqual([]);
  });

  it("does not run again if the service's process has died, because it may be the cause", async () => {
    const { ring, running } = slowRing();
    const teller = ring.teller(1);
    const calls = [teller.add("a"), teller.note("b")].map(watch);
    await turns();
    ring.killProcess(1);
    ring.pass(RESTART_MS);
    await turns();
    expect(calls).toMatchObject([{ outcome: { code: "CS_ERR_INIT" } }, { outcome: 1 }]);
    expect(running).toHaveLength(1);
  });

  it("runs again if the node has restarted the process because another command hung", async () => {
    const { ring, running, accept } = slowRing();
    ring.hangs = (_nodeId, activity) => activity.type === "command" && activity.name === "custom";
    const added = watch(ring.teller(1).add("a"));
    await turns();
    void outcomeOf(ring.teller(2).custom());
    await turns();
    ring.pass(RESTART_MS);
    await turns();
    expect([added, running.length]).toEqual([{}, 2]);
    await accept(1);
    expect(added).toEqual({ outcome: 1 });
  });
});

describe("a call that repeats an idempotency key", () => {
  const options = { idempotencyKey: "order 1" };
  const acceptingOnce = () => {
    let runs = 0;
    return ringWith({
      add: schemaOf((value) => (++runs === 1 ? { value } : { issues: [{ message: "Too late." }] })),
    });
  };

  it("gets the first result, even if the schema would refuse it by now", async () => {
    const ring = acceptingOnce();
    expect([await ring.teller(1).add("a", options), await ring.teller(2).add("a", options)]).toEqual([1, 1]);
    await expect(ring.teller(2).add("a", { idempotencyKey: "order 2" })).rejects.toMatchObject(INVALID);
  });

  it("does not run unvalidated if the key expires on the way", async () => {
    const ring = acceptingOnce();
    await ring.teller(1).add("a", options);
    ring.pass(KEY_LIFETIME_MS);
    await expect(ring.teller(1).add("b", options)).rejects.toBeInstanceOf(OutcomeUnknownError);
    expect(await ring.allLines()).toEqual(onAllNodes(["a"]));
  });
});
