import type { Blame } from "../src/ring/policy/blame.ts";
import type { Situation } from "../src/ring/policy/situation.ts";
import type { Join } from "../src/wire/join.ts";
import type { Opinion } from "../src/wire/stability-probe.ts";

export const START_MS = 100_000;
export const LIFETIME_MS = 4000;
export const JOINS_LOST_MS = 200;
export const FAILOVER_MS = 8000;
export const QUARANTINE_MS = 5000;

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
    defersJudgement: false,
    isOverloaded: false,
    isListed: () => true,
    wouldBeQuorate: (ids) => 2 * ids.length > peers.length + 1,
    instabilityOf: () => 0,
    isBadPath: () => false,
    isAnswering: () => false,
    failoverMs: FAILOVER_MS,
    allowedPauseMs: 3000,
    quarantineMs: QUARANTINE_MS,
    ...facts,
    gather: {
      processors: members,
      failed: [],
      leavers: new Set(),
      startedMs: 0,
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
    for (const id of now.peers) if (!silent.includes(id)) blame.answered(id);
    blame.endInterval({ excessMs: 0, deliveredMs: 200 }, now);
  }
}

/** Lets a node stall the ring until it is accused. Its misses are forgotten, so that only the accusation remains. */
export function accuse(blame: Blame, nodeId: number, { peers, nowMs } = situation()): void {
  const now = situation({ peers, nowMs });
  probe(blame, 5, [nodeId], now);
  for (const id of peers) if (id !== nodeId) blame.answered(id);
  blame.endInterval({ excessMs: 2 * FAILOVER_MS, deliveredMs: 0 }, now);
  blame.forgetProbes();
}
