import { TestConnector } from "@corosync/engine/testing";
import { Quorum } from "@corosync/quorum";
import type { MembershipReason } from "@corosync/virtual-synchrony";
import { describe, expect, it } from "vitest";
import { QuorumNode } from "./quorum-node.ts";

const clientOf = (node: QuorumNode) => new Quorum(new TestConnector(node.engine));

describe("the client of the quorum service", () => {
  it("queries whether the node is quorate and whether a provider is configured", async () => {
    const client = clientOf(new QuorumNode(null).begin());
    expect([await client.isQuorate(), await client.hasProvider()]).toEqual([true, false]);
  });

  it("tracks members and quorum in the order in which they are reported", async () => {
    const node = new QuorumNode(null).begin();
    node.form([1, 2], [], false);
    const events = await clientOf(node).track();
    node.form([1], [1], true);
    const taken: unknown[] = [];
    for await (const event of events) if (taken.push(event) === 4) break;
    const ring = (sequence: number) => ({ representative: 1, sequence });
    expect(taken).toEqual([
      { type: "members", ringId: ring(4), members: [1, 2], joined: [], left: [], reason: null },
      { type: "quorum", quorate: false, ringId: ring(4), view: [1, 2] },
      { type: "members", ringId: ring(8), members: [1], joined: [], left: [2], reason: null },
      { type: "quorum", quorate: true, ringId: ring(8), view: [1] },
    ]);
    expect(node.engine.trackerCount).toBe(1);
    await events.close();
  });

  it("receives the reasons for all membership changes that a synchronization covers", async () => {
    const node = new QuorumNode(null).begin();
    node.form([1, 2, 3], [], false);
    const events = await clientOf(node).track();
    const because = (kind: string, nodeIds: number[]) => ({ kind, by: [], ms: 0, text: kind, nodeIds });
    const reason = (cause: string, left: number[], joined: number[]) =>
      ({
        cause: { kind: cause, by: [], ms: 0, text: cause },
        left: left.length === 0 ? [] : [because(`${cause} left`, left)],
        joined: joined.length === 0 ? [] : [because(`${cause} joined`, joined)],
      }) as unknown as MembershipReason;
    // The first of these rings ends before its services have synchronized.
    node.changed(reason("first", [2, 3], [4]));
    node.form([1, 2], [1], true, reason("second", [4], [2]));
    const reported = [];
    for await (const event of events) {
      if (event.type === "members") reported.push(event);
      if (reported.length === 2) break;
    }
    expect(reported.map(({ reason }) => reason)).toEqual([
      null,
      {
        cause: expect.objectContaining({ kind: "second" }),
        left: [because("first left", [2, 3])],
        joined: [because("second joined", [2])],
      },
    ]);
    await events.close();
  });

  it("ends a wait when the signal aborts", async () => {
    const client = clientOf(new QuorumNode(null).begin());
    const aborted = AbortSignal.abort(new Error("enough"));
    await expect(client.isQuorate(aborted)).rejects.toThrow("enough");
    const events = await client.track();
    await expect(events.events({ signal: aborted }).next()).rejects.toThrow("enough");
    await events.close();
  });
});
