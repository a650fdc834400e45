import { constants } from "node:os";
import { describe, expect, it } from "vitest";
import { NO_ERROR } from "../src/protocol/replies.ts";
import { BEAT, FAILED, OK, policyOf, START, STOP, SupervisionHarness } from "./supervision-harness.ts";

const { SIGINT, SIGKILL, SIGTERM } = constants.signals;
const CS_ERR_LIBRARY = 2;

describe("beyond libsam", () => {
  it("requests health checks in the middle of the interval", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit"), onDemand: true });
    await run.write(START);
    run.pass(200);
    await run.write(BEAT);
    run.pass(400);
    expect(run.taken().slice(1)).toEqual([
      { atMs: 200, what: "check?" },
      { atMs: 400, what: "check?" },
      { atMs: 600, what: "signal SIGTERM: missed health check" },
    ]);
  });

  it("ends with a failure when an instance fails after the last restart", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "cmap"), maxRestarts: 2 });
    for (let instance = 0; instance < 3; instance++) {
      await run.write(START);
      run.exit(1);
    }
    expect(run.end).toEqual({ failed: true, exit: { code: 1, signal: null }, restarts: 2 });
  });

  it("retries a spawn that fails for lack of resources, and counts it as a restart", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart"), maxRestarts: 3 });
    await run.write(START);
    run.exit(1);
    run.supervision.spawnFailed(true);
    run.pass(999);
    expect(run.taken().map(({ what }) => what)).toEqual(["instance 1", "instance 2"]);
    run.pass(1);
    expect(run.taken()).toEqual([{ atMs: 1_000, what: "instance 3" }]);
    run.supervision.spawnFailed(true);
    run.pass(1_000);
    run.supervision.spawnFailed(true);
    expect(run.end).toEqual({ failed: true, exit: null, restarts: 3 });
  });

  it("does not retry the first spawn", () => {
    const first = new SupervisionHarness({ policy: policyOf("restart") });
    first.supervision.spawnFailed(true);
    expect(first.end).toEqual({ failed: false, exit: null, restarts: 0 });
  });

  it("does not retry a spawn that fails for another reason", async () => {
    const other = new SupervisionHarness({ policy: policyOf("restart") });
    await other.write(START);
    other.exit(1);
    other.supervision.spawnFailed(false);
    expect(other.end).toEqual({ failed: true, exit: null, restarts: 1 });
  });

  it("waits for the restart delay", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart"), restartDelayMs: 50 });
    await run.write(START);
    run.exit(1);
    run.pass(50);
    expect(run.taken()).toEqual([
      { atMs: 0, what: "instance 1" },
      { atMs: 50, what: "instance 2" },
    ]);
  });

  it("doubles the restart delay up to its limit, until an instance runs for that long", async () => {
    const run = new SupervisionHarness({
      policy: policyOf("restart"),
      intervalMs: 0,
      maxRestartDelayMs: 500,
    });
    const delaysMs: number[] = [];
    for (const lifetimeMs of [0, 0, 0, 0, 0, 499, 500, 0]) {
      await run.write(START);
      run.pass(lifetimeMs);
      const { instanceId, nowMs } = run;
      run.exit(1);
      while (run.instanceId === instanceId) run.pass(1);
      delaysMs.push(run.nowMs - nowMs);
    }
    expect(delaysMs).toEqual([0, 100, 200, 400, 500, 500, 0, 100]);
  });

  it.for([
    { maxRestartDelayMs: null, expected: [0, 100, 200, 400, 800, 1600, 3200, 6400, 10_000, 0] },
    { maxRestartDelayMs: 300, expected: [0, 100, 200, 300, 300, 300, 300, 300, 300, 300] },
  ])(
    "backs off while cmap refuses each start, with the limit $maxRestartDelayMs",
    async ({ maxRestartDelayMs, expected }) => {
      const run = new SupervisionHarness({ policy: policyOf("restart", "cmap"), maxRestartDelayMs });
      for (let instance = 1; instance <= 10; instance++) {
        run.cmapError = instance === 1 || instance === 10 ? NO_ERROR : CS_ERR_LIBRARY;
        await run.write(START);
        run.exit(1);
        run.pass(run.delaysMs.at(-1)!);
      }
      expect(run.delaysMs).toEqual(expected);
    },
  );

  it("counts exit code 0 of a plain program as a failure if it follows a warning", () => {
    const run = new SupervisionHarness({ policy: policyOf("quit"), plain: true });
    run.pass(400);
    run.exit(0);
    expect(run.end?.failed).toBe(true);
  });

  it("can be terminated during the restart delay", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart"), restartDelayMs: 50 });
    await run.write(START);
    run.exit(1);
    run.supervision.terminate(SIGTERM);
    run.pass(1_000);
    expect(run.taken()).toEqual([
      { atMs: 0, what: "instance 1" },
      { atMs: 0, what: "ended" },
    ]);
  });

  it("treats a plain program as running at once, with a start timeout for its first health check", async () => {
    const run = new SupervisionHarness({
      policy: policyOf("quit", "cmap"),
      plain: true,
      startTimeoutMs: 900,
    });
    run.pass(899);
    run.supervision.heartbeat();
    run.pass(400);
    expect(run.taken()).toEqual([
      { atMs: 0, what: "stopped" },
      { atMs: 0, what: "instance 1" },
      { atMs: 0, what: "running" },
      { atMs: 1_299, what: "signal SIGTERM: missed health check" },
    ]);
  });

  it("does not spawn a plain program before there is quorum", async () => {
    const run = new SupervisionHarness(
      { policy: policyOf("restart", "quorum", "cmap"), plain: true },
      { quorate: false },
    );
    run.pass(10_000);
    expect(run.taken().map(({ what }) => what)).toEqual(["stopped", "waiting for quorum"]);
    run.supervision.quorumChanged(true);
    run.supervision.quorumChanged(false);
    run.exit(0);
    expect(run.taken().map(({ what }) => what)).toEqual([
      "instance 1",
      "running",
      "signal SIGTERM: quorum lost",
      "stopped",
      "waiting for quorum",
    ]);
    run.supervision.terminate(SIGINT);
    expect(run.taken().map(({ what }) => what)).toEqual(["ended"]);
  });

  it("treats only exit code 0 of a plain program as success under quit", () => {
    const failed = [0, 1].map((code) => {
      const run = new SupervisionHarness({ policy: policyOf("quit"), plain: true });
      run.exit(code);
      return run.end?.failed;
    });
    expect(failed).toEqual([false, true]);
  });

  it("forwards every termination request, but only the first sets the kill deadline", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart") });
    await run.write(START);
    run.supervision.terminate(SIGTERM);
    run.pass(300);
    run.supervision.terminate(SIGINT);
    run.pass(300);
    expect(run.taken().slice(1)).toEqual([
      { atMs: 0, what: "signal SIGTERM: shutdown" },
      { atMs: 300, what: "signal SIGINT: shutdown" },
      { atMs: 400, what: "signal SIGKILL: warning ignored" },
    ]);
  });

  it("forwards a termination request, kills when it is ignored, and does not count that as a failure", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "quorum", "cmap") });
    await run.write(START);
    run.taken();
    run.supervision.terminate(SIGTERM);
    await run.write(STOP);
    run.supervision.quorumChanged(false);
    run.pass(400);
    run.exitBySignal(SIGKILL);
    expect(run.taken()).toEqual([
      { atMs: 0, what: "signal SIGTERM: shutdown" },
      { atMs: 0, what: "stopped" },
      { atMs: 400, what: "signal SIGKILL: warning ignored" },
      { atMs: 400, what: "ended" },
    ]);
  });
});

describe.for([{ flags: [] }, { flags: ["cmap"] }] as const)(
  "a stop after a warning, with $flags",
  ({ flags }) => {
    async function warnedAndStopped(recovery: "quit" | "restart", cause = "silence") {
      const run = new SupervisionHarness({ policy: policyOf(recovery, "quorum", ...flags) });
      await run.write(START);
      if (cause === "silence") run.pass(400);
      else run.supervision.quorumChanged(false);
      await run.write(STOP);
      run.pass(10_000);
      expect(run.signalTimesMs).toHaveLength(1);
      return run;
    }

    it.for(["silence", "lost quorum"])("leads to one restart after %s", async (cause) => {
      const run = await warnedAndStopped("restart", cause);
      run.exit(0);
      run.exit(0);
      expect(run.end).toMatchObject({ failed: false, restarts: 1 });
    });

    it("leads to a failure under quit", async () => {
      const run = await warnedAndStopped("quit");
      run.exit(0);
      expect(run.end).toMatchObject({ failed: true, restarts: 0 });
    });

    it.for([
      ["exits", "remove"],
      ["starts again and exits", "leaveFailed"],
      ["marks itself failed", "leaveFailed"],
    ])("decides about the keys if the instance then %s: %s", async ([step, keys]) => {
      const run = await warnedAndStopped("quit");
      if (step === "starts again and exits") await run.write(START);
      if (step === "marks itself failed") run.supervision.markFailed();
      run.exit(0);
      expect(run.keysAtEnd).toBe(keys);
    });

    it("does not overrule a termination request", async () => {
      const run = await warnedAndStopped("restart");
      run.supervision.terminate(SIGTERM);
      run.exit(0);
      expect(run.end).toMatchObject({ failed: false, restarts: 0 });
    });

    it("is forgotten when the instance starts again", async () => {
      const run = await warnedAndStopped("restart");
      await run.write(START);
      await run.write(STOP);
      run.exit(0);
      expect(run.end).toMatchObject({ failed: false, restarts: 0 });
    });
  },
);

describe("while the children of a failed instance remain", () => {
  async function exitedWithChildren() {
    const run = new SupervisionHarness({ policy: policyOf("restart", "cmap"), restartDelayMs: 50 });
    await run.write(START);
    run.taken();
    run.childrenRemain = true;
    run.exit(1);
    return run;
  }

  it.for([10, 900])("the restart waits for its delay and for their end after %i ms", async (ms) => {
    const run = await exitedWithChildren();
    run.pass(ms);
    run.endChildren();
    run.pass(50);
    expect(run.taken()).toEqual([
      { atMs: 0, what: "stopped" },
      { atMs: Math.max(50, ms), what: "instance 2" },
    ]);
  });

  it("a termination request cancels the restart", async () => {
    const run = await exitedWithChildren();
    run.pass(100);
    run.supervision.terminate(SIGTERM);
    run.endChildren();
    expect(run.taken().map(({ what }) => what)).toEqual(["stopped", "ended"]);
  });

  it("their stop is answered, and their commands do not reach cmap", async () => {
    const run = await exitedWithChildren();
    const { touches, answerHex } = run;
    await run.write(BEAT, STOP, FAILED);
    expect(run.answerHex).toBe(answerHex + OK);
    expect(run.touches).toBe(touches);
  });
});

describe("a restarted instance", () => {
  async function restarted(intervalMs: number) {
    const run = new SupervisionHarness(
      { policy: policyOf("restart", "quorum"), intervalMs },
      { quorate: false },
    );
    await run.write(START);
    run.exit(1);
    run.taken();
    return run;
  }

  it.for([
    { intervalMs: 0, atMs: 5_000 },
    { intervalMs: 4_000, atMs: 12_000 },
  ])("is reported once if it has not started after $atMs ms", async ({ intervalMs, atMs }) => {
    const run = await restarted(intervalMs);
    run.pass(100_000);
    expect(run.taken()).toEqual([{ atMs, what: "instance 2 overdue" }]);
  });

  it("is not reported while its start waits for quorum", async () => {
    const run = await restarted(400);
    await run.write(START);
    run.pass(100_000);
    expect(run.taken()).toEqual([]);
  });
});
