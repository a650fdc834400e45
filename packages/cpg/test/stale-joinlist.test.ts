import { protocol } from "@corosync/cpg/internal";
import { encodeRequest } from "@corosync/engine";
import { expect, it } from "vitest";
import { CpgNode, nameBytes } from "./cpg-node.ts";

const { encodeJoinlist, membershipGetRequest, REQUEST_ID, RING_FN } = protocol;
const name = nameBytes("g");

it("the joinlist of a node that died during an aborted synchronization is discarded (D5)", () => {
  const node = new CpgNode();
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
  expect(members).toMatchObject([{ nodeId: 1, pid: 5 }]);
});
