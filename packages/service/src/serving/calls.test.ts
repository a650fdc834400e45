import { responseHeader } from "@corosync/engine";
import { csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { idleHost } from "../../test/idle-host.ts";
import { decodeText, REPLY_CODES, REQUEST } from "../protocol/requests.ts";
import { Calls, NOT_REPEATED, refusalOf } from "./calls.ts";

const result = (text: string) => ({ kind: "result", text }) as const;

function setUp() {
  const connection = idleHost().connect();
  const room = { freed: 0 };
  const calls = new Calls(() => room.freed++);
  /** Takes the responses, each as its kind and the end of its text. */
  const responses = () =>
    connection.responses.splice(0).map((span) => {
      const { error } = responseHeader.decode(span.copy());
      const [kind] = Object.entries(REPLY_CODES).find(
        ([, code]) => code !== null && csErrorCode(code) === error,
      ) ?? ["result"];
      return `${kind} ${decodeText(span.subarray(responseHeader.size)).split(" ").at(-1)}`;
    });
  return { calls, client: calls.ensureClient(connection), room, responses };
}

it("a connection is one client, which has sent nothing at first", () => {
  const { calls, client } = setUp();
  expect(calls.ensureClient(client.connection)).toBe(client);
  expect(client).toMatchObject({ isDeferred: false, hasSentCommands: false });
});

it("each call gets its first reply, in the order of the calls", () => {
  const { calls, client, responses, room } = setUp();
  const [a, b, c] = [0, 1, 2].map(() => calls.add(client, REQUEST.query, 1));
  for (const text of ["b", "again"]) calls.answer(b!, result(text));
  expect(responses()).toEqual([]);
  calls.answer(a!, result("a"));
  const d = calls.add(client, REQUEST.query, 1);
  calls.answer(d, result("d"));
  calls.answer(c!, result("c"));
  calls.answer(calls.add(client, REQUEST.query, 1), result("é".repeat(600_000)));
  expect(responses()).toEqual(["result a", "result b", "result c", "result d", "unsendable serialized."]);
  expect([client.isDeferred, room.freed]).toEqual([false, 0]);
});

it.each([
  ["calls", REQUEST.command, 16_384, 0],
  ["bytes", REQUEST.command, 8, 2 ** 20],
  ["queries", REQUEST.query, 64, 0],
])("there is a limit on %s, and room again when they are answered", (_, id, count, bytes) => {
  const { calls, client, room } = setUp();
  const [first, second] = Array.from({ length: count - 1 }, () => calls.add(client, id, bytes));
  expect(calls.isFull).toBe(false);
  calls.add(client, id, bytes);
  calls.answer(second!, result(""));
  expect([calls.isFull, room.freed]).toEqual([true, 0]);
  calls.answer(first!, result(""));
  expect([calls.isFull, room.freed]).toEqual([false, 1]);
});

it("a stop waits for a query, but not for a wait request", () => {
  const { calls, client } = setUp();
  const [query] = [REQUEST.query, REQUEST.wait].map((id) => calls.add(client, id, 1));
  let count = 0;
  calls.whenFinished(() => count++);
  expect(count).toBe(0);
  for (let again = 0; again < 2; again++) calls.answer(query!, result(""));
  expect(count).toBe(1);
  calls.whenFinished(() => count++);
  expect(count).toBe(2);
});

describe("open calls", () => {
  function withOpenCalls() {
    const setting = setUp();
    const { calls, client } = setting;
    for (let count = 0; count < 2; count++)
      calls.addCommand(calls.add(client, REQUEST.command, 1), { options: {}, text: "add 1" });
    for (const id of [REQUEST.query, REQUEST.wait]) calls.add(client, id, 1);
    return setting;
  }

  it("begin with commands that are numbered, and not yet ordered", () => {
    const { calls, client } = withOpenCalls();
    expect([...calls.commands.keys()]).toEqual([1, 2]);
    expect(client).toMatchObject({
      hasSentCommands: true,
      awaited: { number: 2, isOrdered: false, queries: [] },
    });
  });

  it("of an earlier round are deferred, unless they may have been applied", () => {
    const { calls, client, responses } = withOpenCalls();
    calls.abandon(({ number }) => number === 1, "why");
    expect(responses()).toEqual(["outcomeUnknown why", "deferred why", "deferred why"]);
    expect([calls.commands.size, client.awaited, client.isDeferred]).toEqual([0, null, true]);
  });

  it("fail with the process only if they are queries", () => {
    const { calls, responses } = withOpenCalls();
    calls.failQueries("killed");
    calls.abandon(() => true, "why");
    expect(responses()).toEqual(["outcomeUnknown why", "outcomeUnknown why", "stopped killed"]);
  });

  it("are finished once the commands are abandoned", () => {
    const { calls } = withOpenCalls();
    let count = 0;
    calls.whenFinished(() => count++);
    calls.failQueries("killed");
    expect(count).toBe(0);
    calls.abandon(() => true, "why");
    expect(count).toBe(1);
  });

  it("end with their connection", () => {
    const { calls, client, responses } = withOpenCalls();
    calls.remove(client);
    expect([calls.clients.size, responses()]).toEqual([
      0,
      Array.from({ length: 4 }, () => "outcomeUnknown closed."),
    ]);
  });
});

it.each([
  [undefined, "stopped killed"],
  [true, "deferred why"],
])(
  "a call whose schema is running when the process dies (the cause is known: %s) gets %s",
  (isCauseKnown, response) => {
    const { calls, client, responses } = setUp();
    calls.add(client, REQUEST.command, 1).isValidating = true;
    calls.failQueries("killed", isCauseKnown);
    calls.abandon(() => true, "why");
    expect(responses()).toEqual([response]);
  },
);

describe("a command with an idempotency key that may have been applied", () => {
  const requestOf = (name: string, key: string, options = {}) => ({
    options: { key, ...options },
    text: `${name} 1`,
  });
  const repeatOf = (name: string, key: string) => requestOf(name, key, { firstSentMs: 0 });

  /** Abandons one command for each pair of a name and a key, after the command "hang" has hung. */
  function afterHang(...commands: [name: string, key: string][]) {
    const setting = setUp();
    const { calls, client } = setting;
    for (const command of commands)
      calls.addCommand(calls.add(client, REQUEST.command, 1, true), requestOf(...command));
    calls.abandon(() => true, "why", "hang");
    return setting;
  }

  it("may be repeated, unless a command of its name has hung", () => {
    const { responses } = afterHang(["add", "a"], ["hang", "a"]);
    expect(responses()).toEqual(["repeatable why", "outcomeUnknown why"]);
  });

  it("is not overtaken by its client's later calls", () => {
    expect(afterHang(["add", "a"]).client.isDeferred).toBe(true);
  });

  it("is a suspect only if it may have hung, and the client repeats it by itself", () => {
    const { calls } = afterHang(["add", "a"], ["hang", "a"]);
    const requests = [
      repeatOf("hang", "a"),
      requestOf("hang", "a"),
      repeatOf("hang", "b"),
      repeatOf("add", "a"),
    ];
    expect(requests.map((request) => calls.repeatsSuspect(request))).toEqual([true, false, false, false]);
  });

  it("has an unknown outcome if it is not repeated", () => {
    const { calls, client, responses } = setUp();
    calls.answer(calls.add(client, REQUEST.command, 1, true), NOT_REPEATED);
    expect(responses()).toEqual(["outcomeUnknown process."]);
  });

  it("stays a suspect until as many newer suspects exist as calls can be open", () => {
    const { calls, client } = setUp();
    const call = calls.add(client, REQUEST.command, 1, true);
    for (let key = 0; key <= 16_384; key++) calls.addCommand(call, requestOf("hang", `${key}`));
    calls.abandon(() => false, "why", "hang");
    expect(["0", "1"].map((key) => calls.repeatsSuspect(repeatOf("hang", key)))).toEqual([false, true]);
  });
});

it.each([
  [{ state: "serving" }, ["result "]],
  [{ state: "waiting", reason: "known" }, []],
  [{ state: "waiting", reason: "new" }, ["deferred new"]],
  [{ state: "stopped", reason: "known" }, ["stopped known"]],
] as const)("a wait is answered at most once when the service is %o", (availability, expected) => {
  const { calls, client, responses } = setUp();
  client.wait = { call: calls.add(client, REQUEST.wait, 1), reason: "known" };
  for (let count = 0; count < 2; count++) calls.answerWait(client, availability);
  expect([responses(), client.wait === null]).toEqual([expected, expected.length > 0]);
});

it("a client that was given no reason is told when the service serves", () => {
  const { calls, client, responses } = setUp();
  client.wait = { call: calls.add(client, REQUEST.wait, 1), reason: "" };
  calls.answerWait(client, { state: "serving" });
  expect(responses()).toEqual(["result "]);
});

it("a call behind a deferred one is deferred although the service serves", () => {
  expect(refusalOf({ state: "serving" })).toEqual({
    kind: "deferred",
    text: expect.stringContaining("earlier"),
  });
});
