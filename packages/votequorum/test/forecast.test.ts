// @module-tag slow

import { encodeRequest } from "@corosync/engine";
import { TestRing } from "@corosync/engine/testing";
import type { IcmapValue } from "@corosync/icmap";
import { numberValue, stringValue } from "@corosync/icmap/internal";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { voteInformation } from "../src/client/vote-information.ts";
import { QuorumConfigurationError } from "../src/engine/configuration.ts";
import { areAllQuorate, listedNodes } from "../src/forecast.ts";
import { forecastChange, forecastRings, type VoteRules, type VoteSituation } from "../src/index.ts";
import * as protocol from "../src/protocol/index.ts";
import { C_VOTEQUORUM_BEHAVIOUR, VOTEQUORUM_BEHAVIOUR } from "../src/votequorum-behaviour.ts";
import { VoteNode } from "./vote-node.ts";

const OPTIONS = [
  [],
  ["two_node"],
  ["wait_for_all"],
  ["auto_tie_breaker"],
  ["auto_tie_breaker", "wait_for_all"],
  ["last_man_standing"],
  ["allow_downscale"],
  ["device"],
] as const;
const { REQUEST_ID } = protocol;
const DEVICE = { name: "device" };

/** A cluster. Each node has its votes, and a fate that each test uses in its own way. */
const clusters = fc.record({
  options: fc.constantFrom<readonly string[]>(...OPTIONS),
  nodes: fc.array(fc.record({ votes: fc.constantFrom(1, 1, 1, 2), fate: fc.nat(3) }), {
    minLength: 2,
    maxLength: 5,
  }),
});
type Cluster = typeof clusters extends fc.Arbitrary<infer T> ? T : never;

/** The ids of the nodes with one of these fates. */
const idsWith = ({ nodes }: Cluster, ...fates: number[]) =>
  nodes.flatMap(({ fate }, index) => (fates.includes(fate) ? index + 1 : []));

function rulesOf({ options, nodes }: Cluster, ids = nodes.map((_, index) => index + 1)): VoteRules {
  const rules = new Map<string, IcmapValue>();
  for (const option of options) {
    if (option !== "device") rules.set(`quorum.${option}`, numberValue("u8", 1));
    else
      rules.set("quorum.device.model", stringValue("net")).set("quorum.device.votes", numberValue("u32", 1));
  }
  for (const [position, id] of ids.entries()) {
    const votes = options.includes("last_man_standing") ? 1 : (nodes[id - 1]?.votes ?? 1);
    rules.set(`nodelist.node.${position}.nodeid`, numberValue("u32", id));
    rules.set(`nodelist.node.${position}.quorum_votes`, numberValue("u32", votes));
  }
  return rules;
}

/** Running engines, each in a ring of its own. */
class Engines extends TestRing<VoteNode> {
  readonly all: number[];

  constructor(
    readonly rules: VoteRules,
    behaviour = VOTEQUORUM_BEHAVIOUR,
  ) {
    super();
    this.all = listedNodes(rules).map(({ nodeId }) => nodeId);
    for (const id of this.all) {
      try {
        this.add(new VoteNode(id, (map) => configure(map, id, rules), { behaviour }));
      } catch (error) {
        fc.pre(!(error instanceof QuorumConfigurationError));
        throw error;
      }
      this.form(id);
    }
  }

  /** Returns what the first member reports while the device, if there is one, votes for this ring. */
  situation(members: readonly number[]): VoteSituation {
    const voting = this.rules.has("quorum.device.model") ? members : [];
    const clients = voting.map((id) => {
      const node = this.node(id);
      const client = node.client();
      client.request(encodeRequest(REQUEST_ID.deviceRegister, protocol.deviceNameRequest, DEVICE));
      this.settle();
      const { representative, sequence } = node.quorum.ringId;
      const poll = { ...DEVICE, castVote: 1, ringNodeId: representative, ringSequence: BigInt(sequence) };
      client.request(encodeRequest(REQUEST_ID.devicePoll, protocol.devicePollRequest, poll));
      this.settle();
      return client;
    });
    const first = this.node(members[0]!);
    const situation = {
      configuration: this.rules,
      members: members.map((id) => voteInformation(first.client().info(id))),
      waits: first.engine.view!.waitForAllStatus,
    };
    // A registered device would make the next synchronization wait for its poll.
    for (const client of clients)
      client.request(encodeRequest(REQUEST_ID.deviceUnregister, protocol.deviceNameRequest, DEVICE));
    this.settle();
    return situation;
  }

  figures(members: readonly number[]) {
    const { quorate, totalVotes, expectedVotes, quorum } = this.situation(members).members[0]!;
    return { quorate, votes: totalVotes, expected: expectedVotes, needed: quorum };
  }

  quorate(members: readonly number[]): number[] {
    return members.filter((id) => this.node(id).quorum.quorate);
  }

  reload(members: readonly number[], rules: VoteRules): void {
    for (const id of members) {
      const { map } = this.node(id);
      map.setNumber("config.totemconfig_reload_in_progress", "u8", 1);
      for (const key of [...map.keys("quorum."), ...map.keys("nodelist.node.")]) map.delete(key);
      configure(map, id, rules);
      map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    }
    this.settle();
  }
}

function configure(map: VoteNode["map"], id: number, rules: VoteRules): void {
  for (const [key, value] of rules) map.set(key, value);
  map.setNumber(
    "nodelist.local_node_pos",
    "u32",
    listedNodes(rules).findIndex(({ nodeId }) => nodeId === id),
  );
}

const RUNS = { numRuns: 300 };

describe("the forecast agrees with running engines", () => {
  it.each([
    ["our", VOTEQUORUM_BEHAVIOUR],
    ["C", C_VOTEQUORUM_BEHAVIOUR],
  ])("on the parts of a ring of %s nodes", async (_, behaviour) => {
    const check = (cluster: Cluster) => {
      const members = idsWith(cluster, 0, 1, 2);
      const rings = [idsWith(cluster, 0), idsWith(cluster, 1)].filter((ring) => ring.length > 0);
      fc.pre(rings.length > 0 && rings[0]!.length < members.length);
      const engines = new Engines(rulesOf(cluster), behaviour);
      engines.form(...engines.all);
      if (members.length < engines.all.length) engines.form(...members);
      const forecast = forecastRings(engines.situation(members), rings, behaviour);
      const found = rings.map((ring) => {
        engines.form(...ring);
        const quorate = engines.quorate(ring);
        return { quorate, withDevice: engines.figures(ring).quorate ? ring : [] };
      });
      expect(forecast).toMatchObject(found);
    };
    await fc.assert(fc.property(clusters, check), RUNS);
  });

  it("on the removal and addition of nodes", async () => {
    const check = (cluster: Cluster, adds: boolean) => {
      const [members, staying] = [idsWith(cluster, 0, 1, 2), idsWith(cluster, 0, 1)];
      fc.pre(staying.length > 0);
      const next = rulesOf(cluster, [...idsWith(cluster, 0, 1, 3), ...(adds ? [9] : [])]);
      const engines = new Engines(rulesOf(cluster));
      engines.form(...engines.all);
      engines.form(...members);
      const forecast = forecastChange(engines.situation(members), next);
      const before = engines.figures(members);
      engines.form(...staying);
      const between = engines.figures(staying);
      engines.reload(staying, next);
      const after = engines.figures(staying);
      // Whether wait_for_all lets a ring regain quorum by a reload depends on the order of its messages.
      const mayLapse = !between.quorate || between.votes < between.needed;
      const mayWait = mayLapse && cluster.options.some((one) => /wait_for_all|two_node/.test(one));
      const quorate = after.quorate && (!mayWait || forecast?.after.quorate);
      expect(forecast).toEqual({ before, between, after: { ...after, quorate } });
    };
    await fc.assert(fc.property(clusters, fc.boolean(), check), RUNS);
    const nodes = (...votes: (1 | 2)[]) => [0, 2, 3].map((fate, index) => ({ fate, votes: votes[index]! }));
    check({ options: ["auto_tie_breaker"], nodes: nodes(1, 2, 1) }, false);
    check({ options: ["auto_tie_breaker", "wait_for_all"], nodes: nodes(2, 1, 1) }, false);
  });

  it.each(["split", "started"] as const)("on a group of nodes that have %s", async (history) => {
    const check = (cluster: Cluster) => {
      const group = idsWith(cluster, 0, 1);
      fc.pre(group.length > 0);
      const engines = new Engines(rulesOf(cluster));
      if (history === "split") engines.form(...engines.all);
      engines.form(...group);
      expect(areAllQuorate(engines.rules, [group], history)).toBe(engines.quorate(group).length > 0);
    };
    await fc.assert(fc.property(clusters, check), RUNS);
  });
});
