import { CPG_BEHAVIOUR, type CpgBehaviour, protocol } from "@corosync/cpg/internal";
import { encodeRequest } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { CpgNode, nameBytes } from "./cpg-node.ts";

const { encodeJoinlist, membershipGetRequest, REQUEST_ID, RING_FN } = protocol;
const name = nameBytes("g");

/** The members that node 1 sees after node 2 listed its process 7 and died before the synchronization ended. */
function membersAfterAbort(behaviour: CpgBehaviour): string[] {
  const node = new CpgNode(behaviour);
  const client = node.client(5);
  client.join("g");
  node.flush();
  const sync = node.syncCallbacks();
  sync.init({ transitional: [1], members: [1, 2], ringId: { representative: 1, sequence: 4 } });
  node.receive(2, RING_FN.joinlist, encodeJoinlist([{ pid: 7, name }]));
  // `abort` is not called in between, because C omits it while waiting for barriers (spec services-cpg-sam 2.2).
  sync.init({ transitional: [1], members: [1], ringId: { representative: 1, sequence: 8 } });
  sync.activate();
  client.request(encodeRequest(REQUEST_ID.membershipGet, membershipGetRequest, { name }));
  const members = protocol.decodeMembership(client.lastResponse());
  return members.map(({ nodeId, pid }) => `${nodeId}:${pid}`);
}

describe("the joinlist of an aborted synchronization (D5)", () => {
  it("adds a process of a dead node to the group with C's behaviour", () => {
    expect(membersAfterAbort({ ...CPG_BEHAVIOUR, clearJoinlistAtSyncStart: false })).toEqual(["1:5", "2:7"]);
  });

  it("is discarded with ours", () => {
    expect(membersAfterAbort(CPG_BEHAVIOUR)).toEqual(["1:5"]);
  });
});
