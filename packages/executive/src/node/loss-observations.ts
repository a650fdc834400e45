import type { TotemDriver } from "@corosync/totem/internal";
import type { MembershipObservation } from "@corosync/virtual-synchrony";
import { isKnet } from "./link-status.ts";
import type { HostObserver } from "./platform.ts";

/** A pause or a delay is noted if it takes this part of the time for which the ring tolerates silence. */
const NOTABLE_PART = 1 / 5;

const INTERFACE_FAULTS = new Map<string | undefined, "noCarrier" | "addressMissing">([
  ["no-carrier", "noCarrier"],
  ["address-missing", "addressMissing"],
]);

/** Returns the faults of a node's interfaces, and its longest pause that ended within the last `windowMs`. */
export function hostObservations(
  host: HostObserver,
  ring: TotemDriver,
  nodeId: number,
  windowMs: number,
): MembershipObservation[] {
  const addresses = ring.members.find((member) => member.nodeId === nodeId)?.addresses ?? [];
  const { interfaces, pauses } = host.measure(addresses);
  const faults = interfaces
    .filter(({ name }) => name === null)
    .map(({ link, fault, device = null }): MembershipObservation => {
      const kind = INTERFACE_FAULTS.get(fault) ?? "interfaceDown";
      return { kind, link, address: addresses[link]!, device };
    });
  const ms = Math.max(0, ...pauses.filter(({ agoMs }) => agoMs <= windowMs).map((pause) => pause.ms));
  return isNotable(ms, ring) ? [...faults, { kind: "paused", ms }] : faults;
}

/** Returns for each knet link the nodes among `lost` whose answers were delayed after `sinceMs`, and the least delay. */
export function delayObservations(
  ring: TotemDriver,
  lost: readonly number[],
  sinceMs: number,
): MembershipObservation[] {
  if (!isKnet(ring.transport)) return [];
  const { hosts } = ring.transport.knet.core;
  const byLink = new Map<number, { nodeIds: number[]; ms: number }>();
  for (const link of lost.flatMap((nodeId) => hosts.get(nodeId)?.links ?? [])) {
    const delay = link?.lastingDelay.latest;
    if (!link || !delay || delay.endMs < sinceMs || !isNotable(delay.ms, ring)) continue;
    const { nodeIds = [], ms = delay.ms } = byLink.get(link.number) ?? {};
    byLink.set(link.number, { nodeIds: [...nodeIds, link.hostId], ms: Math.round(Math.min(ms, delay.ms)) });
  }
  return [...byLink].map(([link, delay]) => ({ kind: "delayed", link, ...delay }));
}

function isNotable(ms: number, { totem }: TotemDriver): boolean {
  return ms >= NOTABLE_PART * totem.silenceLimitMs;
}
