import type { Struct } from "@corosync/codec";
import { encodeRequest } from "@corosync/service";
import { TestClient, TestNode, TestRing } from "@corosync/service/testing";
import {
  C_VOTEQUORUM_BEHAVIOUR,
  createVotequorumEngine,
  protocol,
  VOTEQUORUM_BEHAVIOUR,
  type VotequorumBehaviour,
  type VotequorumServiceEngine,
} from "@corosync/votequorum";
import type { RingForecast } from "./page-state.ts";
import type { VoteSituation } from "./vote-situation.ts";

const { REQUEST_ID } = protocol;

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

/**
 * Predicts votequorum's decision if the members formed the given rings now. Members in no ring count as dead. The
 * prediction runs the real votequorum engine, once per node with the cluster's configuration, through the membership
 * changes that the nodes would see.
 *
 * @param rings the node ids of each ring; no node may be in two
 * @param isC whether the nodes run the C daemon, in which each node decides by its own count
 * @returns null if the engines cannot reproduce the current state, which can depend on unknown history
 */
export function forecast(
  situation: VoteSituation,
  rings: readonly (readonly number[])[],
  isC: boolean,
): readonly RingForecast[] | null {
  if (situation.members.length === 0) return null;
  const cluster = new VirtualCluster(situation, isC ? C_VOTEQUORUM_BEHAVIOUR : VOTEQUORUM_BEHAVIOUR);
  if (!cluster.matchesCurrentState()) return null;
  return cluster.partition(rings);
}

class Voter extends TestNode {
  readonly engine: VotequorumServiceEngine;
  readonly configuredVotes: number;
  readonly #client: TestClient;

  constructor(
    nodeId: number,
    position: number,
    configuration: VoteSituation["configuration"],
    behaviour: VotequorumBehaviour,
  ) {
    super(nodeId);
    for (const [key, value] of configuration) this.map.set(key, value);
    this.map.setNumber("nodelist.local_node_pos", "u32", position);
    this.configuredVotes = this.map.number(`nodelist.node.${position}.quorum_votes`, "u32") ?? 1;
    this.engine = this.start(createVotequorumEngine({ behaviour }));
    this.#client = new TestClient(this.engine);
  }

  /** Sends a request as an administrator or a quorum device would. */
  ask<T>(id: number, layout: Struct<T>, fields: T): void {
    this.#client.request(encodeRequest(id, layout, fields));
  }
}

/** The name does not matter: all nodes have the same. */
const DEVICE = { name: "device" };

class VirtualCluster {
  readonly #ring = new TestRing<Voter>();
  readonly #situation: VoteSituation;
  readonly #hasDevice: boolean;

  constructor(situation: VoteSituation, behaviour: VotequorumBehaviour) {
    this.#situation = situation;
    const { configuration, members, waits } = situation;
    this.#hasDevice = members.some(({ device }) => device.registered);
    const listed = [...configuration].flatMap(([key, { value }]) => {
      const position = /^nodelist\.node\.(\d+)\.nodeid$/.exec(key)?.[1];
      return position === undefined ? [] : [{ nodeId: Number(value), position: Number(position) }];
    });
    for (const { nodeId, position } of listed) {
      this.#ring.add(new Voter(nodeId, position, configuration, behaviour));
      this.#ring.form(nodeId);
    }
    const all = listed.map(({ nodeId }) => nodeId).sort((a, b) => a - b);
    // Assume that all nodes were once together, unless wait_for_all is still waiting for that.
    if (!waits) this.#ring.form(...all);
    const present = all.filter((id) => members.some(({ nodeId }) => nodeId === id));
    if (waits || present.length < all.length) this.#ring.form(...present);
    this.#adoptVotes();
  }

  matchesCurrentState(): boolean {
    const { members } = this.#situation;
    const casting = members.filter(({ device }) => device.castsVote).map(({ nodeId }) => nodeId);
    this.#castDeviceVotes(casting);
    const isSame = members.every(({ nodeId, quorate }) => this.#voter(nodeId).quorum.quorate === quorate);
    for (const nodeId of casting)
      this.#voter(nodeId).ask(REQUEST_ID.deviceUnregister, protocol.deviceNameRequest, DEVICE);
    this.#ring.settle();
    return isSame;
  }

  partition(rings: readonly (readonly number[])[]): readonly RingForecast[] {
    const alive = new Set(rings.flat());
    for (const nodeId of this.#ring.nodes.keys()) if (!alive.has(nodeId)) this.#ring.nodes.delete(nodeId);
    for (const ring of rings) this.#ring.form(...ring);
    return rings.map((members) => {
      const quorate = this.#quorate(members);
      const needed = this.#voter(members[0]!).engine.view!.quorum;
      if (this.#hasDevice) this.#castDeviceVotes(members);
      const votes = this.#situation.members
        .filter(({ nodeId }) => members.includes(nodeId))
        .reduce((sum, one) => sum + one.votes, 0);
      return { members, quorate, withDevice: this.#quorate(members), votes, needed };
    });
  }

  #voter(nodeId: number): Voter {
    return this.#ring.nodes.get(nodeId)!;
  }

  #quorate(members: readonly number[]): number[] {
    return members.filter((nodeId) => this.#voter(nodeId).quorum.quorate);
  }

  /** Adopts votes that have changed since the configuration was read: by hand, or by `last_man_standing`. */
  #adoptVotes(): void {
    const { members } = this.#situation;
    const { nodeId: first, expectedVotes, lastManStanding } = members[0]!;
    const differs = () => this.#voter(first).engine.view!.expectedVotes !== expectedVotes;
    if (lastManStanding && differs()) for (const { nodeId } of members) this.#voter(nodeId).expireTimers();
    for (const { nodeId, votes } of members) {
      if (this.#voter(nodeId).configuredVotes === votes) continue;
      this.#voter(first).ask(REQUEST_ID.setVotes, protocol.setVotesRequest, { votes, nodeId });
      this.#ring.settle();
    }
    if (differs())
      this.#voter(first).ask(REQUEST_ID.setExpected, protocol.setExpectedRequest, { expectedVotes });
    this.#ring.settle();
  }

  /** The quorum device gives its votes to these nodes, which are in one ring. */
  #castDeviceVotes(nodeIds: readonly number[]): void {
    for (const nodeId of nodeIds) {
      const voter = this.#voter(nodeId);
      voter.ask(REQUEST_ID.deviceRegister, protocol.deviceNameRequest, DEVICE);
      this.#ring.settle();
      const { representative, sequence } = voter.quorum.ringId;
      const ring = { ringNodeId: representative, ringSequence: BigInt(sequence) };
      voter.ask(REQUEST_ID.devicePoll, protocol.devicePollRequest, { ...DEVICE, castVote: 1, ...ring });
      this.#ring.settle();
    }
  }
}
