// Predicts votequorum's decisions. The functions are pure, and use the engine's own reading of the configuration, its
// arithmetic and its rules. test/forecast.test.ts compares them with running engines.
import { Icmap, type IcmapValue } from "@corosync/icmap";
import { parseNodeKey, plainValue } from "@corosync/icmap/internal";
import type { VoteInformation } from "./client/vote-information.ts";
import { QuorumConfigurationError, readConfiguration } from "./engine/configuration.ts";
import { winsTie } from "./engine/tie-breaker.ts";
import { calculateQuorum } from "./engine/vote-calculation.ts";
import { VoteSettings } from "./engine/vote-settings.ts";
import { signedId } from "./engine/voter-record.ts";
import { VOTEQUORUM_BEHAVIOUR, type VotequorumBehaviour } from "./votequorum-behaviour.ts";

/**
 * The part of a configuration that determines quorum: the keys under `quorum.` and `nodelist.node.`, with their values.
 */
export type VoteRules = ReadonlyMap<string, IcmapValue>;

/** The current votes and quorum settings of a cluster, which are the input of a quorum forecast. */
export interface VoteSituation {
  /** The quorum and nodelist keys that the daemon is running with. */
  readonly configuration: VoteRules;
  /** The vote information of each member, as the local node reports it. */
  readonly members: readonly VoteInformation[];
  /** True if `wait_for_all` is still waiting for all nodes to be present together. */
  readonly waits: boolean;
}

/** The vote counts of one ring, and whether they make the ring quorate. */
export interface QuorumFigures {
  /** Whether the ring is quorate. */
  readonly quorate: boolean;
  /** The total votes of the ring's members, including those of the quorum device if the device is casting them. */
  readonly votes: number;
  /** The expected votes, which is the total number of votes when every node is up. */
  readonly expected: number;
  /** The votes that are needed for quorum. */
  readonly needed: number;
}

/** The predicted quorum of one hypothetical ring. */
export interface RingForecast {
  /** The node ids of the ring's members. */
  readonly members: readonly number[];
  /** The ids of the members that would be quorate. The list contains either all members of the ring, or none. */
  readonly quorate: readonly number[];
  /** The members that would be quorate if the quorum device voted for this ring. Equals `quorate` without a device. */
  readonly withDevice: readonly number[];
  /** The total votes of the ring's members, without those of a quorum device. */
  readonly votes: number;
  /** The votes that are needed for quorum. */
  readonly needed: number;
}

/** The predicted quorum of the current ring before, during and after a configuration change. */
export interface ChangeForecast {
  /** The quorum now, before the change. */
  readonly before: QuorumFigures;
  /**
   * The quorum during the change: the members that the new configuration removes have left, but the remaining members
   * have not loaded the new configuration yet.
   */
  readonly between: QuorumFigures;
  /** The quorum after the remaining members have loaded the new configuration. */
  readonly after: QuorumFigures;
}

interface Voter {
  readonly nodeId: number;
  readonly votes: number;
}

/** What the members of a ring know when it forms. */
interface Past {
  readonly settings: VoteSettings;
  readonly behaviour: VotequorumBehaviour;
  /** The expected votes in the past. */
  readonly expectedVotes: number;
  /** The ring that they come from, and whether that was quorate. */
  readonly previous: readonly Voter[];
  readonly wasQuorate: boolean;
  /** The last quorate ring. It is empty if there has been none. */
  readonly lastQuorate: readonly Voter[];
}

/**
 * Predicts which rings would be quorate if the cluster now split into the given rings. Members that are in none of the
 * rings count as failed.
 *
 * @param rings the node ids of the members of each ring. No node may be in two rings. A node that is not currently a
 *   member counts with the votes that the nodelist gives it.
 * @returns a forecast for each ring, or null if the settings do not explain the current quorum state, which can depend
 *   on history that is not known here
 */
export function forecastRings(
  situation: VoteSituation,
  rings: readonly (readonly number[])[],
  behaviour: VotequorumBehaviour,
): readonly RingForecast[] | null {
  const past = present(situation, behaviour)?.past;
  if (past === undefined) return null;
  const hasDevice = situation.members.some(({ device }) => device.registered);
  const memberIds = idsOf(situation.members);
  const absent = listedNodes(situation.configuration).filter(({ nodeId }) => !memberIds.includes(nodeId));
  return rings.map((members) => {
    const voters = among([...situation.members, ...absent], members);
    const { quorate, votes, needed } = decide(past, voters, false);
    const withDevice = decide(past, voters, hasDevice).quorate ? members : [];
    return { members, quorate: quorate ? members : [], withDevice, votes, needed };
  });
}

/**
 * Predicts the quorum of the current members if they all reloaded the configuration `next`. The forecast makes these
 * assumptions:
 *
 * - Nodes that `next` adds are absent.
 * - A quorum device counts if it is voting on all remaining members, and it continues to vote.
 * - With `wait_for_all`, a quorum that is lost during the change returns only when all votes are present.
 *
 * @returns the forecast, or null if the settings do not explain the current quorum state, or if no member remains
 */
export function forecastChange(situation: VoteSituation, next: VoteRules): ChangeForecast | null {
  const listed = listedNodes(next);
  const staying = among(situation.members, idsOf(listed));
  const now = present(situation, VOTEQUORUM_BEHAVIOUR);
  if (now === null || staying.length === 0) return null;
  const { past, figures: before } = now;
  const casts = staying.every(({ device }) => device.castsVote);
  const between = decide(past, staying, casts);
  const { settings } = past;
  if (settings.options.trackExpectedVotes) settings.trackedExpectedVotes = past.expectedVotes;
  read(settings, next, "runtime");
  // The nodes count once with the new expected votes and the old quorum. A tie may be none at that moment.
  const lasts = between.votes >= between.needed || between.votes === settings.us.expectedVotes >>> 1;
  // A reload forms no ring, so the tie breaker still weighs the nodes that have just left.
  const reloaded: Past = {
    ...past,
    wasQuorate: between.quorate && lasts,
    lastQuorate: between.quorate ? staying : past.lastQuorate,
  };
  return {
    before,
    between,
    after: decide(reloaded, among(listed, idsOf(staying)), casts, settings.us.expectedVotes),
  };
}

/**
 * Whether each of these groups of nodes would be quorate in a ring of its own, without a quorum device.
 * @param history whether all nodes were in one ring before, or have just started
 * @throws QuorumConfigurationError when votequorum does not start with these rules
 */
export function areAllQuorate(
  rules: VoteRules,
  groups: readonly (readonly number[])[],
  history: "split" | "started",
): boolean {
  const settings = startWith(rules);
  const all = listedNodes(rules);
  const { expectedVotes } = settings.us;
  const behaviour = VOTEQUORUM_BEHAVIOUR;
  let past: Past = { settings, behaviour, expectedVotes, previous: [], wasQuorate: false, lastQuorate: [] };
  if (history === "split") {
    const { quorate, expected } = decide(past, all, false);
    past = {
      ...past,
      expectedVotes: expected,
      previous: all,
      wasQuorate: quorate,
      lastQuorate: quorate ? all : [],
    };
  }
  return groups.every((group) => decide(past, among(all, group), false).quorate);
}

/** Returns the nodes that have an id, with their votes. */
export function listedNodes(rules: VoteRules): { readonly nodeId: number; readonly votes: number }[] {
  return [...rules].flatMap(([key, id]) => {
    if (parseNodeKey(key)?.name !== "nodeid") return [];
    const votes = rules.get(key.replace(/nodeid$/, "quorum_votes"));
    return [{ nodeId: Number(plainValue(id)), votes: votes ? Number(plainValue(votes)) : 1 }];
  });
}

/** Returns the figures of the present ring, and the past that it is for the next one, or null if they do not match. */
function present({ configuration, members, waits }: VoteSituation, behaviour: VotequorumBehaviour) {
  const [first] = members;
  if (first === undefined) return null;
  const { quorate } = first;
  let settings: VoteSettings;
  try {
    settings = startWith(configuration);
  } catch (error) {
    // A reload accepts rules that a start refuses, and what it makes of them depends on the earlier ones.
    if (error instanceof QuorumConfigurationError) return null;
    throw error;
  }
  const reported = Math.max(...members.map((one) => one.expectedVotes));
  const expectedVotes = settings.options.allowDownscale
    ? Math.max(reported, settings.expectedVotesBarrier)
    : reported;
  // Assume that all nodes were once together, unless wait_for_all is still waiting for that.
  const lastQuorate = quorate ? members : waits ? [] : listedNodes(configuration);
  const past: Past = {
    settings,
    behaviour,
    expectedVotes,
    previous: members,
    wasQuorate: quorate,
    lastQuorate,
  };
  // The device may vote on some members only, and it is not known which of them has answered.
  const figures = members
    .map(({ device }) => decide(past, members, device.castsVote))
    .find((one) => one.quorate === quorate);
  return figures === undefined ? null : { past, figures };
}

/** @param expectedVotes those of the ring, unless its votes are more */
function decide(
  past: Past,
  ring: readonly Voter[],
  deviceCasts: boolean,
  expectedVotes = past.expectedVotes,
): QuorumFigures {
  const { options, device } = past.settings;
  const expected = Math.max(expectedVotes, votesOf(ring) + device.votes);
  const { quorum: needed, totalVotes: votes } = calculateQuorum(
    {
      members: ring.map((one) => ({ votes: one.votes, expectedVotes: expected })),
      deviceVotes: device.votes,
      deviceCasts: deviceCasts && options.hasDevice,
      twoNode: options.twoNode,
      ...{ allowDownscale: false, expectedVotesBarrier: 0, quorum: 0 },
    },
    { allowDecrease: true, maxExpected: 0 },
  );
  const figures = { votes, expected, needed };
  return { quorate: isQuorate(past, ring, figures), ...figures };
}

function isQuorate(
  past: Past,
  ring: readonly Voter[],
  { votes, expected, needed }: Omit<QuorumFigures, "quorate">,
): boolean {
  const { settings, behaviour, previous, wasQuorate, lastQuorate } = past;
  if (settings.options.waitForAll && !wasQuorate && votes !== expected) return false;
  const ids = idsOf(ring);
  const lastIds = idsOf(lastQuorate).map(signedId);
  const gone = previous.filter(({ nodeId }) => !ids.includes(nodeId));
  return (
    votes >= needed ||
    winsTie(settings.options.tieBreaker, {
      ...{ votes, expectedVotes: expected, quorum: needed },
      ...{ memberIds: ids, ring: ids, previousRing: idsOf(previous) },
      votesGone: behaviour.weighTheOtherHalf ? votesOf(gone) : null,
      lowestId: Math.min(...lastIds),
      highestId: Math.max(...lastIds),
    })
  );
}

/** The settings are the same on all nodes but for the node's own votes, which the forecast takes from elsewhere. */
function startWith(rules: VoteRules): VoteSettings {
  const host = { nodeId: 0, map: new Icmap(), log: () => undefined };
  const settings = new VoteSettings(host, { load: () => 0, save: () => undefined });
  read(settings, rules, "start");
  return settings;
}

function read(settings: VoteSettings, rules: VoteRules, when: "start" | "runtime"): void {
  const { map } = settings.host;
  for (const key of [...map.keys("")]) map.delete(key);
  for (const [key, value] of rules) map.set(key, value);
  map.setNumber("nodelist.local_node_pos", "u32", 0);
  readConfiguration(settings, when);
}

function among<T extends Voter>(voters: readonly T[], nodeIds: readonly number[]): T[] {
  return voters.filter(({ nodeId }) => nodeIds.includes(nodeId));
}

function idsOf(voters: readonly Voter[]): number[] {
  return voters.map(({ nodeId }) => nodeId);
}

function votesOf(voters: readonly Voter[]): number {
  return voters.reduce((sum, { votes }) => sum + votes, 0);
}
