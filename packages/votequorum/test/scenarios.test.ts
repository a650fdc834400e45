import { encodeRequest, responseHeader } from "@corosync/engine";
import { protocol } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import type { Action, RecordedSettings } from "./added-actions.ts";
import { nodeIdsOf, playable, type RecordedNode, writeKeys } from "./recorded-scenarios.ts";
import { VoteCluster } from "./vote-cluster.ts";
import type { VoteClient, VoteNode } from "./vote-node.ts";

const DEVICE = "QD";
const { INFO_FLAG, REQUEST_ID } = protocol;

/** The flags, with the names and order of corosync-quorumtool. */
const FLAG_NAMES = [
  ["2Node", INFO_FLAG.twoNode],
  ["Quorate", INFO_FLAG.quorate],
  ["WaitForAll", INFO_FLAG.waitForAll],
  ["LastManStanding", INFO_FLAG.lastManStanding],
  ["AutoTieBreaker", INFO_FLAG.autoTieBreaker],
  ["AllowDownscale", INFO_FLAG.allowDownscale],
  ["Qdevice", INFO_FLAG.deviceRegistered],
] as const;

/** Plays one scenario's actions. */
class Player {
  cluster = new VoteCluster();
  #settings: RecordedSettings | null = null;
  #nodeIds: readonly number[] = [];
  #barrierFile: number | null = null;
  /** Clients that are quorum devices, by node id. */
  readonly #devices = new Map<number, VoteClient>();

  constructor(readonly scenario: string) {}

  play(action: Action): void {
    const [name, argument] = action;
    if (name === "later nodes start without the file") this.#barrierFile = null;
    else if (name === "lms_timer_expires_everywhere")
      for (const node of this.cluster.nodes.values()) node.expireTimers();
    else if (name === "new_cluster") this.#reset(argument, action[2]);
    else if (name === "start") this.#start(argument);
    else if (name === "membership") this.#form(argument.map((host) => this.#id(host)));
    else if (name === "kill") this.cluster.kill(this.#id(argument));
    else if (name === "clean_shutdown") this.cluster.shutDown(this.#id(argument));
    else if (name === "cancel_wait_for_all")
      this.node(argument).map.setNumber("quorum.cancel_wait_for_all", "u8", 1);
    else if (name === "qdevice_timeout") this.node(argument).expireTimers();
    else if (name === "set_key") this.node(argument).map.setNumber(action[2], action[3], action[4]);
    else if (name === "delete_key") this.node(argument).map.delete(action[2]);
    else if (name === "set_expected_votes") this.#setExpectedVotes(this.node(argument), action[2]);
    else if (name === "set_votes") this.#setVotes(this.node(argument), action[2], action[3]);
    else if (name === "qdevice_register_poll") this.#useDevice(this.node(argument));
    else if (name === "membership_blocked")
      expect(this.cluster.form(argument.map((host) => this.#id(host)))).not.toEqual([]);
    else this.#allowMasterWins(this.#useDevice(this.node(argument)));
    this.cluster.settle();
  }

  node(host: number | string): VoteNode {
    return this.cluster.nodes.get(this.#id(Number(host)))!;
  }

  #id(host: number): number {
    return this.#nodeIds[host - 1]!;
  }

  #reset(hosts: number, settings: RecordedSettings): void {
    this.cluster = new VoteCluster();
    this.#settings = settings;
    this.#nodeIds = nodeIdsOf(this.scenario, hosts);
    this.#barrierFile = settings.conf.file ?? null;
  }

  #start(host: number): void {
    const barrier = this.#barrierFile;
    const store = { load: () => barrier ?? 0, save: () => undefined };
    const keys = (map: VoteNode["map"]) => writeKeys(map, this.#settings!, this.#nodeIds, host);
    this.cluster.start(this.#id(host), keys, { expectedVotesStore: store });
  }

  /** Devices that a synchronization waits for poll at once. */
  #form(members: readonly number[]): void {
    const waiting = this.cluster.form(members);
    if (waiting.length === 0) return;
    for (const nodeId of waiting) this.#poll(this.#devices.get(nodeId)!);
    this.cluster.settle();
    this.cluster.activate();
  }

  #setExpectedVotes(node: VoteNode, expectedVotes: number): void {
    const request = encodeRequest(REQUEST_ID.setExpected, protocol.setExpectedRequest, { expectedVotes });
    expect(node.client().request(request)).toBe(1);
  }

  #setVotes(node: VoteNode, nodeId: number, votes: number): void {
    const request = encodeRequest(REQUEST_ID.setVotes, protocol.setVotesRequest, { nodeId, votes });
    expect(node.client().request(request)).toBe(1);
  }

  #useDevice(node: VoteNode): VoteClient {
    const device = node.client();
    this.#devices.set(node.nodeId, device);
    const register = encodeRequest(REQUEST_ID.deviceRegister, protocol.deviceNameRequest, {
      name: DEVICE,
    });
    expect(device.request(register)).toBeNull();
    this.cluster.settle();
    const track = { context: new Uint8Array(8), flags: protocol.TRACK.changes };
    device.request(encodeRequest(REQUEST_ID.trackStart, protocol.trackStartRequest, track));
    this.#poll(device);
    return device;
  }

  #allowMasterWins(device: VoteClient): void {
    const allow = { name: DEVICE, allow: 1 };
    const { deviceMasterWinsRequest } = protocol;
    const masterWins = encodeRequest(REQUEST_ID.deviceMasterWins, deviceMasterWinsRequest, allow);
    expect(device.request(masterWins)).toBe(1);
  }

  /** Casts the vote in the latest ring that was reported to the device. */
  #poll(device: VoteClient): void {
    const lists = device
      .takeEvents()
      .filter((event) => responseHeader.decode(event).id === protocol.EVENT_ID.nodeList);
    const { representative, sequence } = protocol.decodeNodeListEvent(lists.at(-1)!).ringId;
    const poll = { name: DEVICE, castVote: 1, ringNodeId: representative, ringSequence: BigInt(sequence) };
    const request = encodeRequest(REQUEST_ID.devicePoll, protocol.devicePollRequest, poll);
    expect(device.request(request)).toBe(1);
  }
}

/** Reads from our node all the values that the record has. */
function shown(node: VoteNode): RecordedNode {
  const client = node.client();
  const info = client.info();
  const keys: Record<string, number> = {};
  for (const key of node.map.keys("runtime.votequorum.")) {
    const type = ["two_node", "wait_for_all_status", "qdevice_can_operate", "qdevice_master_wins"];
    const name = key.slice("runtime.votequorum.".length);
    keys[name] = node.map.number(key, type.includes(name) ? "u8" : "u32")!;
  }
  const votes: Record<string, number> = {};
  for (const nodeId of node.quorum.view) votes[nodeId] = client.info(nodeId).votes;
  const registered = (info.flags & INFO_FLAG.deviceRegistered) !== 0;
  const casts = (info.flags & INFO_FLAG.deviceCastsVote) !== 0;
  const someDevice = node.quorum.view.some(
    (nodeId) => (client.info(nodeId).flags & INFO_FLAG.deviceRegistered) !== 0,
  );
  if (registered || someDevice) votes["0"] = casts ? info.deviceVotes : 0;
  return {
    quorate: node.quorum.quorate,
    expected_votes: info.expectedVotes,
    highest_expected: info.highestExpected,
    total_votes: info.totalVotes,
    quorum: info.quorum,
    flags: FLAG_NAMES.filter(([, flag]) => (info.flags & flag) !== 0).map(([name]) => name),
    members_votes: votes,
    "runtime.votequorum": keys,
  };
}

/** The values that are counted: five per node and step, plus the status of wait_for_all if there is one. */
const COUNTED = ["quorate", "expected_votes", "highest_expected", "total_votes", "quorum"] as const;

describe("recorded scenarios of C (spec services-quorum-cmap-cfg 8)", () => {
  it("are 27 with 1413 values in total, of which 24 with 1274 values can be replayed", () => {
    const valuesOf = (steps: (typeof playable)[number]["steps"]) => {
      const nodes = steps.flatMap((step) => Object.values(step.nodes));
      const waiting = nodes.filter((node) => "wait_for_all_status" in node["runtime.votequorum"]);
      return nodes.length * COUNTED.length + waiting.length;
    };
    const steps = playable.flatMap((scenario) => scenario.steps);
    expect([playable.length, valuesOf(steps)]).toEqual([27, 1413]);
    const saying = playable.filter((scenario) => scenario.steps.some(({ saysHow }) => saysHow));
    expect([saying.length, valuesOf(steps.filter(({ saysHow }) => saysHow))]).toEqual([24, 1274]);
  });

  it.each(playable)("$scenario", ({ scenario, steps }) => {
    const player = new Player(scenario);
    for (const { step, actions, nodes } of steps) {
      for (const action of actions) player.play(action);
      for (const [host, recorded] of Object.entries(nodes)) {
        const ours = shown(player.node(host));
        expect({ step, host, ...ours }).toEqual({ step, host, ...pick(recorded) });
      }
    }
  });
});

/** The values that a node shows, without those that the record derives from them. */
function pick(recorded: RecordedNode): RecordedNode {
  const { quorate, expected_votes, highest_expected, total_votes, quorum, flags, members_votes } = recorded;
  return {
    quorate,
    expected_votes,
    highest_expected,
    total_votes,
    quorum,
    flags,
    members_votes,
    "runtime.votequorum": recorded["runtime.votequorum"],
  };
}
