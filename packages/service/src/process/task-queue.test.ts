import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, expect, it } from "vitest";
import type { Task } from "../protocol/tasks.ts";
import type { Runner } from "./runner.ts";
import { backlogBytesOf, TaskQueue } from "./task-queue.ts";

const MIB = 2 ** 20;

function setUp() {
  /** The text or the type of each task that the runner has received. */
  const sent: string[] = [];
  const results: string[] = [];
  const backlog: boolean[] = [];
  const run = (task: Task, canWait = false) =>
    void sent.push(("text" in task ? task.text : task.type) + (canWait ? " can wait" : ""));
  const tasks: TaskQueue = new TaskQueue({ run } as Runner, () => backlog.push(tasks.isBacklogFull));
  const ask = (text: string) =>
    tasks.run({ type: "query", text }, ({ lostEvent }) => results.push(text[0]! + lostEvent));
  const answer = (texts: string) => tasks.completed(Array.from(texts, (lostEvent) => ({ lostEvent })));
  return { tasks, sent, results, backlog, ask, answer };
}

describe("tasks", () => {
  it("get their results in order", () => {
    const { tasks, sent, results, ask, answer } = setUp();
    expect(() => tasks.completed([null])).toThrow("belongs to no task");
    for (const text of "abcde") ask(text);
    for (const texts of ["1", "23"]) answer(texts);
    ask("f");
    answer("456");
    expect([sent.join(""), results]).toEqual(["abcdef", ["a1", "b2", "c3", "d4", "e5", "f6"]]);
  });

  it("are freed when they are done", { tags: "slow" }, async () => {
    const { tasks } = setUp();
    const task = new WeakRef<Task>({ type: "ping" });
    tasks.run(task.deref()!);
    tasks.completed([null]);
    // The target of a new WeakRef stays alive until the end of the turn.
    await new Promise(setImmediate);
    setFlagsFromString("--expose-gc");
    runInNewContext("gc")();
    expect([task.deref(), tasks.isBacklogFull]).toEqual([undefined, false]);
  });

  it("tell the runner whether they can wait", () => {
    const { tasks, sent } = setUp();
    tasks.run({ type: "ping" }, undefined, true);
    expect(sent).toEqual(["ping can wait"]);
  });

  it("end with the state machine, leave no backlog, and are ignored until the restart", () => {
    const { tasks, results, backlog, ask, answer } = setUp();
    for (const size of [1, 24, 24, 24]) ask("x".repeat(size * MIB));
    answer("1");
    tasks.loseMachine();
    ask("meanwhile");
    expect(backlog).toEqual([true, false]);
    tasks.machineRestarted();
    ask("later");
    answer("2");
    expect(results).toEqual(["x1", "l2"]);
    expect(() => tasks.addBacklog(-1)).toThrow("has -1 bytes");
  });

  it.each(["run", "repeat"] as const)(
    "get no further results if a callback of %s loses the machine",
    (method) => {
      const { tasks, results, ask, answer } = setUp();
      tasks[method]({ type: "ping" }, () => {
        tasks.loseMachine();
        return null;
      });
      ask("a");
      answer("12");
      tasks.machineRestarted();
      ask("b");
      answer("3");
      expect(results).toEqual(["b3"]);
    },
  );
});

describe("a repeated task", () => {
  it("is not overtaken by later tasks", () => {
    const { tasks, sent, results, ask, answer } = setUp();
    ask("a");
    for (const text of ["first", "second"])
      tasks.repeat({ type: "query", text }, ({ lostEvent }) =>
        lostEvent === "+" ? { type: "query", text } : null,
      );
    ask("b");
    answer("1+");
    answer("+");
    expect(sent.splice(0)).toEqual(["a", "first", "first", "first"]);
    answer(".");
    expect(sent.splice(0)).toEqual(["second"]);
    answer(".");
    answer("2");
    expect([sent, results]).toEqual([["b"], ["a1", "b2"]]);
    expect(() => tasks.addBacklog(-1)).toThrow("has -1 bytes");
  });

  it("does not hold up the tasks of the next state machine", () => {
    const { tasks, sent, ask } = setUp();
    tasks.repeat({ type: "write", id: 1 }, () => ({ type: "write", id: 1 }));
    ask("lost");
    tasks.loseMachine();
    tasks.machineRestarted();
    ask("later");
    expect(sent).toEqual(["write", "later"]);
  });
});

describe("the backlog", () => {
  it("loses a task when the task is done", () => {
    const { backlog, ask, answer } = setUp();
    ask("x".repeat(65 * MIB));
    ask("a");
    answer("1");
    expect(backlog).toEqual([true, false]);
  });

  it("is full above 64 MiB, until half of it is done", () => {
    const { tasks, backlog } = setUp();
    const states = [64 * MIB, 1, -32 * MIB, -1, -32 * MIB].map((bytes) => {
      tasks.addBacklog(bytes);
      return tasks.isBacklogFull;
    });
    expect([states, backlog]).toEqual([
      [false, true, true, false, false],
      [true, false],
    ]);
    expect(() => tasks.addBacklog(-1)).toThrow("invariant violated");
  });

  it("counts the text of a piece that is being read", () => {
    const read: Task = { type: "read", source: 0, piece: { type: "piece", text: "abc" } };
    expect(backlogBytesOf(read) - backlogBytesOf({ type: "ping" })).toBe(3);
  });
});
