import { describe, expect, it, vi } from "vitest";
import { INCARNATION, idleRound, ignore, type RoundOptions, samplePlan } from "../../test/idle-round.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import type { Plan } from "../plan/plan.ts";
import { BACKLOG_BYTES } from "../process/task-queue.ts";
import { callerOf } from "../protocol/caller.ts";
import type { Message } from "../protocol/messages.ts";
import { MAX_BYTES, REQUEST } from "../protocol/requests.ts";
import type { Effects } from "../protocol/tasks.ts";
import { START_POSITION } from "./commit.ts";
import { Serving } from "./serving.ts";

const RECORD_DELAY_MS = 2000;
const OTHER = { nodeId: 2, incarnation: INCARNATION };
const ADD = { options: {}, text: "add 1" };
const COMMAND: Message = { type: "command", number: 1, nowMs: 0, connection: 1, seed: "", ...ADD };
const TICK: Message = { type: "tick", nowMs: 0, seed: "" };

function setUp(options?: RoundOptions, fields?: Partial<Plan>) {
  const setting = idleRound(options);
  const { round, parts, node, replica, calls, answer, connect } = setting;
  const plan = samplePlan(fields);
  const listener = { recorded: ignore, established: ignore, isCongested: () => false };
  replica.accept(plan.copy, 0);
  replica.replaceJournal(["state"], plan.copy);
  const serving = new Serving(round, plan.copy, plan, parts, listener);
  /** Applies and stores the entry that starts the round. */
  const start = (effects: Effects = {}) => {
    serving.start();
    answer({ start: effects });
  };
  /** Reports that node 2 has stored the entries up to `position`, and that all members have received them. */
  const commit = (position: number) => {
    serving.deliver(OTHER, { type: "stored", position, checksum: replica.checksums.at(position)! });
    node.token();
  };
  return { ...setting, serving, listener, start, commit, client: calls.ensureClient(connect()) };
}

describe("a call with an idempotency key", () => {
  it.each([
    ["command", true, true],
    ["command", false, false],
    ["query", true, false],
  ] as const)("that is a %s (requireQuorum: %s) may be repeated: %s", (kind, requireQuorum, expected) => {
    const { serving, client } = setUp({ requireQuorum });
    serving.intake.accept(client, REQUEST[kind], { ...ADD, options: { key: "a" } }, 1);
    expect(client.first?.isRepeatable).toBe(expected);
  });
});

describe("a command", () => {
  it("stays in its connection while a member's backlog is full", () => {
    const { serving, listener, client, node } = setUp();
    listener.isCongested = () => true;
    expect([serving.intake.accept(client, REQUEST.command, ADD, 1), node.sent]).toEqual([false, []]);
  });

  it("is not counted as sent while the send queue is full", () => {
    const { serving, client, node, calls } = setUp();
    node.room = 0;
    serving.intake.accept(client, REQUEST.command, ADD, 1);
    expect(calls.commands.size).toBe(0);
  });

  it("that is too large to multicast is taken from its connection", () => {
    const { serving, client } = setUp();
    expect(serving.intake.accept(client, REQUEST.command, { ...ADD, text: "é".repeat(MAX_BYTES) }, 1)).toBe(
      true,
    );
  });

  it("of an earlier round is deferred although the state has a later command of another node", () => {
    const copy = sampleCopy({ lastCommands: [{ ...OTHER, number: 5 }] });
    const { calls, client, start, commit } = setUp({}, { copy });
    const call = calls.add(client, REQUEST.command, 1);
    calls.addCommand(call, ADD);
    start();
    commit(START_POSITION);
    expect(call.reply?.kind).toBe("deferred");
  });
});

describe("a datagram", () => {
  const datagram = { ring: 4, round: 1, incarnation: INCARNATION, number: 1 };

  it("that answers a question does not report a stored entry", () => {
    const { serving, node, start } = setUp();
    start();
    serving.receiveDatagram(OTHER, { ...datagram, type: "answer" });
    node.token();
    expect(serving.isEstablished).toBe(false);
  });

  it("that reports a stored entry does not confirm a query", () => {
    const { serving, client, answer } = setUp();
    serving.intake.accept(client, REQUEST.query, { options: {}, text: "all " }, 1);
    const query = client.first!;
    answer({ query: { reply: { kind: "result", text: "" } } });
    serving.receiveDatagram(OTHER, { ...datagram, type: "stored" });
    expect(query.reply).toBeNull();
    serving.receiveDatagram(OTHER, { ...datagram, type: "answer" });
    expect(query.reply?.kind).toBe("result");
  });
});

describe("the record", () => {
  it("is brought up to date once, some time after entries have been stored", () => {
    const { serving, replica, node, start, answer } = setUp();
    start();
    const save = vi.spyOn(replica, "saveRecord");
    for (let count = 0; count < 2; count++) {
      serving.deliver(OTHER, TICK);
      answer({ tick: {} });
    }
    node.pass(RECORD_DELAY_MS);
    expect(save.mock.calls).toMatchObject([[{ applied: 3 }]]);
  });

  it("is not brought up to date for an entry that is stored after its round has ended", () => {
    const { serving, replica, node, start, answer } = setUp();
    start();
    serving.deliver(OTHER, TICK);
    serving.end();
    answer({ tick: {} });
    node.pass(RECORD_DELAY_MS);
    expect(replica.record?.applied).toBe(START_POSITION);
  });

  it.each([
    ["a proposed cluster id", "id", false, 2],
    ["a recorded cluster id", "id", true, 1],
    ["no cluster id", undefined, false, 1],
  ])(
    "of a state with %s is written again at the commit only if that changes it",
    (_, clusterId, isIdRecorded, count) => {
      const { replica, start, commit } = setUp({}, { copy: sampleCopy({ clusterId }), isIdRecorded });
      const save = vi.spyOn(replica, "saveRecord");
      start();
      commit(START_POSITION);
      expect(save).toHaveBeenCalledTimes(count);
    },
  );
});

it("a round that has ended is not established by the release of its withheld outputs", () => {
  const { serving, replica, start } = setUp();
  start();
  serving.end();
  replica.releaseWithheld();
  expect(serving.isEstablished).toBe(false);
});

it("the start of a round reports the callers of this node that are no longer connected", () => {
  const { self, client, sent, start } = setUp();
  const closed = callerOf(self, 0);
  start({ callers: [callerOf(self, client.connection.id), closed, callerOf(OTHER, 0)] });
  expect(sent.filter(({ type }) => type === "callerLeft")).toMatchObject([{ caller: closed }]);
});

describe("events", () => {
  it.each([
    ["another node's command", COMMAND],
    ["a timer", TICK],
  ])("of %s reach only the clients that had subscribed at the delivery", (_, message) => {
    const { serving, subscribers, connect, start, commit, answer } = setUp();
    const [earlier, subscriber] = [connect(), connect()];
    start();
    subscribers.add(earlier);
    serving.deliver(OTHER, message);
    subscribers.add(subscriber);
    answer({ [message.type]: { events: ["event"] } });
    commit(2);
    expect([earlier.events.length, subscriber.events.length]).toEqual([1, 0]);
  });

  it("count towards the backlog until they are committed", () => {
    const { serving, subscribers, connect, tasks, start, answer } = setUp();
    subscribers.add(connect());
    start();
    serving.deliver(OTHER, TICK);
    answer({ tick: { events: ["x".repeat(BACKLOG_BYTES)] } });
    expect(tasks.isBacklogFull).toBe(true);
  });
});

describe("a serving round asserts that", () => {
  /** Makes the commit release every output at once, as a faulty commit might. */
  const releaseAtOnce = ({ commit }: Serving) => Object.assign(commit, { after: (_, output) => output() });

  it("no event leaves before its entry is committed", () => {
    const { serving, subscribers, connect, start, commit, answer } = setUp();
    subscribers.add(connect());
    start();
    commit(START_POSITION);
    releaseAtOnce(serving);
    serving.deliver(OTHER, TICK);
    expect(() => answer({ tick: { events: ["event"] } })).toThrow(
      "entry 2 is revealed, but the committed position is 1",
    );
  });

  it("no query is answered before the entries that it has seen are committed", () => {
    const { serving, client, start, answer } = setUp();
    start();
    releaseAtOnce(serving);
    serving.intake.accept(client, REQUEST.query, { options: { local: true }, text: "all " }, 1);
    expect(() => answer({ query: { reply: { kind: "result", text: "" } } })).toThrow("entry 1 is revealed");
  });

  it("it accepts no calls before its start is committed", () => {
    const { serving, start } = setUp();
    releaseAtOnce(serving);
    expect(start).toThrow("serves before its start is committed");
  });

  it("its first entry is the start", () => {
    expect(() => setUp().serving.deliver(OTHER, TICK)).toThrow("entry 1 of a round has the type tick");
  });

  it("no entry follows its end", () => {
    const { serving, start } = setUp();
    start();
    serving.end();
    expect(() => serving.deliver(OTHER, TICK)).toThrow("is applied after its round");
  });

  it("the description of its copy skips no entry", () => {
    const { serving, start, answer } = setUp();
    start();
    serving.copy.applied = 0;
    serving.deliver(OTHER, TICK);
    expect(() => answer({ tick: {} })).toThrow("entry 2 is applied after entry 0");
  });

  it("no entry goes into the journal of another copy", () => {
    const { serving, replica, start, answer } = setUp();
    start();
    serving.deliver(OTHER, TICK);
    replica.copy = sampleCopy();
    expect(() => answer({ tick: {} })).toThrow("is added to the journal of another copy");
  });
});
