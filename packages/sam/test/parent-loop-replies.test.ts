import { describe, expect, it } from "vitest";
import { DATA, policyOf, START, STOP, SupervisionHarness, WARN } from "./supervision-harness.ts";

describe("replies", () => {
  it("from cmap for the previous instance are ignored", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "cmap") });
    run.cmapError = null;
    await run.write(START);
    run.exit(1);
    await run.write(START);
    run.supervision.statePublished(1, 0);
    expect(run.answerHex).toBe("");
    run.cmapError = 0;
    run.confirm();
    expect(run.answerHex).toBe("00");
  });

  it("keep the order of the commands, and wait behind a pending start", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "quorum") }, false);
    await run.write(START, WARN, 255, 0, 0, 0);
    expect(run.answerHex).toBe("");
    run.supervision.quorumChanged(true);
    expect(run.answerHex).toBe("000107000000");
  });

  it("above the queue limit fail the instance", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "quorum") }, false);
    await run.write(START);
    for (let i = 0; i < 65; i++) await run.write(WARN, 15, 0, 0, 0);
    expect(run.taken().at(-1)).toEqual([0, "signal 15: protocol broken"]);
    run.supervision.quorumChanged(true);
    expect(run.answers).toHaveLength(65);
  });

  it("report cmap's errors: a start leaves the instance stopped, a stop leaves it started", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "cmap") });
    run.cmapError = 11;
    await run.write(START);
    expect(run.answerHex).toBe("010b000000");
    run.pass(1_000);
    run.cmapError = 0;
    await run.write(START);
    run.cmapError = 11;
    await run.write(STOP);
    expect(run.answerHex).toBe("010b000000" + "00" + "010b000000");
    run.taken();
    run.pass(400);
    expect(run.taken()).toEqual([[1_400, "signal 15: missed health check"]]);
  });

  it("reject oversized data and invalid signals", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit") });
    await run.write(DATA, 2, 0, 0, 0, 0, 0, 0, 0, 65, 66);
    await run.write(WARN, 65, 0, 0, 0);
    await run.write(DATA, 1, 0, 0, 4, 0, 0, 0, 0);
    expect(run.answerHex).toBe("00" + "0107000000" + "011a000000");
    expect([...run.supervision.data]).toEqual([65, 66]);
    expect(run.supervision.warnSignal).toBe(15);
  });
});
