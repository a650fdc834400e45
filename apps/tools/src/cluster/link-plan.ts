import type { NodeVote } from "@corosync/cfg/internal";
import type { ConfigMap } from "@corosync/config";
import { nodeKey } from "@corosync/icmap";
import { NODE_PREFIX, parseNodeKey } from "@corosync/icmap/internal";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import type { SettingChange } from "./setting-changes.ts";

/** What a change of the configuration does to the paths between the nodes. */
export interface LinkPlan {
  /** The reasons for which the change is made only by force. */
  readonly hazards: readonly string[];
  readonly warnings: readonly string[];
  /** How the sentence "An unreachable node will not be able to rejoin" continues, or null if no link is removed. */
  readonly barrier: string | null;
}

/**
 * Checks that every pair of nodes keeps a link that works, since knet does not route through a third node. A new link
 * does not count, because nothing has been sent on it yet.
 * @param members the ids of the ring's members
 * @param names returns the names of nodes, as one text
 */
export function planLinks(
  old: ConfigMap,
  next: ConfigMap,
  members: readonly number[],
  votes: readonly NodeVote[],
  names: (nodeIds: readonly number[]) => string,
): LinkPlan {
  const [before, after] = [usedLinks(old), usedLinks(next)];
  const staying = [...before.keys()].filter((id) => after.has(id));
  const isKept = (link: number) => staying.every((id) => after.get(id)!.includes(link));
  const links = [...new Set([...before.values()].flat())];
  if (staying.length < 2 || links.every(isKept)) return { hazards: [], warnings: [], barrier: null };

  const hazards: string[] = [];
  const warnings: string[] = [];
  const reports = new Map(votes.map(({ nodeId, connectedLinks }) => [nodeId, connectedLinks]));
  /** False if a node sees no kept link to another. A node that reports nothing, as C does, has no say. */
  const reaches = (from: number, to: number) => {
    const report = reports.get(from);
    return report === undefined || (report[to] ?? []).some(isKept);
  };
  const present = staying.filter((id) => members.includes(id));
  const kept = links.filter(isKept);
  if (kept.length === 0)
    hazards.push(
      "None of the current links would remain. Add the new link first, and remove the old link once the new link is connected.",
    );
  else {
    for (const one of present) {
      const cut = present.filter((other) => other > one && !(reaches(one, other) && reaches(other, one)));
      if (cut.length > 0)
        hazards.push(
          `No working link would remain between ${names([one])} and ${names(cut)}. Repair ${linkNames(kept)} first, which is down or loses packets; see corosync-doctor.`,
        );
    }
    const silent = present.filter((id) => reports.get(id) === undefined);
    if (silent.length > 1)
      warnings.push(
        `The state of the links between ${names(silent)} is not known. Check ${linkNames(kept)} on those nodes with "corosync-cfgtool -s".`,
      );
  }
  // The file of a node that is unreachable may be from before the remaining links were added.
  const barrier =
    kept.length === 0
      ? "over its old links"
      : `unless its own corosync.conf has ${linkNames(kept)} and that link works`;
  return { hazards, warnings, barrier };
}

/** Whether a change adds or removes a link of the present nodes, or changes the transport. */
export function changesLinks(changes: readonly SettingChange[]): boolean {
  return changes.some(({ key }) => /\.ring\d+_addr$|^totem\.transport$/.test(key));
}

/** A daemon refuses a new address or `knet_transport` for a link with a text such as "Link 1 keeps the address". */
const KEPT_LINK = /Link (\d) keeps (?:the address|its knet_transport)|cannot change while it is in use/;

/** Returns the way to make a change that the nodes have refused because it alters a link in use, or else no lines. */
export function linkMoveAdvice(
  old: ConfigMap,
  changes: readonly SettingChange[],
  votes: readonly NodeVote[],
): readonly string[] {
  const refusal = votes.map(({ error }) => KEPT_LINK.exec(error ?? "")).find((match) => match !== null);
  if (refusal === undefined) return [];
  const used = new Set([...usedLinks(old).values()].flat());
  const moved = changes.flatMap(({ key, before, after }) => {
    const [, nodeId, link] = /^nodelist\.node\.(\d+)\.ring(\d)_addr$/.exec(key) ?? [];
    return link === undefined || before === null || after === null ? [] : { nodeId, link };
  });
  const link = Number(refusal[1] ?? moved[0]?.link ?? 0);
  const nodeIds = new Set(moved.map(({ nodeId }) => nodeId));
  const lines = usesKnet(old)
    ? [
        `To change link ${link} while the cluster is running, apply two files. Make each from a new copy of corosync.conf:`,
        ...(used.size > 1
          ? [
              `  1. Remove link ${link}: delete ring${link}_addr from every node, and the link's interface section if it has one.`,
              `  2. Add link ${link} again, with its new addresses and settings.`,
            ]
          : [
              `  1. Add the new addresses as another link, with ring${link === 0 ? 1 : 0}_addr in every node.`,
              `  2. When "corosync-cfgtool -s" shows that link as connected, remove link ${link}.`,
            ]),
      ]
    : ["To change the addresses, stop all nodes, copy the file to each of them, and start them again."];
  if (nodeIds.size === 1 && usedLinks(old).size > 1)
    lines.push(
      `To move only node ${[...nodeIds]}, you can instead run "corosync-cluster remove ${[...nodeIds]}", and add that node again with its new address.`,
    );
  return lines;
}

function usesKnet(settings: ConfigMap): boolean {
  return (settings.string("totem.transport") ?? TOTEM_DEFAULTS.transport) === "knet";
}

function linkNames(links: readonly number[]): string {
  return `link ${links.join(" or ")}`;
}

/** The numbers of each node's links, by node id. After a restart, udp and udpu use link 0 alone. */
function usedLinks(settings: ConfigMap): ReadonlyMap<number, readonly number[]> {
  const isKnet = usesKnet(settings);
  const links = new Map<number, number[]>();
  for (const key of settings.keysUnder(NODE_PREFIX)) {
    const { position, name = "" } = parseNodeKey(key) ?? {};
    const link = /^ring(\d+)_addr$/.exec(name)?.[1];
    if (position === undefined || link === undefined || (!isKnet && link !== "0")) continue;
    const nodeId = settings.number(nodeKey(position, "nodeid"), "u32");
    if (nodeId !== undefined) links.set(nodeId, [...(links.get(nodeId) ?? []), Number(link)]);
  }
  return links;
}
