import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { votersOf } from "../../test/announcements.ts";
import { idleRound, ignore, type RoundOptions, samplePlan } from "../../test/idle-round.ts";
import { BACKLOG_BYTES } from "../process/task-queue.ts";
import { type Commit, START_POSITION } from "./commit.ts";

const REPORT_PERIOD_MS = 20;

function setUp(options?: RoundOptions, plan = samplePlan()) {
  const setting = idleRound(options);
  return { ...setting, commit: setting.rules.createCommit(setting.round, plan, setting.parts) };
}

describe("the report of a stored entry", () => {
  it("goes to each other member as a datagram", () => {
    const { commit, datagrams, sent } = setUp();
    commit.storedHere(2);
    expect([datagrams, sent]).toEqual([[2, 3], []]);
  });

  it("is repeated through the ring once, after a period without a newer report", () => {
    const { commit, node, sent } = setUp();
    for (const position of [2, 3]) commit.storedHere(position);
    node.pass(REPORT_PERIOD_MS);
    expect(sent).toEqual([]);
    node.pass(10 * REPORT_PERIOD_MS);
    expect(sent).toEqual([{ type: "stored", position: 3 }]);
  });

  it("is not made by the only member", () => {
    const { commit, node, sent } = setUp({ nodeIds: [1] });
    for (const position of [START_POSITION, 2]) commit.storedHere(position);
    expect([sent, node.timers]).toEqual([[], []]);
  });

  it("is made for the start of the round, and then at most once a second, without requireQuorum", () => {
    const { commit, datagrams, sent, node } = setUp({ requireQuorum: false });
    for (const position of [START_POSITION, 2, 3]) commit.storedHere(position);
    node.pass(999);
    expect([datagrams, sent]).toEqual([[], [{ type: "stored", position: START_POSITION }]]);
    node.pass(1);
    expect([sent.slice(1), node.timers]).toEqual([[{ type: "stored", position: 3 }], []]);
  });

  it("is not made after the round has ended", () => {
    const { commit, datagrams } = setUp();
    commit.end();
    commit.storedHere(2);
    expect(datagrams).toEqual([]);
  });
});

it("a majority needs a majority of the former nodelist too", () => {
  const { commit } = setUp({}, samplePlan({ formerVoters: [votersOf(2, 3, 4)] }));
  expect([commit.isEnough([1, 2]), commit.isEnough([2, 3])]).toEqual([false, true]);
});

describe("an output that follows the end of its round", () => {
  it("is released with the withheld outputs", () => {
    const { commit, replica } = setUp();
    const output = vi.fn();
    commit.end();
    commit.after(2, output);
    expect(output).not.toHaveBeenCalled();
    replica.releaseWithheld();
    expect(output).toHaveBeenCalledOnce();
  });

  it("needs only this node's disk without requireQuorum", () => {
    const { commit } = setUp({ requireQuorum: false });
    const output = vi.fn();
    commit.end();
    commit.after(2, output);
    commit.storedHere(2);
    expect(output).toHaveBeenCalledOnce();
  });
});

it.each<[string, RoundOptions, (commit: Commit) => void]>([
  ["are committed", { requireQuorum: false }, (commit) => commit.storedHere(2)],
  ["are withheld", {}, (commit) => commit.end()],
])("events count towards the backlog until they %s", (_, options, end) => {
  const { commit, tasks } = setUp(options);
  commit.after(2, ignore, BACKLOG_BYTES + 1);
  expect(tasks.isBacklogFull).toBe(true);
  end(commit);
  expect(tasks.isBacklogFull).toBe(false);
});

describe("the commit asserts that", () => {
  it("its position never decreases", () => {
    const { commit, node } = setUp({ nodeIds: [1] });
    commit.storedHere(2);
    for (const position of [2, 1]) commit.received(position);
    expect(() => node.token()).toThrow("the committed position moves back from 2 to 1");
  });

  it("the journal stores the entries in order", () => {
    const { commit } = setUp();
    commit.storedHere(2);
    expect(() => commit.storedHere(2)).toThrow("the journal stores entry 2 after entry 2");
  });

  it("outputs are held in the order of their entries", () => {
    const { commit } = setUp();
    commit.after(3, ignore);
    expect(() => commit.after(2, ignore)).toThrow("the output of entry 2 is held behind that of entry 3");
  });
});

it.each([true, false])(
  "no report of a member violates an invariant (requireQuorum: %s)",
  async (requireQuorum) => {
    const report = fc.record({
      nodeId: fc.integer({ min: 1, max: 3 }),
      position: fc.oneof(fc.nat(9), fc.maxSafeNat()),
    });
    await fc.assert(
      fc.property(fc.array(fc.option(report, { freq: 3 })), (steps) => {
        const { commit, node } = setUp({ requireQuorum });
        let position = 0;
        let committed = 0;
        // Null stands for this node's next entry. The reports may even claim to come from this node.
        for (const step of steps) {
          if (step !== null) commit.noteStored(step.nodeId, step.position);
          else {
            commit.received(++position);
            commit.storedHere(position);
            node.token();
          }
          expect(commit.committed).toBeGreaterThanOrEqual(committed);
          committed = commit.committed;
        }
      }),
    );
  },
);
