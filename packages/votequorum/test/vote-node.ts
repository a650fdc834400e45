import type { Icmap } from "@corosync/icmap";
import { decodeResponse, encodeRequest } from "@corosync/service";
import { TestClient, TestNode } from "@corosync/service/testing";
import { createVotequorumEngine, type VotequorumEngineOptions } from "@corosync/votequorum";
import { protocol, type VotequorumServiceEngine } from "@corosync/votequorum/internal";

export class VoteClient extends TestClient {
  /** Returns the response to `getinfo`; 0 asks about the node itself. */
  info(nodeId = 0): protocol.GetInfoResponse {
    const request = encodeRequest(protocol.REQUEST_ID.getInfo, protocol.getInfoRequest, { nodeId });
    const response = this.ask(request);
    if (!(response instanceof Uint8Array)) throw new Error("getinfo was not answered");
    return decodeResponse(response, protocol.getInfoResponse, "votequorum getinfo");
  }
}

/** A node with the engine of votequorum. */
export class VoteNode extends TestNode {
  readonly engine: VotequorumServiceEngine;

  constructor(nodeId: number, keys: (map: Icmap) => void, options: VotequorumEngineOptions = {}) {
    super(nodeId);
    keys(this.map);
    this.engine = this.start(createVotequorumEngine(options));
  }

  client(): VoteClient {
    return new VoteClient(this.engine);
  }
}
