/** Builds the announcements of a round, for the tests of `decide`. */
import { assert, expect } from "vitest";
import { decide, type Plan } from "../src/plan/plan.ts";
import type { Announced, RoundFacts } from "../src/plan/round-facts.ts";
import { encodeChecksums, FIRST_CHECKSUM } from "../src/protocol/checksums.ts";
import type { Copy, EpochRecord } from "../src/protocol/messages.ts";
import { rulesOf } from "../src/rules/rules-of.ts";
import { OUTLINE as outline } from "./idle-host.ts";

type Facts = Partial<RoundFacts & { outline: typeof outline }>;

export const MERGING = { outline: { ...outline, requireQuorum: false } };
export const CLUSTER_ID = "production";

export const epochOf = (sequence: number, round = 1) => ({ sequence, round, id: `${sequence}.${round}` });
export const releaseOf = (version: number, ...operations: string[]) => ({ version, operations });
export const votersOf = (...nodeIds: number[]) => nodeIds.map((nodeId) => ({ nodeId, votes: 1 }));
export const historyOf = (...rounds: [sequence: number, commands: number][]) =>
  rounds.map(([sequence, commands]) => ({ epochId: epochOf(sequence).id, commands, nodeIds: [1, 2, 3] }));

export const recordOf = (fields: Partial<EpochRecord> = {}): EpochRecord => ({
  format: 4,
  epoch: epochOf(4),
  applied: 1,
  release: releaseOf(1),
  clusterId: CLUSTER_ID,
  voterLists: [votersOf(1, 2, 3)],
  ...fields,
});

/** A node of three that has served in ring 4. If `copy` is null, the node has lost its journal but not its record. */
export function member(
  nodeId: number,
  copy: Partial<Copy> | null = {},
  fields: Partial<Announced> = {},
): Announced {
  const epoch = copy?.epoch ?? epochOf(4);
  const full: Copy = {
    clusterId: CLUSTER_ID,
    epoch,
    applied: 5,
    baseId: "base",
    timeMs: 0,
    release: releaseOf(1),
    members: [1, 2, 3],
    lastCommands: [{ nodeId: 1, incarnation: 1, number: 1 }],
    quorateSequence: 4,
    history: [{ epochId: epoch.id, commands: 1, nodeIds: [1, 2, 3] }],
    hasTimers: false,
    loss: null,
    ...copy,
  };
  return {
    type: "announcement",
    nodeId,
    release: releaseOf(1),
    copy: copy && full,
    checksums: copy === null ? "" : encodeChecksums([full.checksum ?? FIRST_CHECKSUM]),
    record: recordOf({ epoch, applied: Math.min(1, full.applied), clusterId: full.clusterId }),
    unrecordedEpochIds: [],
    unusedFileNodeIds: [],
    culprits: [],
    randomId: `random ${nodeId}`,
    seed: `seed ${nodeId}`,
    nowMs: 0,
    isFromDisk: false,
    timeOfDayMs: 0,
    hasCallers: false,
    isQuorate: true,
    isForced: false,
    waitsAfterLoss: false,
    voters: votersOf(1, 2, 3),
    ...fields,
  };
}

/** A node without files. */
export const blank = (nodeId: number, fields: Partial<Announced> = {}) =>
  member(nodeId, null, { record: null, ...fields });

export function decision(members: Announced[], facts: Facts = {}) {
  const rules = rulesOf(facts.outline ?? outline);
  return decide(
    { outline, epoch: epochOf(100), members, withoutService: [], withOtherFormat: [], ...facts },
    rules,
  );
}

export function plan(members: Announced[], facts?: Facts): Plan {
  const result = decision(members, facts);
  assert(result.type === "serve", JSON.stringify(result));
  return result;
}

export const sendersOf = ({ parts }: Plan) => parts.map(({ sender }) => sender);
export const waiting = (text: string) => ({ type: "wait", reason: expect.stringContaining(text) });
