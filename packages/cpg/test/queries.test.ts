import { protocol } from "@corosync/cpg/internal";
import { encodeRequest } from "@corosync/engine";
import { describe, expect, it } from "vitest";
import { CpgNode, type CpgTestClient, nameBytes } from "./cpg-node.ts";
import { LIBRARY, NO_SECTIONS, OK } from "./result-codes.ts";

const { REASON, REQUEST_ID, RING_FN } = protocol;

describe("queries", () => {
  /** A node with the processes for which the order of an iteration was recorded from C. */
  function populated(): CpgNode {
    const node = new CpgNode();
    node.member(11, "g1");
    node.member(12, "g1");
    node.member(13, "g2");
    node.member(14, "a");
    node.remote(2, RING_FN.procJoin, "g1", 22, REASON.join);
    node.remote(2, RING_FN.procJoin, "g1", 21, REASON.join);
    node.remote(2, RING_FN.procJoin, "g2", 23, REASON.join);
    return node;
  }

  function iterate(client: CpgTestClient, type: number, group = ""): string[] {
    const fields = { name: nameBytes(group), type };
    const layout = protocol.namedIterationInitializeRequest;
    const opening = encodeRequest(REQUEST_ID.iterationInitialize, layout, fields);
    expect(client.request(opening)).toBe(OK);
    const { handle } = protocol.iterationInitializeResponse.decode(client.lastResponse());
    const step = (id: number) => encodeRequest(id, protocol.iterationRequest, { handle });
    const entries: string[] = [];
    for (;;) {
      const result = client.request(step(REQUEST_ID.iterationNext));
      if (result !== OK) break;
      const next = protocol.iterationNextResponse.decode(client.lastResponse());
      entries.push(`${Buffer.from(next.name)} ${next.nodeId} ${next.pid}`);
    }
    expect(client.response().error).toBe(NO_SECTIONS);
    expect(client.request(step(REQUEST_ID.iterationFinalize))).toBe(OK);
    expect(client.request(step(REQUEST_ID.iterationNext))).toBe(LIBRARY);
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
      const members = protocol.decodeMembership(client.lastResponse());
      return members.map(({ nodeId, pid }) => ({ nodeId, pid }));
    };
    expect(ask("g1")).toEqual([
      { nodeId: 1, pid: 11 },
      { nodeId: 1, pid: 12 },
      { nodeId: 2, pid: 21 },
      { nodeId: 2, pid: 22 },
    ]);
    expect(ask("nobody's")).toEqual([]);
  });
});
