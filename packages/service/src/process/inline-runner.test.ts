import { describe, expect, it, vi } from "vitest";
import { idleHost } from "../../test/idle-host.ts";
import type { Effects } from "../protocol/tasks.ts";
import { InlineRunner } from "./inline-runner.ts";

/** A started runner. Each of its machines answers a query with its own number and the query's text. */
function setUp(delayMs?: () => number) {
  const { node, host } = idleHost();
  const heard: unknown[] = [];
  const machineRuns = vi.fn();
  let machines = 0;
  const runner = new InlineRunner(() => {
    const number = ++machines;
    return {
      run(task) {
        machineRuns();
        return { reply: { kind: "result", text: `${number} ${"text" in task && task.text}` } };
      },
    };
  }, delayMs);
  runner.start(
    {
      completed: (results) => heard.push(...results.map((result) => (result as Effects).reply?.text)),
      stalled: () => undefined,
      uncaught: (text) => heard.push(text),
      failed: (reason) => heard.push(reason),
      restarted: () => heard.push("restarted"),
    },
    host,
  );
  const run = (text: string) => runner.run({ type: "query", text });
  return { node, runner, heard, run, machineRuns };
}

describe("a runner in the ring's thread", () => {
  it("reports results in order, and never within run", () => {
    const { node, heard, run } = setUp();
    run("a");
    run("b");
    expect(heard).toEqual([]);
    node.pass(0);
    expect(heard).toEqual(["1 a", "1 b"]);
  });

  it("delays each batch of tasks once", () => {
    const { node, heard, run } = setUp(() => 10);
    run("a");
    node.pass(5);
    run("b");
    node.pass(5);
    run("c");
    node.pass(9);
    expect(heard).toEqual(["1 a", "1 b"]);
  });

  it("fails once, and then runs only the tasks that follow its restart", () => {
    const { node, runner, heard, run } = setUp();
    run("pending");
    runner.fail("killed");
    runner.fail("killed again");
    run("meanwhile");
    runner.restart();
    run("new");
    node.pass(0);
    expect(heard).toEqual(["killed", "restarted", "2 new"]);
  });

  it("neither runs nor reports the rest of a batch in which it fails", () => {
    const { node, runner, heard, run, machineRuns } = setUp();
    machineRuns.mockImplementation(() => runner.fail("killed"));
    run("a");
    run("b");
    node.pass(0);
    expect([heard, machineRuns.mock.calls.length]).toEqual([["killed"], 1]);
  });

  it("reports nothing after its stop", () => {
    const { node, runner, heard, run } = setUp();
    run("pending");
    runner.stop();
    run("late");
    node.pass(0);
    runner.fail("killed");
    runner.restart();
    expect(heard).toEqual([]);
  });
});
