import { expect, it } from "vitest";
import {
  exitsHeader,
  killedText,
  otherHostOfExits,
  parseExits,
  parseNodeStatus,
  runningText,
} from "./node-status.ts";
import { statusFromMaps } from "./status-from-maps.ts";

const MAPS = {
  "totem.key": "secret",
  "totem.cluster_name": "shop",
  "quorum.two_node": 0,
  "runtime.config.totem.token": 3000,
  "nodelist.node.0.nodeid": 2,
  "nodelist.node.0.ring1_addr": "beta",
  "nodelist.node.0.quorum_votes": 3,
  "nodelist.node.1.ring0_addr": "192.0.2.9",
  "runtime.members.1.status": "joined",
  "runtime.members.2.status": "left",
  "runtime.members.2.config_version": "7",
  "stats.knet.node1.link0.connected": 1,
  "stats.knet.node2.link0.connected": 1,
  "stats.knet.node2.link1.connected": 1,
  "stats.knet.node2.link1.latency_ave": 250,
};
const statusOf = (more = {}) => statusFromMaps(1, new Map(Object.entries({ ...MAPS, ...more })), 0);

it("has the listed nodes and the members, the links to other nodes, and the settings without the key", () => {
  const status = statusOf();
  expect(status.nodes).toMatchObject([
    { nodeId: 1, isMember: true, listedVotes: null, addresses: [] },
    {
      nodeId: 2,
      isMember: false,
      listedVotes: 3,
      configVersion: 7,
      addresses: [{ link: 1, configured: "beta" }],
    },
  ]);
  expect(status.links).toMatchObject([
    { nodeId: 2, link: 0 },
    { nodeId: 2, link: 1, latencyMs: 0.25 },
  ]);
  expect(status.settings).toEqual({ "totem.cluster_name": "shop", "totem.token": "3000" });
  expect(JSON.stringify(status)).not.toContain("secret");
});

it.each([
  [{}, [true, false]],
  [{ "totem.interface.1.knet_link_priority": 5 }, [false, true]],
  [{ "stats.knet.node2.link0.connected": 0 }, [false, true]],
  [{ "totem.link_mode": "rr" }, [true, true]],
])("with %j uses the links %j", (keys, used) => {
  expect(statusOf(keys).links.map(({ isInUse }) => isInUse)).toEqual(used);
});

const JOBS = {
  name: "jobs",
  state: "serving",
  version: 1,
  declaredVersion: 2,
  bytes: 300,
  errors: 4,
  reason: null,
  problem: null,
};
const parsedService = (service: object) =>
  parseNodeStatus(JSON.stringify({ ...statusOf(), services: [service] }))?.services[0];

it("parses a service's status only if it has a count of errors", () => {
  expect(parsedService(JOBS)).toEqual(JOBS);
  expect(parsedService({ ...JOBS, errors: undefined })).toBeUndefined();
});

it("counts a service in an unknown state as waiting", () => {
  expect(parsedService({ ...JOBS, state: "new" })?.state).toBe("waiting");
});

it("survives JSON, except for control characters", () => {
  const sent = statusOf({ "totem.cluster_name": "a\u001b[2J" });
  expect(parseNodeStatus(JSON.stringify(sent))).toEqual(statusOf({ "totem.cluster_name": "a\\x1b[2J" }));
});

it.each([
  ["no JSON", "{"],
  ["another version's report", '{"report.time":1}'],
  ["a node without its fields", JSON.stringify({ ...statusOf(), nodes: [{}] })],
  ["an infinite number", JSON.stringify(statusOf()).replace('"tokenMs":3000', '"tokenMs":1e999')],
])("is not parsed from %s", (_, json) => {
  expect(parseNodeStatus(json)).toBeNull();
});

it.each([
  ["another id", { nodeId: 7 }, false],
  ["another name", { name: "gamma" }, false],
  ["another address", { address: "192.0.2.3" }, false],
  ["another name and address", { name: "gamma", address: "192.0.2.3" }, true],
  ["its id and no nodelist", { name: "", address: "" }, false],
  ["another id and no nodelist", { nodeId: 7, name: "", address: "" }, true],
])("a host with %s takes last_exits for that of another host: %o, %s", (_, change, isOther) => {
  const writer = { nodeId: 2, name: "beta", address: "192.0.2.2" };
  const run = "2027-01-02T03:12:07.000Z 0 Stopped";
  const own = { ...writer, ...change };
  expect(otherHostOfExits([exitsHeader(writer), run], own)).toEqual(isOther ? writer : null);
});

it("gives no age for an exit whose time lies in the future", () => {
  const lines = ["2027-01-02T03:00:00.000Z 255 first", "2027-01-02T05:00:00.000Z lost second"];
  expect(parseExits(lines, Date.parse("2027-01-02T04:00:00.000Z"), null)).toEqual([
    { agoMs: 3_600_000, code: 255, reason: "first" },
    { agoMs: null, code: null, reason: "second" },
  ]);
});

it("claims neither a kill nor a reset unless both boots are known", () => {
  const running = (bootId: string | null) => [`2027-01-02T03:00:00.000Z running ${runningText(9, bootId)}`];
  const id = "a".repeat(32);
  for (const ends of [parseExits(running(null), 0, id), parseExits(running(id), 0, null)])
    expect(ends).toEqual([
      { agoMs: null, code: null, reason: "The daemon was killed, or its host went down" },
    ]);
});

it("has no negative age after the clock was set back", () => {
  const values = new Map<string, string | number>([
    ["stats.schedmiss.0.timestamp", 9000],
    ["stats.schedmiss.0.delay", 3000],
    ["runtime.state_dir.stalled_path", "ringid_1"],
    ["runtime.state_dir.stalled_since", 9000],
  ]);
  expect(statusFromMaps(1, values, 1000)).toMatchObject({ pauses: [], stall: { ms: 0 } });
});

it("reads from last_exits which node had the daemon killed", () => {
  const [exit] = parseExits([`2027-01-02T03:00:00.000Z 255 ${killedText(12)}`], Date.now(), null);
  expect(exit).toMatchObject({ code: 255, killedBy: 12 });
});

it("passes the reason why no locks are granted to other nodes", () => {
  const sent = JSON.stringify(statusOf({ "runtime.lock.reason": "Start node 1." }));
  expect(parseNodeStatus(sent)).toHaveProperty("lockRefusal", "Start node 1.");
  expect(statusOf()).not.toHaveProperty("lockRefusal");
});
