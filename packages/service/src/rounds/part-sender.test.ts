import { describe, expect, it } from "vitest";
import { idleRound, samplePlan } from "../../test/idle-round.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import type { JournalView, Portion } from "../journal/journal-view.ts";
import { LocalFiles } from "../journal/local-files.ts";
import type { Part } from "../plan/plan.ts";
import type { Head } from "../protocol/messages.ts";
import { PartSender } from "./part-sender.ts";

function setUp(fields: Partial<Part> = {}, head: Head | null = null) {
  const setting = idleRound();
  const { round, parts, replica, sent } = setting;
  /** The callbacks of the reads of the journal that have not finished. */
  const reads: ((portion: Portion | Error) => void)[] = [];
  replica.journal.views.open = (opened) => {
    opened({ head, readAll: () => (done) => void reads.push(done) } as JournalView);
    return { close: () => undefined };
  };
  replica.copy = sampleCopy();
  const sender = new PartSender(
    round,
    { ...parts, files: new LocalFiles(parts) },
    samplePlan(),
    { ...samplePlan().parts[0], ...fields },
    [{ nodeId: 2 }],
  );
  const texts = () => sent.map((message) => (message.type === "piece" ? message.text.trim() : message.type));
  return { ...setting, sender, reads, texts };
}

describe("a journal", () => {
  const lines = ["a", "b", "c", "d", "e"];

  it("has at most three pieces in transit", () => {
    const { sender, reads, texts } = setUp();
    reads.pop()!({ lines, isLast: false });
    expect(texts()).toEqual(["a", "b", "c"]);
    sender.delivered();
    expect(texts()).toEqual(["a", "b", "c", "d"]);
  });

  it("is read further only when its pieces have been sent", () => {
    const { sender, reads } = setUp();
    reads.pop()!({ lines, isLast: false });
    sender.delivered();
    expect(reads).toHaveLength(0);
    sender.delivered();
    expect(reads).toHaveLength(1);
  });

  it("has a message after the pieces of each portion", () => {
    const { reads, texts } = setUp();
    reads.pop()!({ lines: ["a"], isLast: false });
    reads.pop()!({ lines: ["b"], isLast: true });
    expect(texts()).toEqual(["a", "portion", "b", "portion"]);
  });

  it("is not sent further after the round has ended", () => {
    const { sender, reads, texts } = setUp();
    reads.pop()!({ lines, isLast: false });
    sender.end();
    sender.delivered();
    expect(texts()).toEqual(["a", "b", "c"]);
  });

  it("is replaced with a snapshot instead of being sent, if it lacks entries of the part", () => {
    const { reads, pending } = setUp({}, { copy: sampleCopy({ applied: 99, checksum: 1 }), nowMs: 0 });
    expect([reads, pending]).toMatchObject([[], [{ type: "write" }]]);
  });

  it("is not repaired because of a read that fails after the round has ended", () => {
    const { sender, reads, pending } = setUp();
    sender.end();
    reads.pop()!(new Error("EIO"));
    expect(pending).toEqual([]);
  });
});

it("an initial state that cannot be written is reported to the members, and is not written again", () => {
  const { tasks, pending, sent } = setUp({ copy: null });
  pending.pop();
  tasks.completed([{ failure: "The setting is missing" }]);
  expect(sent).toEqual([{ type: "failure", reason: expect.stringContaining("The setting is missing") }]);
  expect(pending).toEqual([]);
});
