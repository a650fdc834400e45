import type { ConfigMap, Configuration } from "@corosync/config";
import {
  type ConfigEnvironment,
  evaluate,
  NodeReload,
  parseConfiguration,
  parseIpAddress,
  storeConfiguration,
} from "@corosync/config/internal";
import { encodeRequest, messageId, requestHeader } from "@corosync/engine";
import { TestConnector, TestNode } from "@corosync/engine/testing";
import type { Icmap } from "@corosync/icmap";
import { createQuorumEngine } from "@corosync/quorum";
import { createMonEngine, createWdEngine } from "@corosync/resources";
import { createVotequorumEngine, Votequorum } from "@corosync/votequorum";
import { type ExpectedVotesStore, protocol as voting } from "@corosync/votequorum/internal";
import * as fc from "fast-check";
import { assert, describe, expect, it } from "vitest";
import { UntilRestart } from "./until-restart.ts";

const PROVIDER = "corosync_votequorum";

interface File {
  readonly nodes?: number;
  /** The votes of the first node. */
  readonly votes?: number;
  readonly totem?: string;
  readonly quorum?: string;
  readonly more?: string;
}

function read({ nodes = 4, votes = 1, totem = "", quorum = "", more = "" }: File): ConfigMap {
  const list = Array.from({ length: nodes }, (_, i) => {
    const own = i === 0 ? votes : 1;
    return `node {\nnodeid: ${i + 1}\nring0_addr: 10.0.0.${i + 1}\nquorum_votes: ${own}\n}\n`;
  });
  const text = [
    `totem {\nversion: 2\ntransport: udpu\n${totem}\n}\nnodelist {\n${list.join("")}}\n`,
    `quorum {\nprovider: ${PROVIDER}\n${quorum}\n}\n${more}`,
  ].join("");
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  return parseConfiguration({ main, uidgid: [] }, { userId: () => null, groupId: () => null });
}

function ipAddress(text: string) {
  const address = parseIpAddress(text);
  assert(address);
  return address;
}

const ENVIRONMENT: ConfigEnvironment = {
  hostName: "one",
  interfaces: [
    {
      interfaceName: "eth0",
      address: ipAddress("10.0.0.1"),
      netmask: ipAddress("255.255.255.0"),
      loopback: false,
      hostName: null,
    },
  ],
  defaultKeyFile: "",
  defaultStateDirectory: "",
  resolve: () => [],
  readKeyFile: () => ({ failed: "open", reason: "none" }),
  checkLogFile: () => null,
  checkDirectory: () => null,
};

function configuration(file: File): Configuration {
  const { configuration, error } = evaluate(read(file), ENVIRONMENT);
  if (error !== null) throw error;
  return configuration;
}

function keys(started: File, next: File): readonly string[] {
  return new UntilRestart(configuration(started)).keys(configuration(next));
}

const watchdog = (device: string) => `resources {\nwatchdog_device: ${device}\n}\n`;

describe("UntilRestart", () => {
  const WAITS = { quorum: "wait_for_all: 1" };
  it.each<[key: string, started: File, next: File]>([
    ["quorum.allow_downscale", {}, { quorum: "allow_downscale: 1" }],
    ["quorum.wait_for_all", {}, WAITS],
    ["quorum.wait_for_all", { quorum: "two_node: 1" }, { quorum: "two_node: 1\nwait_for_all: 0" }],
    ["quorum.last_man_standing", WAITS, { quorum: "wait_for_all: 1\nlast_man_standing: 1" }],
    [
      "quorum.last_man_standing_window",
      { quorum: "last_man_standing: 1" },
      { quorum: "last_man_standing: 1\nlast_man_standing_window: 5000" },
    ],
    ["quorum.auto_tie_breaker", {}, { quorum: "auto_tie_breaker: 1" }],
    [
      "quorum.auto_tie_breaker_node",
      { quorum: "auto_tie_breaker: 1" },
      { quorum: "auto_tie_breaker: 1\nauto_tie_breaker_node: highest" },
    ],
    ["quorum.expected_votes_tracking", {}, { quorum: "expected_votes_tracking: 1" }],
    ["resources.watchdog_device", {}, { more: watchdog("/dev/watchdog") }],
    ["resources.watchdog_device", { more: watchdog("/dev/one") }, { more: watchdog("/dev/other") }],
    ["service", {}, { more: "service {\nname: @corosync/lock\n}\n" }],
  ])("names %s, whichever way it changes", (key, started, next) => {
    expect(keys(started, next)).toEqual([key]);
    expect(keys(next, started)).toEqual([key]);
    expect(keys(next, next)).toEqual([]);
  });

  it.each<File>([
    { more: watchdog("off") },
    { totem: "block_unlisted_ips: no" },
    { quorum: "wait_for_all: 0\nallow_downscale: 0\nlast_man_standing_window: 5\nauto_tie_breaker_node: 2" },
  ])("does not name a default or a key without effect: %j", (file) => {
    expect([...keys({}, file), ...keys(file, {})]).toEqual([]);
  });

  it("names wait_for_all if it replaces two_node, which the running node still follows", () => {
    expect(keys({ quorum: "two_node: 1" }, WAITS)).toEqual(["quorum.wait_for_all"]);
  });

  it("names last_man_standing when votes that forbid it are gone", () => {
    const quorum = "wait_for_all: 1\nlast_man_standing: 1";
    const until = new UntilRestart(configuration({ quorum }));
    expect(until.keys(configuration({ quorum, votes: 3 }))).toEqual([]);
    until.applied(configuration({ quorum, votes: 3 }));
    expect(until.keys(configuration({ quorum }))).toEqual(["quorum.last_man_standing"]);
  });

  it("uses the node's own votes when there is no nodelist", () => {
    const totem =
      "transport: udp\nsecauth: off\ninterface {\nbindnetaddr: 10.0.0.1\nmcastaddr: 239.0.0.1\nmcastport: 5405\n}";
    const file = (votes: number): File => ({
      nodes: 0,
      totem,
      quorum: `expected_votes: 5\nwait_for_all: 1\nlast_man_standing: 1\nvotes: ${votes}`,
    });
    expect(keys(file(3), file(1))).toEqual(["quorum.last_man_standing"]);
    expect(keys(file(1), file(1))).toEqual([]);
  });
});

function memoryStore(): ExpectedVotesStore {
  let saved = 0;
  return {
    load: () => saved,
    save: (votes) => {
      saved = votes;
    },
  };
}

const NODE_INFO = messageId(voting.VOTEQUORUM_SERVICE_ID, voting.RING_FN.nodeInfo);

/** Rewrites a node info message as if `nodeId` had sent it. One that describes the quorum device is left as it is. */
function rewriteSender(nodeId: number, message: Uint8Array): void {
  if (requestHeader.decode(message).id !== NODE_INFO) return;
  const info = voting.nodeInfo.decode(message);
  if (info.nodeId !== voting.DEVICE_NODE_ID)
    message.set(encodeRequest(NODE_INFO, voting.nodeInfo, { ...info, nodeId }));
}

function reloadMap(map: Icmap, started: Configuration, next: File): void {
  const reload = new NodeReload(map, started, { prepare: () => ({ apply: () => [] }), log: () => undefined });
  reload.begin();
  reload.reload(read(next), ENVIRONMENT);
}

/** Starts votequorum in a full ring whose other nodes echo its messages. Returns null if it does not start. */
function start(file: File, expectedVotesStore: ExpectedVotesStore) {
  const node = new TestNode();
  const started = configuration(file);
  storeConfiguration(node.map, started.cmap);
  const votequorum = createVotequorumEngine({ expectedVotesStore });
  try {
    node.start(createQuorumEngine({ providers: { [PROVIDER]: () => votequorum } }));
  } catch {
    return null;
  }
  const members = started.members.map(({ nodeId }) => nodeId);
  const settle = () => {
    while (node.sent.length > 0) {
      for (const message of node.sent.splice(0))
        for (const nodeId of members) {
          rewriteSender(nodeId, message.bytes);
          node.deliver(nodeId, message);
        }
      node.token();
    }
  };
  const { sync } = votequorum;
  assert(sync !== null);
  sync.init({ transitional: [1], members, ringId: { representative: 1, sequence: 4 } });
  sync.process();
  settle();
  sync.activate();
  settle();
  return {
    reload: (next: File) => {
      reloadMap(node.map, started, next);
      settle();
    },
    /** The state that the node reports, including its options. */
    state: async () => {
      const { view } = votequorum;
      assert(view);
      const { waitForAllStatus } = view;
      const client = new Votequorum(new TestConnector(votequorum));
      return { ...(await client.information()), waitForAllStatus };
    },
  };
}

const AT_START = ["wait_for_all", "last_man_standing", "auto_tie_breaker", "allow_downscale"];
/** About half of the files have none of these options, and most of the others have one. */
const noneOrOne = AT_START.flatMap((name) => [[], [name]]);
const atStart = fc.constantFrom(...noneOrOne, ["wait_for_all", "last_man_standing"]);

const AT_ANY_TIME = ["two_node: 1", "expected_votes: 3", "expected_votes: 7", "device {\nmodel: net\n}"];
const atAnyTime = fc.constantFrom("", "", ...AT_ANY_TIME);

it("votequorum has the same state after a reload as after a start, unless a key is reported", {
  tags: "slow",
}, async () => {
  let compared = 0;
  const file = fc.record({ votes: fc.constantFrom(1, 1, 3), atStart, atAnyTime });
  const pairs = fc.record({
    nodes: fc.constantFrom(2, 3, 4),
    before: file,
    after: file,
    keepsStartOptions: fc.boolean(),
  });
  await fc.assert(
    fc.property(pairs, async ({ nodes, before, after, keepsStartOptions }) => {
      const fileOf = ({ votes, atStart, atAnyTime }: typeof before): File => {
        const enabled = atStart.map((name) => `${name}: 1\n`).join("");
        return { nodes, votes, quorum: enabled + atAnyTime };
      };
      const first = fileOf(before);
      const next = fileOf(keepsStartOptions ? { ...after, atStart: before.atStart } : after);
      const disk = memoryStore();
      const reloaded = start(first, disk);
      reloaded?.reload(next);
      const expected = await start(next, disk)?.state();
      if (reloaded === null || expected === undefined || keys(first, next).length > 0) return;
      // The states rightly differ if wait_for_all holds back the new node, because it does not affect a node that has
      // been quorate before.
      if (expected.waitForAllStatus === true) return;
      compared++;
      expect(await reloaded.state()).toEqual(expected);
    }),
    { numRuns: 70, seed: 7 },
  );
  expect(compared).toBeGreaterThan(20);
});

/** Runs mon and wd for 5 minutes on a node that starts with the first file and reloads the others. */
function watched(first: File, ...next: readonly File[]) {
  const node = new TestNode();
  const started = configuration(first);
  storeConfiguration(node.map, started.cmap);
  const monotonicNs = () => node.monotonicNs();
  let timeoutS = 0;
  const ends: string[] = [];
  const ticks: number[] = [];
  const openWatchdog = () => ({
    setTimeout: (seconds: number) => {
      timeoutS = seconds;
      return seconds;
    },
    tickle: () => ticks.push(node.nowMs),
    close: () => undefined,
  });
  const endMachine = (how: string) => ends.push(`${how} after ${node.nowMs} ms`);
  const memory = () => ({ total: 2, free: 1 });
  node.start(createMonEngine({ memory, load15: () => 0.5, monotonicNs }));
  node.start(createWdEngine({ openWatchdog, endMachine, monotonicNs }));
  for (const file of next) {
    node.pass(20_000);
    reloadMap(node.map, started, file);
  }
  node.pass(300_000);
  const keys = [...node.map.keys("resources.")].filter((key) => !key.endsWith(".last_updated"));
  const lastTickMs = ticks.at(-1);
  const previousTickMs = ticks.at(-2);
  assert(lastTickMs !== undefined && previousTickMs !== undefined);
  const tickledEveryMs = lastTickMs - previousTickMs;
  if (node.nowMs - lastTickMs > tickledEveryMs) ends.push("not tickled any more");
  const values = new Map(keys.map((key) => [key, node.map.get(key)]));
  return { values, ends, timeoutS, tickledEveryMs };
}

it("resources are watched after a reload as after a start", { tags: "slow" }, async () => {
  const line = (key: string, values: readonly (string | number)[]) =>
    fc.constantFrom("", ...values.map((value) => `${key}: ${value}\n`));
  // No resource ever exceeds its limit, so any reboot is a false alarm.
  const system = fc.tuple(
    line("max", [60, 95, "much"]),
    line("recovery", ["reboot", "watchdog"]),
    line("poll_period", [100, 500, 3000, 30_000]),
  );
  const resources = fc
    .tuple(line("watchdog_timeout", [1, 2, 6, 30]), system, system)
    .map(([timeout, memory, load]) => {
      const systems = `memory_used {\n${memory.join("")}}\nload_15min {\n${load.join("")}}\n`;
      return { more: `resources {\nwatchdog_device: /dev/w\n${timeout}system {\n${systems}}\n}\n` };
    });
  await fc.assert(
    fc.property(resources, resources, (first, next) => {
      const expected = watched(next);
      expect(expected.ends).toEqual([]);
      expect(watched(first, next)).toEqual(expected);
    }),
    { numRuns: 100, seed: 5 },
  );
});
