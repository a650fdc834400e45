import { protocol } from "@corosync/cpg/internal";
import { describe, expect, it } from "vitest";
import { CpgNode, type CpgTestClient } from "./cpg-node.ts";

const { REASON, RING_FN } = protocol;

/** Node 2 has 300 processes in the group of a local client. */
function crowd(library?: "libqb"): { node: CpgNode; client: CpgTestClient } {
  const node = new CpgNode();
  const client = node.client(5, library);
  client.join("g");
  node.flush();
  synchronize(node, [1, 2], 4);
  for (let pid = 1; pid <= 300; pid++) node.remote(2, RING_FN.procJoin, "g", pid, REASON.join);
  return { node, client };
}

/** The membership events from index `from` on. The last event is left out, because it is the ring's configuration. */
function changes(client: CpgTestClient, from: number) {
  return client.events.slice(from, -1).map((event) => protocol.decodeConfchg(event.copy()));
}

/** Runs one synchronization for that ring, in which no member sends a joinlist. */
function synchronize(node: CpgNode, members: number[], sequence: number): void {
  const sync = node.syncCallbacks();
  sync.init({ transitional: members, members, ringId: { representative: 1, sequence } });
  sync.activate();
}

describe("the lists of a membership event", () => {
  it("are complete for our clients: 300 members, and 300 that leave at once", () => {
    const { node, client } = crowd();
    expect(protocol.decodeConfchg(client.lastEventBytes()).members).toHaveLength(301);
    const before = client.events.length;
    synchronize(node, [1], 8);
    const sizes = changes(client, before).map(({ members, left }) => ({
      members: members.length,
      left: left.length,
    }));
    expect(sizes).toEqual([{ members: 1, left: 300 }]);
    expect(client.lastEvent()).toBe("totem 1");
    expect(node.log).toEqual([]);
  });

  it("are limited to 128 entries for libcpg, the size of its arrays", () => {
    const { node, client } = crowd("libqb");
    expect(protocol.decodeConfchg(client.lastEventBytes()).members).toHaveLength(128);
    expect(node.log.at(-1)).toContain("group g has 301 members; membership events list only the first 128");
    const before = client.events.length;
    synchronize(node, [1], 8);
    expect(changes(client, before).map(({ left }) => left.length)).toEqual([128, 128, 44]);
  });

  it("do not depend on the library of other clients", () => {
    const { node, client } = crowd("libqb");
    const ours = node.client(6);
    ours.join("g");
    node.flush();
    expect(protocol.decodeConfchg(ours.lastEventBytes()).members).toHaveLength(302);
    const before = client.events.length;
    synchronize(node, [1], 8);
    expect(changes(client, before)).toHaveLength(3);
    expect(changes(ours, 1)).toHaveLength(1);
  });

  it("have one process each when its node no longer lists it (4.6, zombies)", () => {
    const { node, client } = crowd();
    const before = client.events.length;
    synchronize(node, [1, 2], 8);
    const left = changes(client, before).map((change) => change.left);
    expect(left).toHaveLength(300);
    expect(left[0]).toEqual([{ nodeId: 2, pid: 1, reason: REASON.procDown }]);
  });
});
