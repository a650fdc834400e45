import type { QuarantineReport } from "@corosync/client";
import { quarantinedUntil } from "@corosync/virtual-synchrony/internal";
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
  if (nonMember !== undefined) throw new WhatIfError(`node ${nonMember} is not a member of the current ring`);
  if (new Set(named).size < named.length) throw new WhatIfError("the request lists a node more than once");
  return rings;
}

/**
 * `forecastRings` for a kind of daemon. The first ring that needs the quarantined nodes for quorum admits them.
 * @param isC whether the nodes run C Corosync, whose tie breaker counts nodes instead of votes
 */
export function forecast(
  situation: VoteSituation,
  rings: readonly (readonly number[])[],
  isC: boolean,
  quarantines: readonly QuarantineReport[] = [],
): readonly RingForecast[] | null {
  const behaviour = isC ? C_VOTEQUORUM_BEHAVIOUR : VOTEQUORUM_BEHAVIOUR;
  const forecasts: readonly RingForecast[] | null = forecastRings(situation, rings, behaviour);
  if (forecasts === null || forecasts.some(({ quorate }) => quorate.length > 0)) return forecasts;
  const waiting = quarantines
    .filter((report) => report.kind === "quarantined" && quarantinedUntil(report) === "stable")
    .flatMap(({ nodeIds }) => nodeIds)
    .filter((id) => !situation.members.some(({ nodeId }) => nodeId === id));
  for (const [index, ring] of forecasts.entries()) {
    const larger = forecastRings(situation, [[...ring.members, ...waiting]], behaviour)![0]!;
    const helps = larger.quorate.length > 0 || (larger.withDevice.length > 0 && ring.withDevice.length === 0);
    if (helps) return forecasts.with(index, { ...larger, needsQuarantined: true });
  }
  return forecasts;
}

/** Returns the voters that the quorum depends on, or null if there are none or there is no forecast. */
export function criticalVoters(
  situation: VoteSituation,
  isC: boolean,
  quarantines: readonly QuarantineReport[] = [],
): CriticalVoters | null {
  const all = situation.members.map(({ nodeId }) => nodeId);
  // A device that votes now is taken to vote for the survivors too.
  const deviceVotes = situation.members.some(({ device }) => device.castsVote);
  const isQuorate = (
    members: readonly number[],
    hasDevice: boolean,
    admitted?: typeof quarantines,
  ): boolean => {
    const ring = members.length === 0 ? undefined : forecast(situation, [members], isC, admitted)?.[0];
    return ring !== undefined && (hasDevice ? ring.withDevice : ring.quorate).length > 0;
  };
  if (!isQuorate(all, deviceVotes)) return null;
  const without = (failed: number) => all.filter((nodeId) => nodeId !== failed);
  const critical = all.filter((failed) => !isQuorate(without(failed), deviceVotes));
  const nodeIds = critical.filter((failed) => !isQuorate(without(failed), deviceVotes, quarantines));
  // When the device fails, quorum is lost before a quarantined node is admitted.
  const device = !isQuorate(all, false);
  if (nodeIds.length > 0 || device) return { nodeIds, device };
  // The quarantined node may be dead, so this still deserves a warning.
  return critical.length > 0 ? { nodeIds: critical, device, needsQuarantined: true } : null;
}
