import { decodeResponse, encodeRequest } from "@corosync/engine";
import { TestClient, TestNode } from "@corosync/engine/testing";
import type { Icmap } from "@corosync/icmap";
import { createVotequorumEngine, type VotequorumEngineOptions } from "@corosync/votequorum";
import { protocol, type VotequorumServiceEngine } from "@corosync/votequorum/internal";

/** The keys of the quorum section, without `quorum.`. */
export type QuorumKeys = Readonly<Record<string, string | number>>;
export type WriteKeys = (map: Icmap, nodeId: number) => void;

const U32_KEY = /(votes|window|timeout)$/;

/** Returns a writer of the quorum section, and of a list of nodes 1, 2, … with these votes. */
export function configuration(votes: readonly number[], quorum: QuorumKeys = {}): WriteKeys {
  return (map, nodeId) => {
    for (const [position, own] of votes.entries()) {
      map.setNumber(`nodelist.node.${position}.nodeid`, "u32", position + 1);
      if (own !== 1) map.setNumber(`nodelist.node.${position}.quorum_votes`, "u32", own);
    }
    if (votes.length > 0) map.setNumber("nodelist.local_node_pos", "u32", nodeId - 1);
    for (const [key, value] of Object.entries(quorum)) {
      if (typeof value === "string") map.setString(`quorum.${key}`, value);
      else map.setNumber(`quorum.${key}`, U32_KEY.test(key) ? "u32" : "u8", value);
    }
  };
}

export class VoteClient extends TestClient {
  /** Returns the response to `getinfo`; 0 asks about the node itself. */
  info(nodeId = 0): protocol.GetInfoResponse {
    const request = encodeRequest(protocol.REQUEST_ID.getInfo, protocol.getInfoRequest, { nodeId });
    return decodeResponse(this.responseTo(request), protocol.getInfoResponse, "votequorum getinfo");
  }
}

/** A node with the engine of votequorum. */
export class VoteNode extends TestNode {
  readonly engine: VotequorumServiceEngine;

  constructor(nodeId: number, keys: WriteKeys, options: VotequorumEngineOptions = {}) {
    super(nodeId);
    keys(this.map, nodeId);
    this.engine = this.start(createVotequorumEngine(options));
  }

  client(): VoteClient {
    return new VoteClient(this.engine);
  }
}
