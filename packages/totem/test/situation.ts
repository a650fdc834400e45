import type { Blame } from "../src/ring/reachability/blame.ts";
import type { Situation } from "../src/ring/reachability/situation.ts";
import type { Join } from "../src/wire/join.ts";
import type { Opinion } from "../src/wire/stability-probe.ts";

export const START_MS = 100_000;
export const LIFETIME_MS = 4000;
export const JOINS_LOST_MS = 200;
export const FAILOVER_MS = 8000;
export const QUARANTINE_MS = 25_000;
export const INTERVAL_MS = 200;

export type Facts = Partial<Omit<Situation, "gather">> & { readonly gather?: Partial<Situation["gather"]> };

/** The situation of node 1. Unless the facts differ, it is in a ring with all its peers, and each has one vote. */
export function situation(facts: Facts = {}): Situation {
  const { nowMs = START_MS, peers = [2, 3], members = [1, ...peers] } = facts;
  return {
    nowMs,
    peers,
    members,
    state: "operational",
    ringSequence: 8,
    lifetimeMs: LIFETIME_MS,
    joinsSinceMs: nowMs - JOINS_LOST_MS,
    isGatherNew: false,
    isListed: () => true,
    wouldBeQuorate: (ids) => 2 * ids.length > peers.length + 1,
    isSuspect: () => false,
    instabilityOf: () => 0,
    isBadPath: () => false,
    isAnswering: () => false,
    failoverMs: FAILOVER_MS,
    quarantineMs: QUARANTINE_MS,
    ...facts,
    gather: {
      processors: members,
      failed: [],
      leavers: new Set(),
      startedMs: 0,
      changedMs: 0,
      lastTokenMs: nowMs,
      ...facts.gather,
    },
  };
}

/** A join of one of our nodes. With `unlisted: null` it is from a C node. */
export function joinOf(systemFrom: number, fields: Partial<Join> = {}): Join {
  const lists = { processors: [systemFrom], failed: [], unlisted: [], unheard: [] };
  return { systemFrom, leave: false, ringSequence: 4, ...lists, ...fields };
}

export function opinion(fields: Partial<Opinion> = {}): Opinion {
  return {
    misses: 0,
    isSuspect: false,
    accusation: null,
    isOpposed: false,
    quarantine: null,
    isIgnored: false,
    ...fields,
  };
}

export function byNodeId<T>(values: Readonly<Record<number, T>>): Map<number, T> {
  return new Map(Object.entries(values).map(([id, value]) => [Number(id), value]));
}

/** Runs probe intervals without a stall, in which all peers answer except the silent ones. */
export function probe(blame: Blame, count: number, silent: readonly number[], now = situation()): void {
  for (let i = 0; i < count; i++) {
    for (const id of now.peers) if (!silent.includes(id)) blame.answered(id, "inTime");
    blame.endInterval(INTERVAL_MS, 0, now);
  }
}

/** Lets a node, which may be node 1, fail twice in a row, so that it is accused of failures. */
export function failTwice(blame: Blame, nodeId: number, now = situation()): void {
  const all = [1, ...now.peers];
  const others = all.filter((id) => id !== nodeId);
  for (let i = 0; i < 2; i++) {
    blame.installed(all, [], now);
    if (nodeId === 1) blame.installed([1], others, now);
    else blame.installed(others, [nodeId], now);
  }
}
