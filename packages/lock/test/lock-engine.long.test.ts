import { csErrorCode } from "@corosync/ipc/internal";
import { beforeEach, describe, expect, it } from "vitest";
import { MESSAGE, type Message, REQUEST } from "../src/protocol.ts";
import { LockCluster, LockNode, stateMessage } from "./lock-cluster.ts";

let cluster: LockCluster;
beforeEach(() => {
  cluster = new LockCluster(3);
  cluster.form([1, 2, 3]);
  cluster.settle();
});

/** Returns the status of a lock as node `id` reports it. */
function status(id: number, name: string) {
  const answer = cluster.node(id).status(name);
  return { held: Number(answer.token !== 0n), ...answer };
}

/** Encodes a waiting request of connection 7, as a synchronization reports it. */
function claimMessage(changes: Partial<Message<"claim">>): Uint8Array {
  const request = { client: 7, number: 99, waits: true, name: "" };
  return MESSAGE.claim.encode({ ...request, ring: 0, position: 1n, token: 0n, leaseLeftMs: 0, ...changes });
}

const releaseMessage = (client: number) =>
  MESSAGE.release.encode({ client, number: 99, name: "", token: 0n });

describe("the lock engine", () => {
  it("grants in the order of the ring, one at a time, with growing tokens", () => {
    const clients = [1, 2, 3].map((id) => cluster.node(id).connect());
    const wanted = clients.map((client) => client.acquire("a"));
    for (const id of [2, 3, 1]) cluster.node(id).send();
    cluster.settle();
    const states = () => [1, 2, 0].map((index) => wanted[index]!.state);
    expect(states()).toEqual(["held", "asked", "asked"]);
    clients[1]!.release(wanted[1]!);
    cluster.settle();
    expect(states()).toEqual(["released", "held", "asked"]);
    clients[2]!.close();
    cluster.settle();
    expect(states()).toEqual(["released", "released", "held"]);
    const tokens = [1, 2, 0].map((index) => wanted[index]!.token);
    expect(tokens[0]! < tokens[1]! && tokens[1]! < tokens[2]!).toBe(true);
  });

  it("keeps different locks independent", () => {
    const client = cluster.node(1).connect();
    const wanted = ["a", "b", "grün"].map((name) => client.acquire(name));
    cluster.settle();
    expect(wanted.map(({ state }) => state)).toEqual(["held", "held", "held"]);
  });

  it("limits the claims of a node that keeps making them", () => {
    for (let number = 0; number < 100_010; number++)
      cluster
        .node(1)
        .receive(
          2,
          MESSAGE.acquire.id,
          MESSAGE.acquire.encode({ client: 7, number, waits: true, name: "a" }),
        );
    expect(status(1, "a")).toMatchObject({ held: 1, waiting: 99_999 });
    const oneMore = cluster.node(1).connect().acquire("b");
    cluster.node(1).send();
    cluster.settle();
    expect(oneMore.state).toBe("lost");
    expect(status(1, "b")).toMatchObject({ held: 0, waiting: 0 });
  });

  it("notifies clients whose claims exceed the limit in a new ring", () => {
    const pair = new LockCluster(2);
    pair.form([1, 2]);
    pair.settle();
    const [held, waiting] = [pair.node(2).connect().acquire("a"), pair.node(2).connect().acquire("a")];
    pair.settle();
    pair.form([1, 2]);
    const { log, id } = pair.node(1).ring!;
    for (let number = 0; number < 100_000; number++) {
      const bytes = claimMessage({ number, name: "b", ring: id.sequence });
      log.push({ sender: 1, message: { fn: MESSAGE.claim.id, bytes } });
    }
    pair.settle();
    expect([held.state, waiting.state]).toEqual(["lost", "lost"]);
  });

  it("reports who holds a lock and how many wait", () => {
    const one = cluster.node(2).connect();
    const held = one.acquire("a");
    cluster.settle();
    cluster.node(3).connect().acquire("a");
    cluster.settle();
    for (const id of [1, 2, 3])
      expect(status(id, "a")).toEqual({ held: 1, nodeId: 2, token: held.token, waiting: 1 });
    expect(status(1, "b")).toEqual({ held: 0, nodeId: 0, token: 0n, waiting: 0 });
  });

  it("does not queue a request that does not wait", () => {
    const one = cluster.node(1).connect();
    const held = one.acquire("a", false);
    cluster.settle();
    const refused = cluster.node(2).connect().acquire("a", false);
    cluster.settle();
    expect([held.state, refused.state, status(3, "a").waiting]).toEqual(["held", "lost", 0]);
    expect(cluster.node(2).clients[0]!.acquire("a", false, 0).answer).toBe(1);
  });

  it("forgets a request that is given up before it is granted", () => {
    const one = cluster.node(1).connect();
    const two = cluster.node(2).connect();
    const held = one.acquire("a");
    const waiting = two.acquire("a");
    two.release(waiting);
    cluster.settle();
    expect([held.state, status(3, "a").waiting]).toEqual(["held", 0]);
  });

  it("gives the lock of a dead node to the next, after its lease", () => {
    const held = cluster.node(3).connect().acquire("a");
    cluster.settle();
    const next = cluster.node(1).connect().acquire("a");
    cluster.settle();
    cluster.form([1, 2]);
    cluster.settle();
    expect(next.state).toBe("asked");
    cluster.passLease();
    expect([next.state, next.token > held.token]).toEqual(["held", true]);
  });

  it("takes the locks of the minority away, and leaves its requests in the queue", () => {
    const lone = cluster.node(3).connect();
    const held = lone.acquire("a");
    const kept = cluster.node(1).connect().acquire("b");
    cluster.settle();
    const waiting = lone.acquire("b");
    cluster.settle();
    cluster.form([1, 2], [3]);
    cluster.settle();
    expect([held.state, kept.state, waiting.state]).toEqual(["lost", "held", "asked"]);
    const refused = lone.acquire("a", false);
    const late = lone.acquire("a");
    cluster.settle();
    expect([refused.state, late.state]).toEqual(["lost", "asked"]);
    cluster.form([1, 2, 3]);
    cluster.passLease();
    expect([kept.state, waiting.state, late.state]).toEqual(["held", "asked", "held"]);
    cluster.node(1).clients[0]!.release(kept);
    cluster.settle();
    expect(waiting.state).toBe("held");
  });

  it("takes a lock from a node that never saw the ring in which others got it", () => {
    const held = cluster.node(3).connect().acquire("a");
    const idle = cluster.node(3).connect().acquire("b");
    cluster.settle();
    cluster.form([1, 2]);
    cluster.settle();
    const other = cluster.node(1).connect().acquire("a");
    cluster.passLease();
    // These clients have no clock, by which the first would know that its lease has ended.
    expect([held.state, other.state]).toEqual(["held", "held"]);
    expect(other.token > held.token).toBe(true);
    // Node 3 goes directly from one ring of all three nodes to the next.
    cluster.form([1, 2, 3]);
    cluster.settle();
    expect([held.state, idle.state, other.state]).toEqual(["lost", "lost", "held"]);
  });

  it("keeps locks when a ring splits and merges before anything was granted", () => {
    const held = cluster.node(3).connect().acquire("a");
    cluster.settle();
    cluster.form([1, 2], [3]);
    cluster.form([1, 2, 3]);
    cluster.settle();
    expect(held.state).toBe("held");
  });

  it("grants greater tokens after a restart of all nodes", () => {
    const before = cluster.node(1).connect().acquire("a");
    cluster.settle();
    for (const id of [1, 2, 3]) cluster.restart(id);
    cluster.form([1], [2], [3]);
    cluster.settle();
    cluster.form([1, 2, 3]);
    cluster.settle();
    const after = cluster.node(2).connect().acquire("a");
    cluster.settle();
    expect([after.state, after.token > before.token]).toEqual(["held", true]);
  });

  it("continues from the highest token, even if one ring exceeded its token range", () => {
    cluster.form([1, 2, 3]);
    const ring = cluster.node(2).ring!;
    const state = { ring: ring.id.sequence, highestToken: 1n << 50n };
    ring.log.push({ sender: 2, message: { fn: MESSAGE.state.id, bytes: stateMessage(state) } });
    cluster.settle();
    const held = cluster.node(1).connect().acquire("a");
    cluster.settle();
    expect(held.token > 1n << 50n).toBe(true);
  });

  it("grants distinct tokens on both sides when an administrator forces one while the other is running", () => {
    cluster.form([1, 2, 3]);
    cluster.settle();
    cluster.form([1], [2, 3]);
    cluster.node(1).reportQuorum(true);
    cluster.settle();
    cluster.node(1).force();
    cluster.passLease();
    cluster.passLease();
    const asked = [1, 2].map((id) => {
      const client = cluster.node(id).connect();
      return ["a", "b", "c"].map((name) => client.acquire(name));
    });
    cluster.settle();
    const held = asked.flat();
    expect(held.map(({ state }) => state)).toEqual(held.map(() => "held"));
    expect(new Set(held.map(({ token }) => token)).size).toBe(6);
    cluster.form([1, 2, 3]);
    cluster.settle();
    expect(held.filter(({ state }) => state === "held")).toHaveLength(3);
  });

  it.each([2, 62, 65])(
    "grants different tokens on nodes 1 and %i of a split pair, of which one is forced",
    (other) => {
      const pair = new LockCluster(0);
      // The two files list the nodes in different orders.
      for (const ids of [
        [1, other],
        [other, 1],
      ]) {
        const node = new LockNode(ids[0]!, 1);
        for (const [at, id] of ids.entries()) node.map.setNumber(`nodelist.node.${at}.nodeid`, "u32", id);
        pair.add(node);
      }
      pair.form([1], [other]);
      pair.settle();
      pair.node(other).force();
      const held = [1, other].map((nodeId) => pair.node(nodeId).connect().acquire("a"));
      pair.passLease();
      expect(held.map(({ state }) => state)).toEqual(["held", "held"]);
      expect(held[0]!.token).not.toBe(held[1]!.token);
    },
  );

  it("carries no claim from an aborted synchronization into the next", () => {
    cluster.form([1, 2, 3]);
    const ring = cluster.node(2).ring!;
    const claim = { name: "ghost", ring: ring.id.sequence - 4 };
    ring.log.push({ sender: 2, message: { fn: MESSAGE.claim.id, bytes: claimMessage(claim) } });
    cluster.settle();
    expect(status(1, "ghost")).toEqual({ held: 0, nodeId: 0, token: 0n, waiting: 0 });
  });

  it("frees a lock whose claim arrived twice in a synchronization", () => {
    cluster.form([1, 2, 3]);
    const ring = cluster.node(2).ring!;
    const claim = { name: "twice", ring: ring.id.sequence };
    for (let i = 0; i < 2; i++)
      ring.log.push({ sender: 2, message: { fn: MESSAGE.claim.id, bytes: claimMessage(claim) } });
    cluster.settle();
    expect(status(1, "twice")).toMatchObject({ held: 1, nodeId: 2, waiting: 0 });
    ring.log.push({ sender: 2, message: { fn: MESSAGE.release.id, bytes: releaseMessage(7) } });
    cluster.settle();
    expect(status(1, "twice")).toEqual({ held: 0, nodeId: 0, token: 0n, waiting: 0 });
  });

  it("revokes when one member says that it is not quorate, and grants when all say so", () => {
    const one = cluster.node(1).connect();
    const held = one.acquire("a");
    cluster.settle();
    const waiting = cluster.node(2).connect().acquire("a");
    cluster.settle();
    cluster.node(3).reportQuorum(false);
    cluster.settle();
    expect([held.state, waiting.state]).toEqual(["lost", "asked"]);
    cluster.node(3).reportQuorum(true);
    cluster.settle();
    expect(waiting.state).toBe("held");
  });

  it("does not let an old quorum announcement override that of a synchronization", () => {
    const node = cluster.node(3);
    node.reportQuorum(false);
    node.reportQuorum(true);
    node.reportQuorum(false);
    // The report is still queued when a new ring forms in which the node is quorate.
    cluster.form([1, 2, 3]);
    cluster.settle();
    const held = cluster.node(1).connect().acquire("a");
    cluster.settle();
    expect(held.state).toBe("held");
  });

  it("releases when the ring has room again, and after a synchronization", () => {
    const one = cluster.node(1).connect();
    const held = [one.acquire("a"), one.acquire("b")];
    cluster.settle();
    cluster.node(1).room = 0;
    expect(one.release(held[0]!)).toBe(1);
    cluster.settle();
    expect(status(2, "a").held).toBe(1);
    cluster.node(1).room = 10;
    cluster.settle();
    expect(status(2, "a").held).toBe(0);
    cluster.form([1, 2, 3]);
    one.close();
    cluster.settle();
    expect(status(3, "b").held).toBe(0);
  });

  it("defers a request while the send queue is full", () => {
    const node = cluster.node(1);
    const client = node.connect();
    node.room = 0;
    expect(client.acquire("a").answer).toBe("later");
    node.room = 10;
    const again = client.acquire("a");
    cluster.settle();
    expect(again.state).toBe("held");
  });
});

describe("bad input", () => {
  it.each([
    ["no name", "", "CS_ERR_INVALID_PARAM"],
    ["a name of 256 bytes", "x".repeat(256), "CS_ERR_INVALID_PARAM"],
  ] as const)("refuses %s", (_what, name, error) => {
    expect(cluster.node(1).connect().acquire(name).answer).toBe(csErrorCode(error));
    expect(cluster.node(1).connect().acquire("x".repeat(255)).answer).toBe(1);
  });

  it("rejects a claim number that is in use, and the release of an unknown or foreign claim", () => {
    const client = cluster.node(1).connect();
    client.acquire("a", true, 7);
    expect(client.acquire("b", true, 7).answer).toBe(csErrorCode("CS_ERR_EXIST"));
    const release = REQUEST.release.encode({ number: 8 });
    expect(client.request(release)).toBe(csErrorCode("CS_ERR_NOT_EXIST"));
    const others = REQUEST.release.encode({ number: 7 });
    const other = cluster.node(1).connect();
    expect(other.request(others)).toBe(csErrorCode("CS_ERR_NOT_EXIST"));
  });

  it("refuses one lock too many", () => {
    const client = cluster.node(1).connect();
    const many = Array.from({ length: 16_384 }, (_, number) => number);
    for (const number of many) client.request(REQUEST.acquire.encode({ number, waits: true, name: "a" }));
    expect(client.acquire("a", true, 16_384).answer).toBe(csErrorCode("CS_ERR_NO_RESOURCES"));
  });

  it.each([16, 19])("answers a request that is cut to %i bytes with an error", (length) => {
    const client = cluster.node(1).connect();
    for (const { id } of [REQUEST.acquire, REQUEST.release, REQUEST.renew]) {
      const request = new Uint8Array(length).fill(id, 0, 1);
      expect(client.request(request)).toBe(csErrorCode("CS_ERR_INVALID_PARAM"));
    }
  });

  it("ignores and logs malformed messages from a node", () => {
    const node = cluster.node(1);
    const client = cluster.node(2).connect();
    const held = client.acquire("a");
    cluster.settle();
    for (const { id } of Object.values(MESSAGE)) node.receive(2, id, new Uint8Array(20));
    node.receive(
      2,
      MESSAGE.acquire.id,
      MESSAGE.acquire.encode({ client: client.id, number: 0, waits: true, name: "again" }),
    );
    node.receive(
      2,
      MESSAGE.acquire.id,
      MESSAGE.acquire.encode({ client: 0, number: 9, waits: true, name: "" }),
    );
    node.receive(2, MESSAGE.release.id, releaseMessage(0));
    node.receive(3, MESSAGE.claim.id, claimMessage({ number: 1, name: "a", token: 1n, ring: 1 }));
    node.receive(3, MESSAGE.state.id, stateMessage({ ring: 1 }));
    node.receive(2, MESSAGE.claim.id, claimMessage({ name: "" }));
    node.receive(2, MESSAGE.state.id, stateMessage({ highestToken: 2n ** 64n - 1n }));
    expect(node.log).toHaveLength(Object.keys(MESSAGE).length + 4);
    expect(status(1, "a")).toEqual({ held: 1, nodeId: 2, token: held.token, waiting: 0 });
  });
});
