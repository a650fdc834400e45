import { type GroupIterationOptions, iterateGroups, protocol, readMembership } from "@corosync/cpg/internal";
import { TestConnector } from "@corosync/engine/testing";
import type { ClientConnection } from "@corosync/ipc";
import { describe, expect, it } from "vitest";
import { CpgNode } from "./cpg-node.ts";

/** More iterations than a connection may have open. */
const MANY = 150;

/** A connection to a node that knows two remote processes in group a, and one in group b. */
function connection(): Promise<ClientConnection> {
  const node = new CpgNode();
  const { RING_FN, REASON } = protocol;
  node.remote(2, RING_FN.procJoin, "a", 20, REASON.join);
  node.remote(2, RING_FN.procJoin, "a", 21, REASON.join);
  node.remote(3, RING_FN.procJoin, "b", 30, REASON.join);
  return new TestConnector(node.engine).connect();
}

async function listed(from: ClientConnection, options?: GroupIterationOptions): Promise<string[]> {
  const entries: string[] = [];
  for await (const { name, nodeId, pid } of iterateGroups(from, options))
    entries.push(`${Buffer.from(name)} ${nodeId}:${pid}`);
  return entries;
}

it("an iteration beyond the limit is refused with that limit", async () => {
  const from = await connection();
  for (let count = 0; count < 64; count++) await iterateGroups(from).next();
  await expect(listed(from)).rejects.toThrow("CS_ERR_NO_RESOURCES. This client is at its limit of 64 open");
});

describe("the membership of a group", () => {
  it("is complete and ordered when the members do not fit into one response", async () => {
    const node = new CpgNode();
    const members = [];
    for (let pid = 400; pid > 0; pid--) {
      const nodeId = pid % 2 === 0 ? 2 : 3;
      node.remote(nodeId, protocol.RING_FN.procJoin, "crowd", pid, protocol.REASON.join);
      members.push({ nodeId, pid });
    }
    node.remote(2, protocol.RING_FN.procJoin, "other", 401, protocol.REASON.join);
    const executive = await new TestConnector(node.engine).connect();
    members.sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid);
    expect(await readMembership(executive, "crowd")).toEqual(members);
    expect(await readMembership(executive, "other")).toEqual([{ nodeId: 2, pid: 401 }]);
  });
});

describe("group iteration", () => {
  it("lists all processes in reverse group order", async () => {
    const executive = await connection();
    expect(await listed(executive)).toEqual(["b 3:30", "a 2:20", "a 2:21"]);
  });

  it("lists the processes of one group", async () => {
    const executive = await connection();
    expect(await listed(executive, { group: "a" })).toEqual(["a 2:20", "a 2:21"]);
    expect(await listed(executive, { group: "c" })).toEqual([]);
  });

  it("lists only the names if asked to", async () => {
    const executive = await connection();
    expect(await listed(executive, { namesOnly: true })).toEqual(["b 0:0", "a 0:0"]);
  });

  it("is closed when the loop exits early", async () => {
    const executive = await connection();
    for (let i = 0; i < MANY; i++) for await (const _ of iterateGroups(executive)) break;
    expect(await listed(executive)).toHaveLength(3);
  });

  it("is closed when its signal aborts, before or after the executive responds", async () => {
    const executive = await connection();
    for (let i = 0; i < MANY; i++) {
      const stop = new AbortController();
      const iteration = iterateGroups(executive, { signal: stop.signal });
      if (i % 2 === 0) await iteration.next();
      const next = iteration.next();
      stop.abort(new Error("enough"));
      await expect(next).rejects.toThrow("enough");
      expect(await iteration.next()).toEqual({ done: true, value: undefined });
    }
    expect(await listed(executive)).toHaveLength(3);
  });

  it("ends immediately when its signal aborts, even if the executive never responds", async () => {
    const executive = await connection();
    const stop = new AbortController();
    const iteration = iterateGroups(executive, { signal: stop.signal });
    await iteration.next();
    executive.request = () => new Promise(() => undefined);
    const next = iteration.next();
    stop.abort(new Error("enough"));
    await expect(next).rejects.toThrow("enough");
  });
});
