import { createCfgEngine } from "@corosync/cfg";
import { createCmapEngine } from "@corosync/cmap";
import { createCpgEngine } from "@corosync/cpg";
import { C_CPG_BEHAVIOUR, type CpgSizes } from "@corosync/cpg/internal";
import type { ServiceEngine } from "@corosync/engine";
import type { Icmap, IcmapValue } from "@corosync/icmap";
import { bigValue, numberValue, stringValue } from "@corosync/icmap/internal";
import { service as lock } from "@corosync/lock";
import { createPloadEngine } from "@corosync/pload";
import { createQuorumEngine } from "@corosync/quorum";
import { createVotequorumEngine } from "@corosync/votequorum";
import { protocol as votequorum } from "@corosync/votequorum/internal";
import { lockProtocol } from "../internals.ts";
import { cfgMachine } from "./cfg-machine.ts";
import { cpgRequests, cpgRingMessages } from "./cpg-messages.ts";
import { type RingMessage, recordedRequests, recordedRingMessages } from "./recorded-messages.ts";
import { ServiceNode } from "./service-node.ts";

/** Describes the service under test and the node that it runs on. */
export interface ServiceFixture {
  readonly name: string;
  /** The service's engine, by its name. */
  readonly engine: string;
  readonly covers: readonly string[];
  /** The seeds: client sessions and ring messages. */
  readonly requests: readonly (readonly Uint8Array[])[];
  readonly ringMessages: readonly RingMessage[];
  /** Keys of the map that configure the service. */
  readonly keys: readonly (readonly [key: string, value: IcmapValue])[];
  /** Makes the engines that run besides the map. @param setUp chooses among configurations */
  engines(node: ServiceNode, setUp: number): readonly ServiceEngine[];
}

/** Compatible combinations of votequorum's options, indexed by the set-up. */
const VOTE_OPTIONS: readonly (readonly string[])[] = [
  [],
  ["two_node"],
  ["wait_for_all"],
  ["last_man_standing", "expected_votes_tracking"],
  ["auto_tie_breaker"],
  ["allow_downscale"],
  ["last_man_standing", "auto_tie_breaker"],
];

/** An even number, so that there can be a tie. */
const NODES = 4;

/** Starts a node. The set-up just past the end of `VOTE_OPTIONS` configures a quorum device. */
export function startNode(fixture: ServiceFixture, setUp: number): ServiceNode {
  return new ServiceNode(
    (map) => configure(map, setUp),
    (node) => [createCmapEngine(), ...fixture.engines(node, setUp)],
  );
}

function configure(map: Icmap, setUp: number): void {
  for (let position = 0; position < NODES; position++)
    map.setNumber(`nodelist.node.${position}.nodeid`, "u32", position + 1);
  map.setNumber("nodelist.local_node_pos", "u32", 0);
  map.setString("quorum.provider", "corosync_votequorum");
  const options = VOTE_OPTIONS[setUp & 7];
  if (options === undefined) map.setString("quorum.device.model", "net");
  for (const option of options ?? []) map.setNumber(`quorum.${option}`, "u8", 1);
}

function quorum(node: ServiceNode): ServiceEngine {
  const provider = createVotequorumEngine();
  const engine = createQuorumEngine({ providers: { corosync_votequorum: () => node.load(provider) } });
  node.clientStateCounts.push(
    () => engine.trackerCount,
    () => provider.view!.trackers,
  );
  return engine;
}

/** Makes a message from node 2, with the id that the service host would write. */
function ringMessage(service: number, fn: number, bytes: Uint8Array): RingMessage {
  bytes[0] = fn;
  bytes[2] = service;
  return { sender: 2, bytes };
}

/** Gives a recorded device poll the id of these nodes' first ring, because a poll must name the current ring. */
function inFirstRing(request: Uint8Array): Uint8Array {
  if (request[0] === votequorum.REQUEST_ID.devicePoll) {
    const view = new DataView(request.buffer);
    view.setUint32(280, 1, true);
    view.setUint32(288, 4, true);
  }
  return request;
}

/** Counts leaked groups, which have neither a member nor a departing process. */
function leakedGroups({ groups, processes, departures }: CpgSizes): number {
  return Math.max(0, groups - processes - departures);
}

const { REQUEST, MESSAGE } = lockProtocol;
/** The fields of all the lock service's ring messages. */
const LOCK_FIELDS = {
  ...{ nodeId: 1, client: 0, number: 1, waits: true, name: "a", position: 1n, token: 1n, askedAtMs: 1 },
  ...{ ring: 8, lastGrantingRing: 4, highestToken: 1n, isQuorate: true, isIntact: false },
  ...{ durationMs: 0, leftMs: 0, leaseLeftMs: 0, leaseMs: 0, knownForMs: 0 },
  majority: { isForced: false, ofFormerLists: true, voters: [{ nodeId: 1, votes: 1 }] },
};
const votes = recordedRingMessages("votequorum", "exec-ring", "votequorum");

const VOTE_KEYS: ServiceFixture["keys"] = [
  ["quorum.expected_votes", numberValue("u32", 4)],
  ["quorum.cancel_wait_for_all", numberValue("u8", 1)],
  ["quorum.two_node", numberValue("u8", 1)],
  ["quorum.device.timeout", numberValue("u32", 100)],
  ["quorum.device.sync_timeout", numberValue("u32", 100)],
  ["quorum.device.votes", numberValue("u32", 1)],
  ["quorum.device.model", stringValue("net")],
];
const PLOAD_START = "i_totally_understand_pload_will_crash_my_cluster_and_kill_corosync_on_exit";

export const SERVICES: readonly ServiceFixture[] = [
  {
    name: "cmap",
    engine: "corosync_cmap",
    covers: ["packages/cmap/dist/engine/", "packages/cmap/dist/protocol/", "packages/icmap/dist/"],
    requests: recordedRequests("cmap"),
    ringMessages: recordedRingMessages("cmap", "exec-cmap-messages", "cmap"),
    keys: [["totem.config_version", bigValue("u64", 7n)]],
    engines: () => [],
  },
  {
    name: "cfg",
    engine: "corosync_cfg",
    covers: ["packages/cfg/dist/engine/", "packages/cfg/dist/protocol/"],
    requests: recordedRequests("cfg"),
    ringMessages: recordedRingMessages("cfg", "exec-ring-cfg", "cfg"),
    keys: [["cfg.shutdown_timeout", numberValue("u32", 100)]],
    engines: (node, setUp) => {
      const options = { slowReload: (setUp & 1) !== 0, newKey: (setUp & 2) !== 0 };
      return [createCfgEngine(cfgMachine(options, (ms, work) => node.later(ms, work)))];
    },
  },
  {
    name: "cpg",
    engine: "corosync_cpg",
    covers: ["packages/cpg/dist/engine/", "packages/cpg/dist/protocol/"],
    requests: cpgRequests,
    ringMessages: cpgRingMessages,
    keys: [],
    engines: (node, setUp) => {
      const engine = createCpgEngine((setUp & 1) === 0 ? {} : { behaviour: C_CPG_BEHAVIOUR });
      node.clientStateCounts.push(
        () => engine.sizes.connections,
        () => engine.sizes.joinlist,
        () => leakedGroups(engine.sizes),
      );
      return [engine];
    },
  },
  {
    name: "quorum",
    engine: "corosync_quorum",
    covers: ["packages/quorum/dist/engine/", "packages/quorum/dist/protocol/"],
    requests: recordedRequests("quorum"),
    ringMessages: votes,
    keys: VOTE_KEYS,
    engines: (node) => [quorum(node)],
  },
  {
    name: "votequorum",
    engine: "corosync_votequorum",
    covers: ["packages/votequorum/dist/engine/", "packages/votequorum/dist/protocol/"],
    requests: recordedRequests("votequorum").map((session) => session.map(inFirstRing)),
    ringMessages: votes,
    keys: VOTE_KEYS,
    engines: (node) => [quorum(node)],
  },
  {
    name: "lock",
    engine: "corosync_lock",
    covers: [
      "packages/lock/dist/lock-",
      "packages/engine/dist/outbox.js",
      "packages/engine/dist/handlers.js",
    ],
    requests: [
      [
        REQUEST.acquire.encode({ number: 1, waits: true, name: "a" }),
        REQUEST.acquire.encode({ number: 2, waits: true, name: "a" }),
        REQUEST.acquire.encode({ number: 3, waits: false, name: "a" }),
        REQUEST.status.encode({ name: "a" }),
        REQUEST.renew.encode({ askedAtMs: 1 }),
        REQUEST.release.encode({ number: 1 }),
      ],
    ],
    ringMessages: Object.values(MESSAGE).map(({ id, encode }) => ringMessage(16, id, encode(LOCK_FIELDS))),
    keys: [],
    engines: () => [lock.createEngine(new Map())],
  },
  {
    name: "pload",
    engine: "corosync_pload",
    covers: ["packages/pload/dist/"],
    requests: [],
    ringMessages: [
      ringMessage(4, 0, Uint8Array.of(...new Array<number>(16).fill(0), 6, 0, 0, 0, 44, 1, 0, 0)),
    ],
    keys: [
      ["pload.count", numberValue("u32", 5)],
      ["pload.size", numberValue("u32", 20)],
      ["pload.start", stringValue(PLOAD_START)],
    ],
    engines: () => [createPloadEngine({ endHard: () => undefined })],
  },
];
