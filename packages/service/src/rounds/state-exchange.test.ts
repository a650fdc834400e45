import { describe, expect, it } from "vitest";
import { epochOf, recordOf, releaseOf } from "../../test/announcements.ts";
import { INCARNATION, idleRound, ignore, samplePlan } from "../../test/idle-round.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import type { JournalView } from "../journal/journal-view.ts";
import { LocalFiles } from "../journal/local-files.ts";
import type { Part, Plan } from "../plan/plan.ts";
import { BACKLOG_BYTES } from "../process/task-queue.ts";
import type { Copy, Piece, PortionEnd } from "../protocol/messages.ts";
import { StateExchange } from "./state-exchange.ts";

const PIECE: Piece = { type: "piece", text: "state\n" };
const SENDER = { nodeId: 2, incarnation: INCARNATION };
const LAST: PortionEnd = { type: "portion", to: [1, 3], begins: "state", isLast: true };
const UNCHANGED = { prepare: { upgradeFailure: null, isChanged: false } };
const UPGRADED = sampleCopy({ release: releaseOf(2) });
const LOSS = { epoch: epochOf(8), text: "The state is lost.", atMs: 0 };

/** Returns a part that the first of its holders sends. */
const partOf = (...holders: number[]): Part => ({
  copy: sampleCopy(),
  holders,
  sender: holders[0]!,
});

function begin(fields: Partial<Plan>, setting = idleRound()) {
  const { round, parts } = setting;
  const listener = { completed: ignore, failed: ignore };
  const exchange = new StateExchange(
    round,
    samplePlan(fields),
    { ...parts, files: new LocalFiles(parts) },
    listener,
  );
  exchange.start();
  return { ...setting, exchange };
}

/** Lets node 1, which has the copy `own`, receive a state from node 2. */
function receive(own: Copy | null, fields: Partial<Plan>, setting = idleRound()) {
  setting.replica.replaceJournal(["own"], sampleCopy());
  setting.replica.copy = own;
  const { exchange, answer } = begin({ parts: [partOf(2)], ...fields }, setting);
  exchange.receivePiece(2, PIECE);
  exchange.receivePortion(SENDER, { ...LAST, to: [1, 2, 3] });
  answer(UNCHANGED);
  return setting;
}

describe("a node that has the state", () => {
  it("prepares that state at once, while another node receives it", () => {
    expect(begin({ parts: [partOf(2, 1)] }).pending).toMatchObject([{ type: "prepare" }]);
  });

  it("upgrades the state only after the transfer, and reads none of the pieces", () => {
    const { exchange, pending } = begin({ parts: [partOf(2, 1)], copy: UPGRADED });
    exchange.receivePiece(2, PIECE);
    expect(pending).toEqual([]);
    exchange.receivePortion(SENDER, LAST);
    expect(pending).toMatchObject([{ type: "prepare" }]);
  });

  it("does not set its journal aside after a loss", () => {
    const { replica, answer } = begin({ copy: sampleCopy({ loss: LOSS }), passedOver: [1] });
    answer(UNCHANGED);
    expect(replica.mustKeepJournal).toBe(false);
  });
});

it("the state is prepared for the members of the round", () => {
  const members = [1, 2, 3].map((nodeId) => ({ nodeId, incarnation: INCARNATION }));
  expect(begin({}).pending).toMatchObject([{ type: "prepare", view: { members } }]);
});

it("the agreed time is at most as far from the round's start as the round has lasted", () => {
  const setting = idleRound();
  setting.node.startedAtMs = 1_000_000;
  setting.node.pass(130);
  const { replica, answer } = begin(
    { nowMs: 5000 },
    { ...setting, round: { ...setting.round, beganAtMs: 100 } },
  );
  answer(UNCHANGED);
  expect(replica.nowMs).toBe(5030);
});

it("the pieces of another part do not let a sender send more of its own", () => {
  const setting = idleRound();
  const lines = ["a", "b", "c", "d"];
  setting.replica.journal.views.open = (opened) => {
    opened({ readAll: () => (done) => done({ lines, isLast: false }) } as JournalView);
    return { close: ignore };
  };
  const { exchange, sent } = begin({ parts: [partOf(1), partOf(2)] }, setting);
  exchange.receivePiece(2, PIECE);
  expect(sent).toHaveLength(3);
});

it("held messages do not count towards the backlog, for which the other members would wait", () => {
  const { exchange, tasks } = begin({ parts: [partOf(2)] });
  exchange.hold(SENDER, { ...PIECE, text: "x".repeat(BACKLOG_BYTES) });
  expect(tasks.isBacklogFull).toBe(false);
});

it.each<[string, Partial<Plan>, string[]]>([
  [
    "a new state",
    { parts: [{ ...partOf(2), copy: null, holders: [] }] },
    ["starting with its initial state"],
  ],
  ["a new version", { copy: UPGRADED }, ["running at version 2"]],
  ["nothing else", {}, []],
])("the log tells of %s", (_, fields, texts) => {
  expect(receive(null, fields).node.log).toEqual(texts.map((text) => expect.stringContaining(text)));
});

it("a changed state that cannot be serialized ends the state machine", () => {
  const { answer, failures } = begin({ copy: UPGRADED });
  answer({ prepare: { upgradeFailure: null, isChanged: true }, write: { failure: "it has a function" } });
  expect(failures).toEqual([expect.stringContaining("it has a function")]);
});

it.each<[string, Copy | null, Copy["loss"], number]>([
  ["kept if the node's copy is replaced after a loss", sampleCopy(), LOSS, 1],
  ["replaced if there is no loss", sampleCopy(), null, 0],
  ["replaced if it has no copy to keep", null, LOSS, 0],
])("a node's journal is %s", (_, own, loss, count) => {
  const { disk } = receive(own, { copy: sampleCopy({ epoch: LOSS.epoch, loss }) });
  expect(disk.journal.setAsideCount).toBe(count);
});

it("a node that has only a record is told of a loss that has happened since", () => {
  const setting = idleRound();
  setting.replica.record = recordOf();
  const { problem } = receive(null, { copy: sampleCopy({ epoch: epochOf(12), loss: LOSS }) }, setting);
  expect(problem()).toBe(LOSS.text);
});
