import { describe, expect, it } from "vitest";
import { idleRound, samplePlan } from "../../test/idle-round.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import type { Entry } from "../protocol/entry.ts";
import type { Copy } from "../protocol/messages.ts";
import { CopyUpdater } from "./copy-updater.ts";

const TICK: Entry = { type: "tick", nowMs: 0 };
const COMMAND: Entry = { type: "command", text: "add 1", caller: "1.7.1", nowMs: 0, needsReply: false };

function setUp(fields: Partial<Copy> = {}, nodeIds = [1, 2, 3]) {
  const copy = sampleCopy({ members: nodeIds, ...fields });
  return { copy, updater: new CopyUpdater(copy, idleRound({ nodeIds }).round, samplePlan()) };
}

it("a copy counts as restored and outdated until a client's command has run on it", () => {
  const { copy, updater } = setUp({ applied: 1, isRestored: true, isOutdated: true });
  updater.noteApplied(TICK, 2, {});
  expect(copy).toMatchObject({ isRestored: true, isOutdated: true });
  updater.noteApplied(COMMAND, 3, {});
  expect(copy).toMatchObject({ isRestored: false, isOutdated: false });
});

it.each([
  [[1, 2, 3], 1],
  [[1, 2], 0],
])("membersChanged begins a history only with all nodes (members: %j)", (nodeIds, length) => {
  const { copy, updater } = setUp({}, nodeIds);
  updater.noteApplied(TICK, 1, { hasRunMembersChanged: true });
  expect(copy.history).toHaveLength(length);
});

it("a copy names the last command of each node", () => {
  const { copy, updater } = setUp();
  for (const [number, nodeId] of [1, 2, 2].entries())
    updater.noteLastCommand({ nodeId, incarnation: 7 }, number);
  expect(copy.lastCommands).toMatchObject([
    { nodeId: 1, number: 0 },
    { nodeId: 2, number: 2 },
  ]);
});

describe("the history", () => {
  const history = () => ["old", "base"].map((epochId) => ({ epochId, commands: 1, nodeIds: [1, 2, 3] }));
  const epochsOf = (copy: Copy) => copy.history.map(({ epochId }) => epochId);

  it("keeps the earlier states until all members have stored the state of the round", () => {
    const { copy, updater } = setUp({ history: history() });
    updater.trimHistory(2);
    expect(epochsOf(copy)).toEqual(["old", "base"]);
    updater.trimHistory(3);
    expect(epochsOf(copy)).toEqual(["base"]);
  });

  it("keeps the state with which the round began, because a member may have stored no later command", () => {
    const { copy, updater } = setUp({ applied: 1, history: history() });
    updater.noteApplied(COMMAND, 2, {});
    for (let count = 0; count < 2; count++) updater.trimHistory(3);
    expect(epochsOf(copy)).toEqual(["base", "epoch"]);
  });
});
