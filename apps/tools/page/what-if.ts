import type { CriticalVoters, PageNode, RingForecast } from "../src/exporter/page-state.ts";

/** The things that can happen to a node in a what-if scenario. */
export const FATES = ["stays", "cut off", "dies"] as const;
export type Fate = (typeof FATES)[number];
/** The chosen fates by node id. The default is "stays". */
export type Fates = ReadonlyMap<number, Fate>;

/** The fate after this one, for a node that is clicked. */
export function nextFate(fate: Fate): Fate {
  return FATES[(FATES.indexOf(fate) + 1) % FATES.length]!;
}

/** Returns the query string for the exporter, or null if all members stay. */
export function whatIfQuery(nodes: readonly PageNode[], fates: Fates): string | null {
  const members = nodes.filter(({ isMember }) => isMember);
  const side = (wanted: Fate) =>
    members.filter(({ nodeId }) => (fates.get(nodeId) ?? "stays") === wanted).map(({ nodeId }) => nodeId);
  const [here, cutOff] = [side("stays"), side("cut off")];
  if (here.length === members.length) return null;
  return [here, cutOff]
    .filter((ring) => ring.length > 0)
    .map((ring) => `ring=${ring.join(",")}`)
    .join("&");
}

/** Describes the scenario, as the beginning of a sentence. */
export function scenarioText(nodes: readonly PageNode[], fates: Fates): string {
  const named = (fate: Fate) =>
    nodes.filter(({ nodeId, isMember }) => isMember && fates.get(nodeId) === fate).map(({ name }) => name);
  const [cutOff, dead] = [named("cut off"), named("dies")];
  const conditions = [
    ...(cutOff.length > 0 ? [`${cutOff.join(", ")} ${cutOff.length > 1 ? "were" : "was"} cut off`] : []),
    ...(dead.length > 0 ? [`${dead.join(", ")} died`] : []),
  ];
  return `If ${conditions.join(" and ")}:`;
}

export function votesText(votes: number): string {
  return `${votes} ${votes === 1 ? "vote" : "votes"}`;
}

/** Describes whether a ring would be quorate, and with how many votes. */
export function forecastText(ring: RingForecast): string {
  const { members, quorate, withDevice, votes, needed, needsQuarantined } = ring;
  const condition = needsQuarantined ? ", once the quarantine has been lifted automatically" : "";
  const count = `${votesText(votes)}, ${needed} needed${condition}`;
  if (quorate.length === members.length) return `quorate: ${count}`;
  if (withDevice.length === members.length) return `quorate only if the quorum device votes for it: ${count}`;
  if (quorate.length === 0) return `not quorate: ${count}`;
  return `only ${quorate.join(", ")} quorate: ${count}`;
}

/** Warns of the voters that the quorum depends on. */
export function criticalText(
  nodes: readonly PageNode[],
  { nodeIds, device, needsQuarantined }: CriticalVoters,
): string {
  const members = nodes.filter(({ isMember }) => isMember);
  const names = members.filter(({ nodeId }) => nodeIds.includes(nodeId)).map(({ name }) => name);
  const voters = names.length > 1 && names.length === members.length ? ["any other node"] : names;
  if (device) voters.push("the quorum device");
  const outcome = needsQuarantined ? "depend on a quarantined node" : "be lost";
  return `Quorum will ${outcome} if ${voters.join(" or ")} fails.`;
}
