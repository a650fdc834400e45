import { type NodeStatus, STATUS_KEYS, type StatisticsMap, statusFromMaps } from "@corosync/cmap/internal";
import type { Configuration } from "@corosync/config";
import { summaryOf } from "@corosync/engine/internal";
import type { Icmap } from "@corosync/icmap";
import { plainValue } from "@corosync/icmap/internal";
import type { TotemDriver } from "@corosync/totem/internal";
import type { MembershipReason } from "@corosync/virtual-synchrony";
import type { Executive } from "../executive.ts";
import { isKnet } from "./knet-control.ts";
import { parseTime } from "./parse-time.ts";

/** The parts of a node that its status describes. */
export interface StatusSources {
  readonly map: Icmap;
  readonly ring: TotemDriver;
  readonly executive: Pick<Executive, "serviceStatus">;
  readonly file: Configuration | null;
  readonly history: { readonly latestRings: readonly FormedRing[] };
}

/** A ring of this run, with the time of the event loop, which no change of the time of day affects. */
export interface FormedRing {
  readonly formedMs: number;
  readonly reason: MembershipReason;
}

/**
 * Returns what the maps, the ring and its transport know about this node.
 * @param nowMs the time of the event loop
 * @param time the time of day in ISO 8601 format
 */
export function ownStatus(
  nodeId: number,
  { map, ring, executive, file, history }: StatusSources,
  statistics: StatisticsMap,
  { nowMs, time }: { readonly nowMs: number; readonly time: string },
): NodeStatus {
  const agoMs = (atMs: number) => Math.round(nowMs - atMs);
  const { totem, transport } = ring;
  const knet = isKnet(transport) ? transport.knet.core : null;
  const values = statusValues(map, statistics);
  const status = statusFromMaps(nodeId, values, parseTime(time));
  // An embedded node has no `totem.transport` key, so its transport is inferred from the ring.
  if (!values.has("totem.transport") && knet === null) status.transport = "udpu";
  for (const node of status.nodes) node.addresses = addressesInUse(node, ring, file);
  for (const one of status.links) {
    const host = knet?.hosts.get(one.nodeId);
    // The maps do not show which link is in use, because our knet avoids a connected link that is lossy or slow.
    one.isInUse = host?.active.some(({ number }) => number === one.link) === true;
    const failuresMs = host?.links[one.link]?.failuresMs ?? [];
    one.failuresAgoMs = failuresMs.map(agoMs);
  }
  // With a cipher, the ring does not hear a node that cannot answer its challenge, so only the transport knows of it.
  const unproven = ring.members.flatMap(({ nodeId }) =>
    knet === null && ring.isOneWay(nodeId) ? [[nodeId, "oneWay"] as const] : [],
  );
  const refusals = [...ring.refusals, ...(knet?.refusals ?? [])];
  return {
    ...status,
    services: executive.serviceStatus().map(summaryOf),
    rings: history.latestRings.map((one) => ringChange(one, agoMs(one.formedMs))),
    excluded: Object.fromEntries([...totem.excluded, ...unproven]),
    refusals: refusals.map(({ peer, reason, atMs }) => ({ from: peer, reason, agoMs: agoMs(atMs) })),
  };
}

/** Returns a node's addresses by link: as they are configured, as the ring uses them, and their ports. */
function addressesInUse(
  node: NodeStatus["nodes"][number],
  { members, transport }: TotemDriver,
  file: Configuration | null,
): NodeStatus["nodes"][number]["addresses"] {
  const knetLinks = isKnet(transport) ? file?.links : undefined;
  const member = members.find((one) => one.nodeId === node.nodeId);
  return (member?.addresses ?? []).flatMap((used, link) => {
    const configured = node.addresses.find((one) => one.link === link)?.configured ?? used;
    if (configured === null) return [];
    const linkPort = knetLinks?.find((one) => one.linkNumber === link)?.port;
    const port = member?.port ?? linkPort ?? transport.port ?? null;
    return [{ link, configured, used, port }];
  });
}

/** Reads the keys of both maps from which a status is made. */
function statusValues(map: Icmap, statistics: StatisticsMap): Map<string, string | number> {
  const values = new Map<string, string | number>();
  const prefixes = [...STATUS_KEYS.nodePrefixes, ...STATUS_KEYS.otherPrefixes, "stats.knet.node"];
  const listed = prefixes.flatMap((prefix) => [...map.keys(prefix), ...statistics.keys(prefix)]);
  for (const key of [...STATUS_KEYS.single, ...listed]) {
    const found = map.get(key) ?? statistics.get(key);
    if (found === undefined) continue;
    const value = plainValue(found);
    values.set(key, typeof value === "number" ? value : String(value));
  }
  return values;
}

function ringChange({ reason }: FormedRing, agoMs: number) {
  return {
    agoMs,
    cause: reason.cause.kind,
    text: reason.cause.text,
    left: reason.left.flatMap(({ nodeIds, kind, text }) => nodeIds.map((nodeId) => ({ nodeId, kind, text }))),
    joined: reason.joined.flatMap(({ nodeIds }) => nodeIds),
  };
}
