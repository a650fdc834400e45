import { constants } from "node:os";
import { describe, expect, it } from "vitest";
import { encodeCommand, MAX_STORED_BYTES } from "../src/protocol/commands.ts";
import { NO_ERROR } from "../src/protocol/replies.ts";
import { OK, policyOf, START, STOP, SupervisionHarness } from "./supervision-harness.ts";

const { SIGTERM } = constants.signals;
const CS_ERR_ACCESS = 11;
const MAX_HELD_REPLIES = 64;
const MAX_SIGNAL = 64;

// Error replies in hexadecimal: the frame type 01, then the `cs_error_t` as a little-endian i32.
const INVALID_PARAM = "0107000000";
const ACCESS = "010b000000";
const TOO_BIG = "011a000000";

describe("replies", () => {
  it("from cmap for the previous instance are ignored", async () => {
    const run = new SupervisionHarness({ policy: policyOf("restart", "cmap") });
    run.cmapError = null;
    await run.write(START);
    run.exit(1);
    await run.write(START);
    const firstPublication = 1;
    run.supervision.statePublished(firstPublication, NO_ERROR);
    expect(run.answerHex).toBe("");
    run.cmapError = NO_ERROR;
    run.confirm();
    expect(run.answerHex).toBe(OK);
  });

  it("keep the order of the commands, and wait behind a pending start", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "quorum") }, { quorate: false });
    await run.write(START, ...encodeCommand.setWarnSignal(255));
    expect(run.answerHex).toBe("");
    run.supervision.quorumChanged(true);
    expect(run.answerHex).toBe(OK + INVALID_PARAM);
  });

  it("above the queue limit fail the instance", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "quorum") }, { quorate: false });
    await run.write(START);
    for (let i = 0; i < MAX_HELD_REPLIES + 1; i++) await run.write(...encodeCommand.setWarnSignal(SIGTERM));
    expect(run.taken().at(-1)).toEqual({ atMs: 0, what: "signal SIGTERM: protocol broken" });
    run.supervision.quorumChanged(true);
    expect(run.answers).toHaveLength(MAX_HELD_REPLIES + 1);
  });

  it("report cmap's errors: a start leaves the instance stopped, a stop leaves it started", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit", "cmap") });
    run.cmapError = CS_ERR_ACCESS;
    await run.write(START);
    expect(run.answerHex).toBe(ACCESS);
    run.pass(1_000);
    run.cmapError = NO_ERROR;
    await run.write(START);
    run.cmapError = CS_ERR_ACCESS;
    await run.write(STOP);
    expect(run.answerHex).toBe(ACCESS + OK + ACCESS);
    run.taken();
    run.pass(400);
    expect(run.taken()).toEqual([{ atMs: 1_400, what: "signal SIGTERM: missed health check" }]);
  });

  it("reject oversized data, and keep what was stored", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit") });
    await run.write(...encodeCommand.storeData(2), 65, 66);
    await run.write(...encodeCommand.storeData(MAX_STORED_BYTES + 1));
    expect(run.answerHex).toBe(OK + TOO_BIG);
    expect([...run.supervision.data]).toEqual([65, 66]);
  });

  it("reject an invalid signal, and keep the one that was set", async () => {
    const run = new SupervisionHarness({ policy: policyOf("quit") });
    await run.write(...encodeCommand.setWarnSignal(MAX_SIGNAL + 1));
    expect(run.answerHex).toBe(INVALID_PARAM);
    expect(run.supervision.warnSignal).toBe(SIGTERM);
  });
});
