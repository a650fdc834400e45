import { describe, expect, it } from "vitest";
import { idleHost } from "../../test/idle-host.ts";
import { LocalReplica } from "./local-replica.ts";
import type { Copy } from "./messages.ts";
import type { Runner, Task } from "./tasks.ts";

const MIB = 2 ** 20;
const ignore = () => undefined;
const voters = [{ nodeId: 1, votes: 1 }];
const epoch = { sequence: 4, round: 1, id: "epoch" };
const release = { version: 1, operations: ["add"] };
const members = [1];
const record = { format: 3, epoch, release, members, voterLists: [voters] };
const copyOf = (baseId: string) =>
  ({ epoch, release, members, applied: 0, baseId, interruption: null }) as Copy;

function setUp(recordText?: string) {
  const { node, host } = idleHost();
  if (recordText !== undefined) host.storage.save(recordText, ignore);
  const tasks: Task[] = [];
  const backlog: boolean[] = [];
  const runner = { run: (task: Task) => void tasks.push(task) } as Runner;
  const replica: LocalReplica = new LocalReplica(host, runner, () => backlog.push(replica.isBacklogFull));
  return {
    node,
    storage: host.storage,
    replica,
    tasks,
    backlog,
    saved: () => JSON.parse(host.storage.load()!),
  };
}

describe("the record", () => {
  it("is read at the start", () => {
    expect(setUp(JSON.stringify(record)).replica.record).toEqual(record);
  });

  it.each([undefined, "{", "{}", '{"format":3}'])("%s counts as none", (text) => {
    expect(setUp(text).replica.record).toBeNull();
  });

  it("of a newer release is refused, whatever fields it has", () => {
    expect(() => setUp('{"format":99}')).toThrow("has format 99");
  });

  it("has the epoch of the accepted copy, and only nodelists with all ids", () => {
    const { replica, saved } = setUp();
    const copy = copyOf("a");
    const results: unknown[] = [];
    expect(() => replica.saveRecord(copy, [], ignore)).toThrow("recorded without its state");
    replica.accept(copy, 0);
    replica.saveRecord(copy, [voters, [{ nodeId: 0, votes: 1 }]], (error) => results.push(error));
    expect([saved(), results]).toEqual([record, [null]]);
  });

  it.each([
    [undefined, []],
    [JSON.stringify(record), [JSON.stringify(record)]],
  ])("is written again only if there is one (%#)", (text, expected) => {
    const { replica, storage } = setUp(text);
    const written: string[] = [];
    const results: unknown[] = [];
    storage.save = (again, done) => {
      written.push(again);
      done(null);
    };
    replica.rewriteRecord((error) => results.push(error));
    expect([written, results]).toEqual([expected, [null]]);
  });
});

it("the time is that of the day until there is a copy, and then only moves forward", () => {
  const { replica, node } = setUp();
  node.startedAtMs = 7000.5;
  node.pass(10);
  const times = [replica.nowMs];
  replica.accept(copyOf("a"), 100);
  for (const observedMs of [50, 200]) {
    replica.observeTime(observedMs);
    times.push(replica.nowMs);
  }
  for (const baseId of ["a", "b"]) {
    replica.accept(copyOf(baseId), 500);
    times.push(replica.nowMs);
  }
  expect(times).toEqual([7010, 110, 200, 200, 510]);
});

it.each<[string, (replica: LocalReplica) => void, string[]]>([
  ["are released once with the same state", (replica) => replica.accept(copyOf("a"), 0), ["output"]],
  ["are dropped with another state", (replica) => replica.accept(copyOf("b"), 0), []],
  ["are dropped with the state machine", (replica) => replica.loseMachine("killed"), []],
])("withheld outputs %s", (_, change, expected) => {
  const { replica } = setUp();
  const outputs: string[] = [];
  replica.releaseWithheld();
  replica.accept(copyOf("a"), 0);
  replica.withhold(() => outputs.push("output"));
  change(replica);
  for (let count = 0; count < 2; count++) replica.releaseWithheld();
  expect(outputs).toEqual(expected);
});

it("the progress of a lost state machine is that of its copy, and outlasts the loss of the next one", () => {
  const { replica } = setUp();
  replica.accept(copyOf("a"), 0);
  replica.completedEntries = 7;
  for (const reason of ["killed", "killed again"]) replica.loseMachine(reason);
  expect(replica.finalProgress.get(1)).toEqual({ nodeId: 1, epochId: "epoch", completed: 7 });
});

describe("tasks", () => {
  it("get their results in order", () => {
    const { replica, tasks } = setUp();
    const results: string[] = [];
    expect(() => replica.completed(null)).toThrow("belongs to no task");
    for (const text of "abcde")
      replica.run({ type: "query", text }, ({ lostEvent }) => results.push(text + lostEvent));
    for (const lostEvent of "12345") replica.completed({ lostEvent });
    expect([tasks.length, results]).toEqual([5, ["a1", "b2", "c3", "d4", "e5"]]);
  });

  it("end with the state machine, and leave no backlog", async () => {
    const { replica, backlog } = setUp();
    const asked = [1, 6, 6, 6].map((size) => replica.ask({ type: "query", text: "x".repeat(size * MIB) }));
    replica.completed({});
    replica.loseMachine("killed");
    expect((await Promise.allSettled(asked)).at(-1)).toMatchObject({ reason: { message: "killed" } });
    expect(backlog).toEqual([true, false]);
    replica.machineRestarted();
    const later = replica.ask({ type: "reset" });
    replica.completed(null);
    expect(await later).toBeNull();
  });

  it("leave the backlog when they are done", () => {
    const { replica, backlog, tasks } = setUp();
    replica.run({ type: "query", text: "x".repeat(17 * MIB) });
    replica.accept(copyOf("a"), 0);
    replica.completed({});
    expect([backlog, tasks[1]]).toEqual([[true, false], { type: "accept" }]);
  });

  it("fill the backlog above 16 MiB, until half of it is done", () => {
    const { replica, backlog } = setUp();
    const states = [16 * MIB, 1, -8 * MIB, -1, -8 * MIB].map((bytes) => {
      replica.addBacklog(bytes);
      return replica.isBacklogFull;
    });
    expect([states, backlog]).toEqual([
      [false, true, true, false, false],
      [true, false],
    ]);
    expect(() => replica.addBacklog(-1)).toThrow("invariant violated");
  });
});

it.each(["ordinary", "unusable"] as const)("a saved copy is announced only if it is usable: %s", (use) => {
  const { replica } = setUp();
  replica.savedHeader = { copy: copyOf("a"), nowMs: 0 };
  replica.savedUse = use;
  expect(replica.saved !== undefined).toBe(use === "ordinary");
});
