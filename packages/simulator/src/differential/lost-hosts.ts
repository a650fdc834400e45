import type { Scenario, ScenarioOutcome } from "../faults/scenario.ts";

/** A watchdog of 60 s that is fed every 10 s resets every second host that is without service for so long. */
const RESET_MS = 55_000;

/** A scenario in which a program sends on each healthy host. */
export interface HostCase extends Scenario {
  readonly senders: readonly number[];
  /** For each fault, the groups of hosts that it may cost, such as the ends of a path. The worst off counts as faulty. */
  readonly suspects: readonly (readonly (readonly number[])[])[];
}

/** What a fault has cost. No host is really fenced or reset, so the fault continues. */
export interface Cost {
  /** The healthy hosts that lost quorum, or that a quorate ring excluded. */
  readonly fenced: number;
  /** The same, including the faulty hosts. */
  readonly allFenced: number;
  /** The healthy hosts that a watchdog would have reset. */
  readonly reset: number;
  /** The mean time for which a healthy host had no service, that is, no delivery with quorum. */
  readonly downSeconds: number;
  /** The C nodes that stayed quorate for longer after their exclusion than one of ours may. */
  readonly stale: number;
}

function meanOf<T>(list: readonly T[], value: (item: T) => number): number {
  return list.reduce((sum, item) => sum + value(item), 0) / list.length;
}

export function costOf(
  { senders, suspects }: Pick<HostCase, "senders" | "suspects">,
  {
    lostQuorum,
    withoutServiceMs,
    downtimeMs,
    staleCNodes,
  }: Pick<ScenarioOutcome, "lostQuorum" | "withoutServiceMs" | "downtimeMs" | "staleCNodes">,
): Cost {
  const fencedShare = (ids: readonly number[]) => meanOf(ids, (id) => Number(lostQuorum.has(id)));
  const downSeconds = (ids: readonly number[]) => meanOf(ids, (id) => downtimeMs.get(id)! / 1000);
  const faulty = suspects.flatMap(
    (groups) =>
      groups.toSorted((a, b) => fencedShare(b) - fencedShare(a) || downSeconds(b) - downSeconds(a))[0]!,
  );
  const healthy = senders.filter((id) => !faulty.includes(id));
  return {
    fenced: healthy.filter((id) => lostQuorum.has(id)).length,
    allFenced: lostQuorum.size,
    reset: healthy.filter((id) => withoutServiceMs.get(id)! > RESET_MS).length,
    downSeconds: downSeconds(healthy),
    stale: staleCNodes.length,
  };
}
