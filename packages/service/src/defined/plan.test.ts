import { expect, it } from "vitest";
import type { ServiceOutline } from "./definition.ts";
import type { Copy } from "./messages.ts";
import { type Announced, decide, LOSS_NOTICE } from "./plan.ts";

const outline: ServiceOutline = {
  name: "jobs",
  id: 20,
  requireQuorum: true,
  hasCallerLeft: false,
  waitsAfterLoss: false,
  version: 1,
  operations: [],
};
const release = { version: 1, operations: [] };
const copy: Copy = {
  epoch: { sequence: 4, round: 1, id: "before" },
  applied: 0,
  baseId: "before",
  release,
  members: [1, 2, 3, 4, 5],
  lastCommands: [],
  quorateSequence: 4,
  history: [],
  hasTimers: false,
  interruption: null,
  loss: null,
};
const epoch = { sequence: 8, round: 1, id: "now" };
const holder = {
  type: "announcement",
  release,
  copy,
  nowMs: 0,
  timeOfDayMs: 0,
  hasCallers: false,
  isQuorate: true,
  isForced: false,
  waitsAfterLoss: false,
} as const;

const votersOf = (nodeIds: number[]) => nodeIds.map((nodeId) => ({ nodeId, votes: 1 }));

it("new nodes that have the state but have not recorded its epoch are no majority", () => {
  const voters = votersOf([3, 4, 5]);
  const members = [4, 5].map((nodeId): Announced => ({ ...holder, nodeId, voters, record: null }));
  expect(decide({ outline, epoch, members, withoutService: [] })).toMatchObject({
    reason: expect.stringContaining("It waits for node 3"),
  });
});

it("a loss is reported if most nodes of the former nodelist are present without the service", () => {
  const record = { format: 1, epoch: copy.epoch, release, voterLists: [votersOf([1, 2, 3])] };
  const members = [{ ...holder, nodeId: 3, voters: votersOf([3]), record }];
  expect(decide({ outline, epoch, members, withoutService: [1, 2] })).toMatchObject({
    copy: { loss: { text: expect.stringContaining(LOSS_NOTICE) } },
  });
});
