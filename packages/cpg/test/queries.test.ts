import { protocol } from "@corosync/cpg/internal";
import { encodeRequest } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { CpgNode, type CpgTestClient, nameBytes } from "./cpg-node.ts";

const { REASON, REQUEST_ID, RING_FN } = protocol;
const OK = 1;
const NO_SECTIONS = 27;

function joined(node: CpgNode, pid: number, group: string): CpgTestClient {
  const client = node.client(pid);
  client.join(group);
  node.flush();
  return client;
}

describe("queries", () => {
  /** The recorded iteration: (1,p1,g1) (1,p2,g1) (1,p3,g2) (1,p4,a) (2,q1,g1) (2,q2,g1) (2,q3,g2). */
  function populated(): CpgNode {
    const node = new CpgNode();
    const groups: [number, string][] = [
      [11, "g1"],
      [12, "g1"],
      [13, "g2"],
      [14, "a"],
    ];
    for (const [pid, group] of groups) joined(node, pid, group);
    const remote: [string, number][] = [
      ["g1", 22],
      ["g1", 21],
      ["g2", 23],
    ];
    for (const [group, pid] of remote) node.remote(2, RING_FN.procJoin, group, pid, REASON.join);
    return node;
  }

  function iterate(client: CpgTestClient, type: number, group = ""): string[] {
    const fields = { name: nameBytes(group), type };
    const layout = protocol.iterationInitializeName;
    expect(client.request(encodeRequest(REQUEST_ID.iterationInitialize, layout, fields))).toBe(OK);
    const { handle } = protocol.iterationInitializeResponse.decode(client.responses.at(-1)!.copy());
    const step = (id: number) => encodeRequest(id, protocol.iterationRequest, { handle });
    const entries: string[] = [];
    while (client.request(step(REQUEST_ID.iterationNext)) === OK) {
      const next = protocol.iterationNextResponse.decode(client.responses.at(-1)!.copy());
      entries.push(`${Buffer.from(next.name)} ${next.nodeId} ${next.pid}`);
    }
    expect(client.response().error).toBe(NO_SECTIONS);
    expect(client.request(step(REQUEST_ID.iterationFinalize))).toBe(OK);
    expect(client.request(step(REQUEST_ID.iterationNext))).toBe(2);
    return entries;
  }

  it("iterate in C's order", () => {
    const client = populated().client(99);
    expect(iterate(client, protocol.ITERATION_TYPE.all)).toEqual([
      "a 1 14",
      "g2 1 13",
      "g2 2 23",
      "g1 1 11",
      "g1 2 22",
      "g1 2 21",
      "g1 1 12",
    ]);
    expect(iterate(client, protocol.ITERATION_TYPE.nameOnly)).toEqual(["a 0 0", "g2 0 0", "g1 0 0"]);
    expect(iterate(client, protocol.ITERATION_TYPE.oneGroup, "g1")).toEqual([
      "g1 1 11",
      "g1 2 22",
      "g1 2 21",
      "g1 1 12",
    ]);
    expect(iterate(client, protocol.ITERATION_TYPE.oneGroup, "unknown")).toEqual([]);
  });

  it("list the members of any group by node and pid", () => {
    const client = populated().client(99);
    const ask = (group: string) => {
      const layout = protocol.membershipGetRequest;
      const request = encodeRequest(REQUEST_ID.membershipGet, layout, { name: nameBytes(group) });
      expect(client.request(request)).toBe(OK);
      return protocol.decodeMembership(client.responses.at(-1)!.copy()).map((m) => [m.nodeId, m.pid]);
    };
    expect(ask("g1")).toEqual([
      [1, 11],
      [1, 12],
      [2, 21],
      [2, 22],
    ]);
    expect(ask("nobody's")).toEqual([]);
  });
});
