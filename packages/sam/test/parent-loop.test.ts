import { constants } from "node:os";
import { describe, expect, it } from "vitest";
import { encodeCommand } from "../src/protocol/commands.ts";
import { BEAT, FAILED, OK, policyOf, START, STOP, SupervisionHarness } from "./supervision-harness.ts";

const { SIGKILL, SIGUSR1 } = constants.signals;

describe("the table of the parent loop (spec services 10.4)", () => {
  it("applies no timeout before a start, and ends when the instance exits", async () => {
    for (const recovery of ["quit", "restart"] as const) {
      const run = new SupervisionHarness({ policy: policyOf(recovery) });
      run.pass(10_000);
      await run.write(BEAT, STOP);
      run.exit(4);
      expect(run.taken()).toEqual([
        { atMs: 0, what: "instance 1" },
        { atMs: 10_000, what: "ended" },
      ]);
      expect(run.end).toEqual({ failed: false, exit: { code: 4, signal: null }, restarts: 0 });
    }
  });

  it("warns after an interval of silence, kills after another, and starts the next instance", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart"), intervalMs: 500, killAfterMs: 500 });
    await run.write(START);
    run.pass(1_200);
    run.supervision.channelClosed();
    run.exitBySignal(SIGKILL);
    await run.write(START);
    expect(run.taken()).toEqual([
      { atMs: 0, what: "instance 1" },
      { atMs: 500, what: "signal SIGTERM: missed health check" },
      { atMs: 1_000, what: "signal SIGKILL: warning ignored" },
      { atMs: 1_200, what: "instance 2" },
    ]);
    run.pass(500);
    expect(run.taken()).toEqual([{ atMs: 1_700, what: "signal SIGTERM: missed health check" }]);
  });

  it("keeps an instance that sends heartbeats, and counts any command as one", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit") });
    await run.write(START);
    const storeOneByte = [...encodeCommand.storeData(1), 7];
    const changeWarnSignal = [...encodeCommand.setWarnSignal(SIGUSR1)];
    for (const command of [[BEAT], storeOneByte, changeWarnSignal, [START], [BEAT]]) {
      run.pass(399);
      await run.write(...command);
    }
    expect(run.taken()).toEqual([{ atMs: 0, what: "instance 1" }]);
    run.pass(400);
    expect(run.taken()).toEqual([{ atMs: 2_395, what: "signal SIGUSR1: missed health check" }]);
  });

  it("ignores unknown bytes and does not count them as heartbeats", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit") });
    await run.write(START);
    run.pass(300);
    await run.write(0xff, 0x06, 0x80);
    run.pass(100);
    expect(run.taken()).toContainEqual({ atMs: 400, what: "signal SIGTERM: missed health check" });
  });

  it("kills an instance that ignores the warning but sends heartbeats, unlike C", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart") });
    await run.write(START);
    run.pass(400);
    for (let beat = 0; beat < 3; beat++) {
      await run.write(BEAT);
      run.pass(100);
    }
    run.pass(100);
    expect(run.taken().at(-1)).toEqual({ atMs: 800, what: "signal SIGKILL: warning ignored" });
  });

  it("lets a warned instance stop its health checks, and kills it at once at its next failure", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart") });
    await run.write(START);
    run.pass(400);
    await run.write(STOP);
    run.pass(10_000);
    expect(run.taken().at(-1)).toEqual({ atMs: 400, what: "signal SIGTERM: missed health check" });
    await run.write(START);
    run.pass(300);
    await run.write(BEAT);
    run.pass(400);
    expect(run.taken()).toEqual([{ atMs: 11_100, what: "signal SIGKILL: missed health check" }]);
  });

  it("has no timeout with interval 0, but an exit is still a failure", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart"), intervalMs: 0, killAfterMs: 5_000 });
    await run.write(START);
    run.pass(1_000_000);
    run.exit(0);
    expect(run.taken().map(({ what }) => what)).toEqual(["instance 1", "instance 2"]);
  });

  it("ignores stop when stopped and start when started, without a reply", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "cmap") });
    await run.write(STOP);
    expect(run.answerHex).toBe("");
    await run.write(START);
    await run.write(START);
    expect(run.answerHex).toBe(OK);
  });

  it("treats a closed channel as a failure only after a start", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit") });
    run.supervision.channelClosed();
    run.pass(10_000);
    expect(run.taken()).toEqual([{ atMs: 0, what: "instance 1" }]);
    const other = new SupervisionHarness({ policy: policyOf("quit") });
    await other.write(START);
    other.supervision.channelClosed();
    other.pass(400);
    expect(other.taken().slice(1)).toEqual([
      { atMs: 0, what: "signal SIGTERM: channel closed" },
      { atMs: 400, what: "signal SIGKILL: warning ignored" },
    ]);
  });

  it("kills an instance that marks itself failed, and starts no other", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "cmap") });
    await run.write(FAILED);
    run.exitBySignal(SIGKILL);
    expect(run.taken().map(({ what }) => what)).toEqual([
      "stopped",
      "instance 1",
      "signal SIGKILL: marked failed",
      "ended, failed",
    ]);
    // Marking a failure must not switch on the quorum policy, so a loss of quorum has no effect.
    run.supervision.quorumChanged(false);
    expect(run.taken()).toEqual([]);
  });
});
