import type { Link } from "@corosync/knet/internal";
import { invariantViolated } from "@corosync/support";
import type { TotemDriver } from "@corosync/totem/internal";
import type { MembershipObservation } from "@corosync/virtual-synchrony";
import { isKnet } from "./knet-control.ts";
import type { HostObserver } from "./platform.ts";

/** A pause or a delay is noted if it takes this part of the time for which the ring tolerates silence. */
const NOTABLE_PART = 1 / 5;
/** The loss of pings that is noted. It counts both directions, and a ring survives less than this. */
const NOTABLE_LOSS_PERCENT = 20;

/** The latest loss of carrier on the device that has an address. */
export interface CarrierLoss {
  readonly address: string;
  readonly device: string;
  readonly agoMs: number;
}

/** Returns for each link the present fault of this node's interface, or else its earlier loss of carrier. */
export function interfaceObservations(
  host: HostObserver,
  addresses: readonly (string | null)[],
  carrierLosses: readonly CarrierLoss[],
): MembershipObservation[] {
  return host.measure(addresses).interfaces.flatMap(({ link, name, fault, device = null }) => {
    const address =
      addresses[link] ?? invariantViolated("an interface was measured for a link without an address");
    // Only an interface that works has a `name`. For a faulty one, `device` has the name, if there is a device.
    if (name === null) return { kind: kindOfFault(fault), link, address, device };
    const loss = carrierLosses.find((one) => one.address === address && one.device === name);
    return loss === undefined ? [] : { kind: "carrierLost", link, device: name, ms: loss.agoMs };
  });
}

function kindOfFault(fault: string | undefined): "noCarrier" | "addressMissing" | "interfaceDown" {
  if (fault === "no-carrier") return "noCarrier";
  return fault === "address-missing" ? "addressMissing" : "interfaceDown";
}

/** Returns for each knet link the nodes among `nodeIds` whose answers were delayed after `sinceMs`, and the least delay. */
export function delayObservations(
  ring: TotemDriver,
  nodeIds: readonly number[],
  sinceMs: number,
): MembershipObservation[] {
  return leastOfEachLink(ring, nodeIds, ({ lastingDelay: { latest } }) =>
    latest !== null && latest.endMs >= sinceMs && isNotable(latest.ms, ring) ? latest.ms : null,
  ).map(({ least, ...where }) => ({ kind: "delayed", ...where, ms: least }));
}

/** Returns for each knet link the nodes among `nodeIds` to which many pings were lost, and the least loss. */
export function packetLossObservations(
  ring: TotemDriver,
  nodeIds: readonly number[],
  sinceMs: number,
): MembershipObservation[] {
  return leastOfEachLink(ring, nodeIds, ({ lossPercent, answers, failuresMs }) => {
    // A link that has long been dead still shows the loss that it had then.
    const isCurrent = answers || failuresMs.some((atMs) => atMs >= sinceMs);
    return isCurrent && lossPercent >= NOTABLE_LOSS_PERCENT ? lossPercent : null;
  }).map(({ least, ...where }) => ({ kind: "lossy", ...where, percent: least }));
}

/**
 * Returns for each link number the nodes whose link has a value, and the least of these values, rounded.
 * @param measure returns the value of a link, or null to leave the link out
 */
function leastOfEachLink(
  { transport }: TotemDriver,
  nodeIds: readonly number[],
  measure: (link: Link) => number | null,
): { readonly link: number; readonly nodeIds: readonly number[]; readonly least: number }[] {
  if (!isKnet(transport)) return [];
  const { hosts } = transport.knet.core;
  const byLink = new Map<number, { nodeIds: number[]; least: number }>();
  for (const link of nodeIds.flatMap((nodeId) => hosts.get(nodeId)?.links ?? [])) {
    if (link === undefined) continue;
    const value = measure(link);
    if (value === null) continue;
    const { nodeIds: earlier = [], least = value } = byLink.get(link.number) ?? {};
    byLink.set(link.number, {
      nodeIds: [...earlier, link.hostId],
      least: Math.round(Math.min(least, value)),
    });
  }
  return [...byLink].map(([link, found]) => ({ link, ...found }));
}

/** Whether a pause or a delay is long enough to be noted. */
export function isNotable(ms: number, { totem }: TotemDriver): boolean {
  return ms >= NOTABLE_PART * totem.silenceLimitMs;
}
