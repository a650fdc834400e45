import { type Icmap, nodeKey } from "@corosync/icmap";
import { NODE_PREFIX } from "@corosync/icmap/internal";
import type { Peer } from "./peer-list.ts";
import type { PeersState } from "./peer-messages.ts";

/** Writes the node list that a daemon would have from its corosync.conf, for the tools, votequorum and the locks. */
export function publishNodeList(map: Icmap, peers: readonly Peer[], { self, voters }: PeersState): void {
  for (const key of [...map.keys(NODE_PREFIX)]) map.delete(key);
  // Tells the lock service that unlisted nodes may hold locks: an instance without a vote is listed only while it is
  // in the ring, but its lease may last longer.
  map.setNumber("nodelist.open", "u32", 1);
  for (const [position, { nodeId, name, host }] of peers.entries()) {
    if (name === self) map.setNumber("nodelist.local_node_pos", "u32", position);
    map.setNumber(nodeKey(position, "nodeid"), "u32", nodeId);
    map.setString(nodeKey(position, "name"), name);
    map.setString(nodeKey(position, "ring0_addr"), host);
    map.setNumber(nodeKey(position, "quorum_votes"), "u32", Number(voters.includes(name)));
  }
}
