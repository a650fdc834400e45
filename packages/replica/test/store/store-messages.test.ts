import { setImmediate as nextTurn } from "node:timers/promises";
import { CsError } from "@corosync/engine";
import { EVENT_BYTES } from "@corosync/engine/internal";
import { expect, it, vi } from "vitest";
import { Outbox, restoreError, saveError, sizeOfChange } from "../../src/store/store-messages.ts";
import { errorWith } from "../coded-errors.ts";

it("sends no empty message after an early flush", async () => {
  const send = vi.fn();
  const outbox = new Outbox(send);
  outbox.post("message");
  outbox.flush();
  await nextTurn();
  expect(send.mock.calls).toEqual([[["message"]]]);
});

it("keeps the code of an error's cause on its way between threads", () => {
  const error = new CsError("CS_ERR_FAILED_OPERATION", "store", { cause: errorWith("EIO") });
  expect(restoreError(structuredClone(saveError(error))).cause).toMatchObject({ code: "EIO" });
});

it("counts two bytes for each character of a change", () => {
  const change = { type: "set", key: "key", value: "value", was: "was", revision: 1 } as const;
  expect(sizeOfChange(change)).toBe(EVENT_BYTES + 2 * "keyvaluewas".length);
});
