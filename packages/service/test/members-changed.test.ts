import { describe, expect, it } from "vitest";
import { concatenate, ignoringCallers, type Journal, JournalRing, journal } from "./journal-ring.ts";
import { startAgain } from "./recovery-steps.ts";

type Options = NonNullable<Parameters<typeof journal>[0]>;

/** Notes each call as a line, such as "-3 +1,2". */
function noting(options: Options = {}) {
  const membersChanged: Options["membersChanged"] = ({ lines }, { joined, left }) =>
    void lines.push(`-${left} +${joined}`);
  return ignoringCallers(journal({ membersChanged, ...options }));
}

/** Keeps the first part, and notes the members of all. */
const notingParts: Options["merge"] = (parts): Journal => ({
  lines: [...parts[0].state.lines, `merged ${parts.map(({ members }) => members).join(" and ")}`],
});

function linesOfAll(ring: JournalRing): unknown[] {
  for (const nodeId of ring.nodeIds) expect(ring.linesOf(nodeId)).toEqual(ring.linesOf(1));
  return ring.linesOf(1);
}

describe("membersChanged", () => {
  it("gets all members at the first start, and then the nodes that leave and return", () => {
    const ring = JournalRing.formed(noting());
    ring.form(1, 2);
    ring.form(1, 2, 3);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "-3 +", "- +3"]);
  });

  it("is not called in a new ring of the same members", () => {
    const ring = JournalRing.formed(noting());
    ring.form(1, 2, 3);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3"]);
  });

  it("gets a node that has restarted unnoticed in both lists", () => {
    const ring = JournalRing.formed(noting());
    ring.start(3);
    ring.form(1, 2, 3);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "-3 +3"]);
  });

  it("gets a node whose process dies and is replaced", () => {
    const ring = JournalRing.formed(noting());
    ring.killProcess(3);
    ring.pass(1000);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "-3 +", "- +3"]);
  });

  it.each([{}, { merge: concatenate }])(
    "gets all nodes in both lists after they restart (%#)",
    async (options) => {
      const ring = JournalRing.formed(noting(options));
      await ring.stop(1, 2, 3);
      await startAgain(ring, [1, 2, 3]);
      expect(linesOfAll(ring)).toEqual(["- +1,2,3", "-1,2,3 +1,2,3"]);
    },
  );

  it.each([
    [99, []],
    [100, [3]],
  ])("can give a node a grace period, after %d ms of which it returns", (awayMs, lines) => {
    const membersChanged: Options["membersChanged"] = (_state, { joined, left }, { timers }) => {
      for (const nodeId of left) timers.set(`${nodeId}`, 100, "add", nodeId);
      for (const nodeId of joined) timers.cancel(`${nodeId}`);
    };
    const ring = JournalRing.formed(journal({ membersChanged }));
    ring.form(3);
    ring.form(1, 2);
    ring.pass(awayMs);
    ring.form(1, 2, 3);
    ring.pass(100);
    expect(linesOfAll(ring)).toEqual(lines);
  });

  it("runs only while all nodes have it, and then gets what the state has missed", () => {
    const ring = JournalRing.formed(ignoringCallers(journal()));
    const install = (nodeId: number, service: typeof ring.service) => {
      ring.start(nodeId, { service });
      ring.form(1, 2, 3);
      ring.pass(1000);
      return [...linesOfAll(ring)];
    };
    expect([install(1, noting()), install(2, noting())]).toEqual([[], []]);
    ring.form(1, 2);
    expect(install(3, noting())).toEqual(["- +1,2,3"]);
    expect([install(3, ring.service), install(2, noting())]).toEqual([["- +1,2,3"], ["- +1,2,3"]]);
    expect(install(3, noting())).toEqual(["- +1,2,3", "-2,3 +2,3"]);
    expect(ring.errors(1)).toEqual([]);
  });
});

describe("without requireQuorum, membersChanged", () => {
  const merging = () => noting({ merge: notingParts });

  it("counts as a command on both sides of a partition", () => {
    const ring = JournalRing.formed(merging());
    ring.form(3);
    ring.form(1, 2);
    ring.form(1, 2, 3);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "-3 +", "merged 1,2 and 3", "- +1,2,3"]);
  });

  it("does not make the initial state of emptied nodes a part, or prefer it to that of a survivor", () => {
    const ring = JournalRing.formed(merging());
    ring.form(3);
    for (const nodeId of [1, 2]) ring.start(nodeId, { hasLostDisk: true });
    for (const members of [[1], [2], [1, 2], [1], [1, 2], [1, 2, 3]]) ring.form(...members);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "-1,2 +", "- +1,2"]);
  });

  it("does not make an initial state a part if the nodes of the cluster are not known", async () => {
    const ring = JournalRing.formed(merging());
    await ring.on(1).add("line");
    ring.start(3, { hasLostDisk: true });
    ring.setNodelist(3, []);
    ring.form(3);
    ring.form(1, 2, 3);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "line", "-3 +3"]);
  });

  it("does not make the copies of nodes that start alone after a power cut into parts", async () => {
    const ring = JournalRing.formed(merging());
    await ring.on(1).add("saved");
    for (const nodeId of ring.nodeIds) await startAgain(ring, [nodeId]);
    await ring.formWithDisks(1, 2, 3);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "saved", "-1,2,3 +1", "- +2,3"]);
  });

  it("does not make the older copy of a restarted node a part", async () => {
    const ring = JournalRing.formed(merging());
    await ring.stop(3);
    ring.form(1, 2);
    await startAgain(ring, [3]);
    ring.form(1, 2, 3);
    expect(linesOfAll(ring)).toEqual(["- +1,2,3", "-3 +", "- +3"]);
  });

  it("keeps its changes from round to round before all nodes have met", () => {
    const ring = new JournalRing(merging());
    for (const members of [[1], [1, 2], [1, 2], [1, 2, 3]]) ring.form(...members);
    expect(linesOfAll(ring)).toEqual(["- +1", "- +2", "- +3"]);
  });

  it("counts before all nodes have met, once a command has run", async () => {
    const ring = new JournalRing(merging());
    ring.form(1, 2);
    await ring.on(1).add("line");
    for (const members of [[1], [2], [1, 2]]) ring.form(...members);
    expect(ring.linesOf(1)).toContain("merged 1 and 2");
  });
});
