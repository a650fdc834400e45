import type { Icmap } from "@corosync/icmap";
import { nodeKey } from "@corosync/icmap";
import { NODE_PREFIX } from "@corosync/icmap/internal";
import { parsePeer } from "./peer-list.ts";
import type { SavedPeers } from "./state-directory.ts";
import type { Names } from "./voters.ts";

/** While this is 1, votequorum does not read the node list. */
const RELOADING = "config.totemconfig_reload_in_progress";

/**
 * Writes the node list that a daemon would have from its corosync.conf. Replicated states read `nodelist.voters`, which
 * changes in one step, and are not created while `nodelist.voters_settled` is 0.
 * @param names the voters, and the other members of the ring
 */
export function publishNodeList(
  map: Icmap,
  self: string,
  names: Names,
  { wanted, voters }: SavedPeers,
): void {
  const peers = names.map((name) => parsePeer(name, "peers"));
  const voting = peers.filter(({ name }) => (voters?.current ?? wanted).includes(name));
  const keys = new Map<string, string | number>([
    ["nodelist.voters_settled", Number(voters?.previous === null)],
    ["nodelist.voters", voting.map(({ nodeId }) => nodeId).join(" ")],
    ["nodelist.local_node_pos", names.indexOf(self)],
  ]);
  for (const [position, peer] of peers.entries()) {
    keys
      .set(nodeKey(position, "nodeid"), peer.nodeId)
      .set(nodeKey(position, "name"), peer.name)
      .set(nodeKey(position, "ring0_addr"), peer.host);
    keys.set(nodeKey(position, "quorum_votes"), Number(voting.includes(peer)));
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
