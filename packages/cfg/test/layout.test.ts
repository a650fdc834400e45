import { describeSchemas, LAYOUT_ADVICE, pinnedLayout } from "@corosync/lab-process";
import { expect, it } from "vitest";
import {
  DECLINE,
  OUTCOME,
  PROPOSAL,
  RING_MESSAGE,
  ROLLOUT_FORMATS,
  STAMP,
  STATE,
} from "../src/rollout/messages.ts";

it("keeps the layout of the rollout's messages while the format number stays the same", () => {
  const lines = describeSchemas({ STAMP, DECLINE, PROPOSAL, OUTCOME, STATE, RING_MESSAGE });
  expect(lines, LAYOUT_ADVICE).toEqual(pinnedLayout(import.meta.dirname, "rollout", ROLLOUT_FORMATS.newest));
});
