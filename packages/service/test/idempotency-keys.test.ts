import { responseError } from "@corosync/engine/internal";
import { csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { encodeCall } from "../src/client/call-codec.ts";
import { OutcomeUnknownError } from "../src/index.ts";
import type { Activity } from "../src/internal.ts";
import {
  formatRequest,
  KEY_LIFETIME_MS,
  REPLY_CODES,
  REQUEST,
  RETRY_WINDOW_MS,
} from "../src/protocol/requests.ts";
import { serialize } from "../src/values/state-slices.ts";
import {
  type BankOptions,
  BankRing,
  onAllNodes,
  outcomeOf,
  RESTART_MS,
  schemaOf,
  turns,
  unite,
  watch,
} from "./bank-ring.ts";
import { connect } from "./direct-calls.ts";

const key = (idempotencyKey: string) => ({ idempotencyKey });

describe("a repeated key returns the first result or error", () => {
  /** Runs a command that succeeds and one that fails. The second would succeed if it ran again. */
  async function runFirst(ring: BankRing, nodeId: number): Promise<void> {
    const teller = ring.teller(nodeId);
    expect(await teller.add("once", key("a"))).toBe(1);
    await expect(teller.withdraw(150, key("b"))).rejects.toMatchObject({ code: "LOW" });
    await teller.deposit(100);
  }

  async function expectFirst(ring: BankRing, nodeId: number, lines = ["once"]): Promise<void> {
    const teller = ring.teller(nodeId);
    expect(await teller.add("once", key("a"))).toBe(1);
    expect(await outcomeOf(teller.withdraw(150, key("b")))).toMatchObject({
      name: "ServiceError",
      message: "The balance is too low.",
      code: "LOW",
      data: { missing: 50 },
    });
    expect(await ring.allLines()).toEqual(onAllNodes(lines));
  }

  it("on another node, without another event", async () => {
    const ring = BankRing.of();
    const events = await ring.events(3);
    await runFirst(ring, 1);
    await expectFirst(ring, 2);
    expect(events).toEqual(["once"]);
  });

  it("after a crash of all nodes", async () => {
    const ring = BankRing.of();
    await runFirst(ring, 1);
    ring.crashAll();
    await expectFirst(ring, 3);
  });

  it("after a clean stop of all nodes", async () => {
    const ring = BankRing.of();
    await runFirst(ring, 1);
    await ring.stop(1, 2, 3);
    ring.crashAll();
    await expectFirst(ring, 3);
  });

  it("on a node that has received the state", async () => {
    const ring = BankRing.of();
    await runFirst(ring, 1);
    ring.start(3, { hasLostDisk: true });
    ring.form(1, 2, 3);
    await expectFirst(ring, 3);
  });

  it("after a merge, whichever partition has run the command", async () => {
    const ring = BankRing.of({ merge: unite });
    ring.form(1, 2);
    ring.form(3);
    await runFirst(ring, 3);
    expect(await ring.teller(1).add("majority", key("c"))).toBe(1);
    ring.form(1, 2, 3);
    expect(await ring.teller(3).add("majority", key("c"))).toBe(1);
    await expectFirst(ring, 1, ["majority", "once"]);
  });

  it("to duplicates that are under way together", async () => {
    const ring = BankRing.of();
    ring.flows = false;
    const answers = Promise.all([1, 1, 2, 3].map((nodeId) => ring.teller(nodeId).add("once", key("a"))));
    await turns();
    ring.flows = true;
    ring.settle();
    expect([await answers, await ring.allLines()]).toEqual([[1, 1, 1, 1], onAllNodes(["once"])]);
  });

  it("but not for another command or key", async () => {
    const teller = BankRing.of().teller(1);
    await teller.add("first", key("a"));
    expect(await teller.note("another command", key("a"))).toBe(2);
    expect(await teller.add("another key", key("A"))).toBe(3);
  });
});

describe.each([
  ["without a schema", {}],
  // The schema gives the same output for all arguments, so only the client's argument can tell the calls apart.
  ["with a schema", { add: schemaOf(() => ({ value: "paid" })) }],
  ["with an asynchronous schema", { add: schemaOf(() => Promise.resolve({ value: "paid" })) }],
])("a key with another argument, %s,", (_, schemas) => {
  const REFUSAL = { code: "CS_ERR_INVALID_PARAM", message: expect.stringContaining("first command has run") };

  /** Lets time pass, because a node polls an asynchronous schema. */
  async function pay(ring: BankRing, nodeId: number, argument: object): Promise<unknown> {
    const call = watch(ring.teller(nodeId).add(argument, key("a")));
    for (await turns(); !("outcome" in call); await turns()) ring.pass(1);
    return call.outcome;
  }

  it("is refused, also after a crash, and the first argument still gets its result", async () => {
    const ring = BankRing.of({ schemas } as BankOptions);
    expect(await pay(ring, 1, { to: "ann", amount: 1 })).toBe(1);
    expect(await pay(ring, 2, { to: "ann", amount: 2 })).toMatchObject(REFUSAL);
    ring.crashAll();
    expect(await pay(ring, 3, { to: "ann", amount: 2 })).toMatchObject(REFUSAL);
    expect(await pay(ring, 3, { amount: 1, to: "ann" })).toBe(1);
    expect(await ring.teller(1).all()).toHaveLength(1);
  });

  it("is refused if both calls are validated before either has run", async () => {
    const ring = BankRing.of({ schemas } as BankOptions);
    ring.flows = false;
    const calls = [1, 2].map((nodeId) => outcomeOf(ring.teller(nodeId).add({ amount: nodeId }, key("a"))));
    for (const nodeId of [1, 2])
      while (ring.node(nodeId).sent.length === 0) {
        await turns();
        ring.node(nodeId).pass(1);
      }
    expect(await ring.during(Promise.all(calls))).toMatchObject([1, REFUSAL]);
  });
});

describe("a key", () => {
  it("is kept for its lifetime, and is then forgotten", async () => {
    const ring = BankRing.of();
    const teller = ring.teller(1);
    await teller.deposit(1, key("starts the generation"));
    ring.pass(KEY_LIFETIME_MS - 1);
    await teller.add("line", key("a"));
    for (const ms of [1, KEY_LIFETIME_MS - 1]) {
      ring.pass(ms);
      expect(await teller.add("line", key("a"))).toBe(1);
    }
    ring.pass(1);
    expect(await teller.add("line", key("a"))).toBe(2);
  });

  it("does not expire during an outage", async () => {
    const ring = BankRing.of();
    await ring.teller(1).add("line", key("a"));
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: 10 * KEY_LIFETIME_MS });
    ring.form(1, 2, 3);
    expect(await ring.teller(2).add("line", key("a"))).toBe(1);
    expect((await ring.teller(2).draw())[3]).toBe(10 * KEY_LIFETIME_MS);
  });

  it.each([["x".repeat(256)], ['a "b"\n\u0000'], ["\ud800"], ["é😀"]])("may be %j", async (text) => {
    const ring = BankRing.of();
    await ring.teller(1).add("line", key(text));
    await ring.stop(1, 2, 3);
    ring.crashAll();
    expect(await ring.teller(2).add("line", key(text))).toBe(1);
  });

  it.each([[""], ["x".repeat(257)], [7], [null]])("is refused if it is %j", async (invalid) => {
    const ring = BankRing.of();
    const call = ring.teller(1).add("line", key(invalid as string));
    await expect(call).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    await expect(call).rejects.toThrow("idempotencyKey must be a string of 1 to 256 characters.");
    expect(ring.messages(1, "command")).toEqual([]);
  });
});

/** Makes calls whose commands reach the node's send queue, but not yet the ring. */
async function held<Calls>(ring: BankRing, call: () => Calls): Promise<{ calls: Calls }> {
  ring.flows = false;
  const calls = call();
  await turns();
  ring.flows = true;
  return { calls };
}

/** Gives a ring the time to restart its processes, and the clients the time to repeat their calls. */
async function recover(ring: BankRing): Promise<void> {
  for (let step = 0; step < 4; step++) {
    ring.pass(RESTART_MS);
    await turns();
  }
}

describe("with requireQuorum, the client repeats a command that has a key", () => {
  it("after the connection is lost, and keeps the order of its calls", async () => {
    const ring = BankRing.of();
    const { teller, reconnect } = ring.connect(1);
    const { calls } = await held(ring, () => ["a", "b"].map((line) => teller.add(line, key(line))));
    const reconnected = reconnect();
    const later = teller.add("c", key("c"));
    await reconnected;
    expect(await Promise.all([...calls, later])).toEqual([1, 2, 3]);
    expect(await ring.allLines()).toEqual(onAllNodes(["a", "b", "c"]));
  });

  it.each([
    ["has been applied", true],
    ["has not been sent", false],
  ])("after its node has crashed, if the command %s", async (_title, isApplied) => {
    const ring = BankRing.of();
    const { teller, reconnect } = ring.connect(1);
    ring.stall(1, "command");
    const { calls } = await held(ring, () => ["a", "b"].map((line) => teller.add(line, key(line))));
    if (isApplied) ring.settle();
    ring.start(1);
    await reconnect();
    const later = teller.add("c");
    await turns();
    expect(ring.linesOf(2)).toEqual(isApplied ? ["a", "b"] : []);
    ring.form(1, 2, 3);
    expect(await Promise.all([...calls, later])).toEqual([1, 2, 3]);
    expect(await ring.allLines()).toEqual(onAllNodes(["a", "b", "c"]));
  });

  it("after its node was cut off before it had the result", async () => {
    const ring = BankRing.of();
    const teller = ring.teller(1);
    const { calls } = await held(ring, () => [teller.add("a", key("a")), outcomeOf(teller.add("no key"))]);
    ring.node(1).confirmsSafe = false;
    ring.settle();
    ring.form(2, 3);
    await ring.teller(2).add("meanwhile");
    ring.form(1, 2, 3);
    expect(await Promise.all(calls)).toEqual([1, expect.any(OutcomeUnknownError)]);
    expect(await ring.allLines()).toEqual(onAllNodes(["a", "no key", "meanwhile"]));
  });

  it("and reports the error that the first attempt has thrown", async () => {
    const ring = BankRing.of();
    const { teller, reconnect } = ring.connect(1);
    const { calls } = await held(ring, () => outcomeOf(teller.withdraw(150, key("a"))));
    await reconnect();
    expect(await calls).toMatchObject({ name: "ServiceError", data: { missing: 50 } });
  });

  it("after another command has hung", async () => {
    const ring = BankRing.of();
    const teller = ring.teller(1);
    ring.hangs = (_nodeId, activity) => activity.type === "command" && activity.name === "custom";
    const { calls } = await held(ring, () => [outcomeOf(teller.custom()), teller.add("a", key("a"))]);
    await recover(ring);
    expect(await Promise.all(calls)).toEqual([expect.any(OutcomeUnknownError), 1]);
  });
});

it("a node that closes a connection lets the client repeat only the commands that have a key", () => {
  const client = connect(BankRing.of(), 1);
  for (const options of [{ key: "a" }, {}])
    client.ask(encodeCall(REQUEST.command, formatRequest({ options, text: `add ${serialize("a")}` }), "add"));
  client.close();
  expect(client.responses.map((response) => responseError(response.copy()))).toEqual(
    [REPLY_CODES.repeatable, REPLY_CODES.outcomeUnknown].map((name) => csErrorCode(name)),
  );
});

describe("the client does not repeat a command", () => {
  it("without requireQuorum", async () => {
    const ring = BankRing.of({ merge: unite });
    const { teller, reconnect } = ring.connect(1);
    const { calls } = await held(ring, () => outcomeOf(teller.add("a", key("a"))));
    await reconnect();
    expect(await calls).toBeInstanceOf(OutcomeUnknownError);
    expect(await teller.all()).toEqual(["a"]);
    expect(ring.messages(1, "command")).toHaveLength(1);
  });

  /** Loses a command in a crash of its node, which returns after `outageMs`. The client's clock advances by `clientMs`. */
  async function outcomeAfter(outageMs: number, clientMs: number) {
    const ring = BankRing.of();
    let clockMs = 0;
    const { teller, reconnect } = ring.connect(1, () => clockMs);
    const { calls } = await held(ring, () => outcomeOf(teller.add("a", key("a"))));
    ring.start(1);
    ring.form(2, 3);
    ring.pass(outageMs);
    clockMs = clientMs;
    ring.form(1, 2, 3);
    await reconnect();
    return { outcome: await calls, lines: await teller.all(), sent: ring.messages(1, "command").length };
  }

  it("unless it is within the window", async () => {
    expect(await outcomeAfter(RETRY_WINDOW_MS, RETRY_WINDOW_MS)).toEqual({
      outcome: 1,
      lines: ["a"],
      sent: 1,
    });
  });

  it("after the window has passed on its clock", async () => {
    const outcome = expect.any(OutcomeUnknownError);
    expect(await outcomeAfter(0, RETRY_WINDOW_MS + 1)).toEqual({ outcome, lines: [], sent: 0 });
  });

  it("successfully after the window has passed while its clock stood still", async () => {
    const outcome = expect.any(OutcomeUnknownError);
    expect(await outcomeAfter(RETRY_WINDOW_MS + 1, 0)).toEqual({ outcome, lines: [], sent: 1 });
  });

  it("after its signal has aborted, and reports an unknown outcome", async () => {
    const ring = BankRing.of();
    const { teller, reconnect } = ring.connect(1);
    const controller = new AbortController();
    const { calls } = await held(ring, () =>
      outcomeOf(teller.add("a", { ...key("a"), signal: controller.signal })),
    );
    ring.start(1);
    await reconnect();
    await turns();
    controller.abort();
    ring.form(1, 2, 3);
    expect([await calls, await teller.all()]).toEqual([expect.any(OutcomeUnknownError), []]);
  });

  describe.each(["hangs", "dies"] as const)("that %s", (fault) => {
    function faultyRing() {
      const ring = BankRing.of();
      const attempts: number[] = [];
      ring[fault] = (nodeId: number, { type }: Activity) => type === "command" && attempts.push(nodeId) > 0;
      return { ring, attempts };
    }

    it("on all nodes", async () => {
      const { ring, attempts } = faultyRing();
      const call = watch(ring.teller(1).add("a", key("a")));
      await turns();
      expect(call.outcome).toBeInstanceOf(OutcomeUnknownError);
      await recover(ring);
      expect(attempts).toEqual([1, 2, 3]);
      expect(await ring.allLines()).toEqual(onAllNodes([]));
    });

    it("while the connection is lost, but the program may repeat it", async () => {
      const { ring, attempts } = faultyRing();
      const { teller, reconnect } = ring.connect(1);
      const { calls: call } = await held(ring, () => watch(teller.add("a", key("a"))));
      // The ring delivers the command when the connection has closed.
      await reconnect();
      await turns();
      await recover(ring);
      expect([call.outcome, attempts]).toEqual([expect.any(OutcomeUnknownError), [1, 2, 3]]);
      ring[fault] = () => false;
      expect(await teller.add("a", key("a"))).toBe(1);
    });
  });
});
