import { CsError, NotAppliedError, OutcomeUnknownError } from "@corosync/client";
import { expect, it } from "vitest";
import { callFailureOf } from "./call-failure.ts";

const timeout = new DOMException("", "TimeoutError");

it.each([
  [
    new OutcomeUnknownError("jobs add", "", { cause: timeout }),
    "command",
    3,
    "Timed out waiting for the answer",
  ],
  [new CsError("CS_ERR_LIBRARY", "jobs add"), "command", 3, "may have been applied. Look at the state"],
  [new CsError("CS_ERR_LIBRARY", "jobs add"), "query", 1, "CS_ERR_LIBRARY"],
  [new NotAppliedError("jobs add", "No room."), "command", 1, "No room."],
  [new CsError("CS_ERR_INIT", "jobs add"), "command", 1, "CS_ERR_INIT"],
] as const)("%s of a %s gives the exit code %i", (error, kind, exitCode, text) => {
  expect(callFailureOf(error, { operation: "add", kind, hasKey: false })).toMatchObject({
    exitCode,
    message: expect.stringContaining(text),
    details: { mayBeApplied: exitCode === 3 },
  });
});
