import { forecastRings, type VoteSituation } from "@corosync/votequorum";
import { C_VOTEQUORUM_BEHAVIOUR, VOTEQUORUM_BEHAVIOUR } from "@corosync/votequorum/internal";
import type { CriticalVoters, RingForecast } from "./page-state.ts";

/** An invalid what-if request. The message gives the reason. */
export class WhatIfError extends Error {}

/**
 * Parses the rings of a request. Each string is one ring, as comma-separated node ids.
 * @throws WhatIfError when a node is not a member, or is in two rings
 */
export function readRings({ members }: VoteSituation, texts: readonly string[]): number[][] {
  const rings = texts.map((text) =>
    text
      .split(",")
      .map(Number)
      .sort((a, b) => a - b),
  );
  const named = rings.flat();
  const nonMember = named.find((id) => !members.some(({ nodeId }) => nodeId === id));
  if (nonMember !== undefined) throw new WhatIfError(`node ${nonMember} is not a member`);
  if (new Set(named).size < named.length) throw new WhatIfError("a node is in two rings");
  return rings;
}

/** `forecastRings` for a kind of daemon. @param isC whether the nodes run C Corosync, where each decides by its own count */
export function forecast(
  situation: VoteSituation,
  rings: readonly (readonly number[])[],
  isC: boolean,
): readonly RingForecast[] | null {
  return forecastRings(situation, rings, isC ? C_VOTEQUORUM_BEHAVIOUR : VOTEQUORUM_BEHAVIOUR);
}

/** Returns the voters that the quorum depends on, or null if there are none or there is no forecast. */
export function criticalVoters(situation: VoteSituation, isC: boolean): CriticalVoters | null {
  const all = situation.members.map(({ nodeId }) => nodeId);
  // A device that votes now is taken to vote for the survivors too.
  const deviceVotes = situation.members.some(({ device }) => device.castsVote);
  const isQuorate = (members: readonly number[], hasDevice: boolean): boolean => {
    const ring = members.length === 0 ? undefined : forecast(situation, [members], isC)?.[0];
    return ring !== undefined && (hasDevice ? ring.withDevice : ring.quorate).length > 0;
  };
  if (!isQuorate(all, deviceVotes)) return null;
  const without = (failed: number) => all.filter((nodeId) => nodeId !== failed);
  const nodeIds = all.filter((failed) => !isQuorate(without(failed), deviceVotes));
  const device = !isQuorate(all, false);
  return nodeIds.length > 0 || device ? { nodeIds, device } : null;
}
