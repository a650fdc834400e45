import { memoryStorage } from "@corosync/engine/internal";
import { waitFor } from "@corosync/lab-process";
import { assert, describe, expect, it } from "vitest";
import { OutcomeUnknownError } from "../src/index.ts";
import { eventsOf, JournalRing, journal } from "./journal-ring.ts";
import { expectLines, force } from "./recovery-steps.ts";

const LOSS = expect.stringContaining("The newest state may be lost");

describe("a command that is not safe when its ring ends", () => {
  /** Node 1 multicasts a command that only these nodes receive, and no token confirms it. */
  async function addUnconfirmed(ring: JournalRing, receivers: number[]) {
    ring.flows = false;
    const outcome = ring
      .on(1)
      .add("unconfirmed")
      .catch((error) => error);
    await ring.requests(1);
    const [command] = ring.node(1).sent.splice(0);
    assert(command);
    for (const nodeId of receivers) {
      ring.node(nodeId).confirmsSafe = false;
      ring.node(nodeId).deliver(1, command);
    }
    ring.flows = true;
    ring.settle();
    return { outcome };
  }

  it("has an unknown outcome on a node that is cut off", async () => {
    const ring = JournalRing.formed();
    const { outcome } = await addUnconfirmed(ring, [1]);
    ring.form(1);
    expect(await outcome).toBeInstanceOf(OutcomeUnknownError);
  });

  it("is not seen by subscribers if the others go on without it", async () => {
    const ring = JournalRing.formed();
    const events = await eventsOf(ring.on(1));
    await addUnconfirmed(ring, [1]);
    ring.form(1);
    ring.form(2, 3);
    ring.form(1, 2, 3);
    await ring.on(2).add("later");
    await waitFor(() => events.length > 0);
    expect(events).toEqual([{ type: "added", line: "later" }]);
  });

  it("is not seen by queries if the others go on without it", async () => {
    const ring = JournalRing.formed();
    await addUnconfirmed(ring, [1]);
    await ring.disconnect(1);
    const lines = ring.on(1).all();
    await ring.requests(1);
    ring.form(1);
    ring.form(2, 3);
    ring.form(1, 2, 3);
    expect(await lines).toEqual([]);
  });

  it("is answered when its node goes on in a quorate ring", async () => {
    const ring = JournalRing.formed();
    const { outcome } = await addUnconfirmed(ring, [1, 2]);
    ring.form(1, 2);
    expect(await outcome).toBe(1);
    expect(await ring.on(2).all()).toEqual(["unconfirmed"]);
  });

  it("is sent again if the newest state lacks it", async () => {
    const ring = JournalRing.formed();
    const { outcome } = await addUnconfirmed(ring, [1]);
    ring.form(2, 3);
    await ring.on(2).add("meanwhile");
    ring.form(1, 2, 3);
    expect(await outcome).toBe(2);
  });

  it("is not sent again if the newest state has it", async () => {
    const ring = JournalRing.formed();
    const { outcome } = await addUnconfirmed(ring, [1, 2, 3]);
    ring.form(2, 3);
    ring.form(1, 2, 3);
    expect(await outcome).toBeInstanceOf(OutcomeUnknownError);
    expect(await ring.on(1).all()).toEqual(["unconfirmed"]);
  });
});

describe("a quorate ring that may lack the newest state", () => {
  /** Node 3 has missed the second line, and node 1 is cut off. */
  async function withStaleNode3(service = journal()) {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("first");
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).add("second");
    ring.form(1);
    return ring;
  }

  /** Restarts nodes without their journals, or with empty disks. */
  function loseFiles(ring: JournalRing, nodeIds: number[], hasLostDisk = false): void {
    for (const nodeId of nodeIds) {
      ring.disk(nodeId).changeJournal(() => null);
      ring.start(nodeId, { hasLostDisk });
    }
  }

  it.each([[[2]], [[2, 3]]])(
    "continues without the survivor if nodes %j have only crashed",
    async (nodeIds) => {
      const ring = await withStaleNode3();
      for (const nodeId of nodeIds) ring.start(nodeId);
      ring.form(2, 3);
      await expectLines(ring, ["first", "second"], [2, 3]);
    },
  );

  it("waits for the survivor if two nodes have lost their disks, and then for an administrator", async () => {
    const ring = await withStaleNode3();
    loseFiles(ring, [2, 3], true);
    ring.form(2, 3);
    expect(ring.status(2, "reason")).toContain("is waiting for node 1, which may have a newer state.");
    ring.form(1, 2, 3);
    expect(ring.status(2, "reason")).toContain("To continue with the copy on node 1,");
    force(ring, 2);
    await expectLines(ring, ["first", "second"]);
  });

  it.each([
    ["a stale node and one that has lost its journal", false],
    ["a stale node and one that has lost its disk", true],
  ])("waits for the survivor if it has %s", async (_, hasLostDisk) => {
    const ring = await withStaleNode3();
    loseFiles(ring, [2], hasLostDisk);
    ring.form(2, 3);
    expect(ring.status(2, "reason")).toContain("is waiting for node 1, which may have a newer state.");
    const calls = Promise.all([ring.on(2).count(), ring.on(2).add("third")]);
    await ring.requests(3);
    ring.form(1, 2, 3);
    expect(await calls).toEqual([2, 3]);
  });

  it("goes on with what is left when an administrator says so, and logs the loss", async () => {
    const ring = await withStaleNode3();
    loseFiles(ring, [2]);
    ring.form(2, 3);
    force(ring, 2);
    expect(await ring.on(2).all()).toEqual(["first"]);
    expect(ring.errors(3)).toEqual([LOSS]);
  });

  it("does not act on an administrator's request from before it waited", async () => {
    const ring = await withStaleNode3();
    force(ring, 3);
    loseFiles(ring, [2]);
    ring.form(2, 3);
    expect(ring.status(3, "state")).toBe("waiting");
  });

  it.each([false, true])(
    'with onLoss: "continue", logs the loss when all nodes are present and none has the state (disks lost: %s)',
    async (hasLostDisk) => {
      const ring = await withStaleNode3(journal({ onLoss: "continue" }));
      loseFiles(ring, [1, 2], hasLostDisk);
      ring.form(1, 2, 3);
      expect(await ring.on(1).all()).toEqual(["first"]);
      const missing = [
        expect.stringContaining("journal.journal is missing"),
        expect.stringContaining("takes the state"),
      ];
      expect(ring.errors(1)).toEqual([...(hasLostDisk ? [] : missing), LOSS]);
    },
  );
});

it("a rolling restart keeps the state and logs no loss", async () => {
  const ring = JournalRing.formed();
  for (const nodeId of ring.nodeIds) {
    ring.start(nodeId);
    ring.form(nodeId);
    ring.form(1, 2, 3);
    expect(await ring.on(nodeId).add("line")).toBe(nodeId);
    expect(ring.errors(nodeId)).toEqual([]);
  }
});

it("a ring serves when it becomes quorate without a change of its members", async () => {
  const ring = JournalRing.formed();
  ring.isQuorate = () => false;
  ring.form(1, 2);
  expect(ring.status(1, "state")).toBe("waiting");
  for (const nodeId of [1, 2]) ring.node(nodeId).quorum.report([1, 2], true, ring.ringOf(nodeId).id);
  expect(await ring.on(1).add("line")).toBe(1);
});

it("with two_node, only the lower node serves while both are quorate alone", async () => {
  const ring = JournalRing.formed(journal(), [1, 2]);
  ring.isQuorate = () => true;
  ring.form(1);
  ring.form(2);
  expect(await ring.on(1).add("line")).toBe(1);
  expect(ring.status(2, "reason")).toContain("is waiting for node 1");
});

it("a stale node does not serve when a quorum device changes to its side", async () => {
  const ring = JournalRing.formed();
  ring.form(2, 3);
  await ring.on(2).add("line");
  ring.isQuorate = (members) => members.includes(1);
  ring.form(1);
  expect(ring.status(1, "reason")).toContain("is waiting for nodes 2, 3");
});

it("a service that runs on too few nodes of a quorate ring does not serve", () => {
  const ring = new JournalRing();
  const ignore = () => undefined;
  // Like a C node, these send nothing for the service and ignore its messages.
  const silent = { sync: null, messages: [ignore, ignore], synchronized: ignore };
  for (const nodeId of [2, 3]) Object.assign(ring.node(nodeId).engines[0]!, silent);
  ring.form(1, 2, 3);
  expect(ring.status(1, "reason")).toContain("is not running on a majority of the cluster's nodes");
  expect(ring.status(1, "state")).toBe("inactive");
});

it("a node that cannot save the epoch stays out, and the others serve", async () => {
  const ring = JournalRing.formed();
  ring.node(3).storage = (name) => ({
    ...memoryStorage()(name),
    save: (_, done) => done(new Error("ENOSPC")),
  });
  ring.start(3);
  ring.form(1, 2, 3);
  await expect(ring.on(3).count()).rejects.toThrow("This node cannot write to the state directory: ENOSPC.");
  expect(await ring.on(1).add("line")).toBe(1);
});

it("a node whose disk stalls is left out after a limit, and the others serve", async () => {
  const ring = JournalRing.formed();
  ring.node(3).storage = (name) => ({ ...memoryStorage()(name), save: () => undefined });
  ring.start(3);
  ring.form(1, 2, 3);
  ring.pass(15_000);
  expect(ring.status(3, "reason")).toContain("the disk has not answered for 15 s");
  expect(await ring.on(1).add("line")).toBe(1);
});

describe("when nodes are removed from the nodelist", () => {
  /** Node 3 misses a line, and is then configured as the only node. */
  async function withStaleNodeAlone() {
    const ring = JournalRing.formed();
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).add("missed");
    ring.isQuorate = () => true;
    ring.setNodelist(3, [3]);
    ring.form(3);
    return ring;
  }

  it("a minority of the former list waits for them", async () => {
    const ring = await withStaleNodeAlone();
    expect(ring.status(3, "reason")).toContain("is waiting for nodes 1, 2");
  });

  it("an administrator has to accept the loss only once", async () => {
    const ring = await withStaleNodeAlone();
    force(ring, 3);
    ring.form(3);
    expect(ring.status(3, "state")).toBe("serving");
    expect(ring.errors(3)).toEqual([LOSS]);
  });

  it("a majority of both lists goes on, and then needs only a majority of the new one", async () => {
    const ring = JournalRing.formed(journal(), [1, 2, 3, 4, 5]);
    await ring.on(1).add("line");
    ring.isQuorate = () => true;
    ring.form(3, 4, 5);
    for (const nodeId of [3, 4, 5]) ring.setNodelist(nodeId, [3, 4, 5]);
    ring.settle();
    ring.form(4, 5);
    expect(ring.status(4, "state")).toBe("serving");
    expect(await ring.on(4).all()).toEqual(["line"]);
  });
});

it("without a nodelist, a stale node does not serve when expected_votes is lowered", () => {
  const ring = new JournalRing();
  for (const nodeId of ring.nodeIds) {
    ring.setNodelist(nodeId, []);
    ring.node(nodeId).map.setNumber("quorum.expected_votes", "u32", 3);
  }
  ring.form(1, 2, 3);
  ring.form(1, 2);
  ring.form(1, 3);
  expect(ring.status(1, "state")).toBe("serving");
  ring.isQuorate = () => true;
  ring.node(2).map.setNumber("quorum.expected_votes", "u32", 1);
  ring.form(2);
  expect(ring.status(2, "reason")).toContain("is waiting for nodes 1, 3");
});
