import type { Icmap } from "@corosync/icmap";
import { nodeKey } from "@corosync/icmap";
import { NODE_PREFIX } from "@corosync/icmap/internal";
import { parsePeer } from "./peer-list.ts";
import type { Names } from "./peer-status.ts";

/** While this is 1, votequorum does not read the node list. */
const RELOADING = "config.totemconfig_reload_in_progress";

/**
 * Writes the node list that a daemon would have from its corosync.conf. Only the tools, votequorum and the locks read it.
 * @param names the voters, and the other members of the ring
 */
export function publishNodeList(map: Icmap, self: string, names: Names, voters: Names): void {
  const peers = names.map((name) => parsePeer(name, "peers"));
  const keys = new Map<string, string | number>([
    // An instance without a vote is listed only while it is in the ring, but may hold a lock for longer.
    ["nodelist.open", 1],
    ["nodelist.local_node_pos", names.indexOf(self)],
  ]);
  for (const [position, peer] of peers.entries()) {
    keys
      .set(nodeKey(position, "nodeid"), peer.nodeId)
      .set(nodeKey(position, "name"), peer.name)
      .set(nodeKey(position, "ring0_addr"), peer.host);
    keys.set(nodeKey(position, "quorum_votes"), Number(voters.includes(peer.name)));
  }
  const changed = [...keys].filter(
    ([key, value]) => value !== (typeof value === "string" ? map.string(key) : map.number(key, "u32")),
  );
  const removed = [...map.keys(NODE_PREFIX)].filter((key) => !keys.has(key));
  if (changed.length + removed.length === 0) return;
  map.setNumber(RELOADING, "u8", 1);
  for (const key of removed) map.delete(key);
  for (const [key, value] of changed) {
    if (typeof value === "string") map.setString(key, value);
    else map.setNumber(key, "u32", value);
  }
  map.setNumber(RELOADING, "u8", 0);
}
