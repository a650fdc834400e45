import { constants } from "node:os";
import { describe, expect, it } from "vitest";
import { NO_ERROR } from "../src/protocol/replies.ts";
import { BEAT, OK, policyOf, START, SupervisionHarness } from "./supervision-harness.ts";

const { SIGSEGV } = constants.signals;

describe("quorum (spec services 10.5)", () => {
  it("delays the reply to a start until there is quorum", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "quorum", "cmap") }, { quorate: false });
    await run.write(START);
    run.pass(10_000);
    expect(run.answerHex).toBe("");
    run.supervision.quorumChanged(true);
    await Promise.resolve();
    expect(run.taken().map(({ what }) => what)).toEqual([
      "stopped",
      "instance 1",
      "waiting for quorum",
      "running",
    ]);
    expect(run.answerHex).toBe(OK);
    run.pass(400);
    expect(run.taken()).toEqual([{ atMs: 10_400, what: "signal SIGTERM: missed health check" }]);
  });

  it("warns when quorum is lost, and kills an interval later even if it returns", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "quorum") });
    await run.write(START);
    run.taken();
    run.pass(100);
    run.supervision.quorumChanged(false);
    run.supervision.quorumChanged(false);
    run.pass(100);
    run.supervision.quorumChanged(true);
    await run.write(BEAT);
    run.pass(300);
    expect(run.taken()).toEqual([
      { atMs: 100, what: "signal SIGTERM: quorum lost" },
      { atMs: 500, what: "signal SIGKILL: warning ignored" },
    ]);
  });

  it("kills at once when quorum is lost again after the warning", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "quorum") });
    await run.write(START);
    for (const quorate of [false, true, false]) run.supervision.quorumChanged(quorate);
    expect(run.taken().map(({ what }) => what)).toEqual([
      "instance 1",
      "signal SIGTERM: quorum lost",
      "signal SIGKILL: quorum lost",
    ]);
  });

  it("replaces an instance that dies while waiting for quorum, and does not report it as running", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "quorum", "cmap") }, { quorate: false });
    await run.write(START);
    run.exitBySignal(SIGSEGV);
    expect(run.taken().map(({ what }) => what)).toEqual([
      "stopped",
      "instance 1",
      "waiting for quorum",
      "stopped",
      "instance 2",
    ]);
    expect(run.answerHex).toBe("");
  });

  it("ignores a loss of quorum without the quorum policy", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart") });
    await run.write(START);
    run.supervision.quorumChanged(false);
    expect(run.taken()).toEqual([{ atMs: 0, what: "instance 1" }]);
  });

  it("ignores a loss of quorum before the health checks start", () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "quorum") });
    run.supervision.quorumChanged(false);
    expect(run.taken()).toEqual([{ atMs: 0, what: "instance 1" }]);
  });

  it("detects a loss of quorum while the start is being published in cmap", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "quorum", "cmap") });
    run.cmapError = null;
    await run.write(START);
    run.supervision.quorumChanged(false);
    run.cmapError = NO_ERROR;
    run.confirm();
    expect(run.answerHex).toBe(OK);
    expect(run.taken().at(-1)).toEqual({ atMs: 0, what: "signal SIGTERM: quorum lost" });
  });
});
