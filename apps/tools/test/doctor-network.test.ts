import { loadConfig, parseConfig, setValue } from "@corosync/config";
import type { Route } from "@corosync/host-network";
import { plainValue } from "@corosync/icmap/internal";
import { describe, expect, it } from "vitest";
import { diagnose } from "../src/doctor/diagnose.ts";
import type { DaemonAnswers, NodeReport } from "../src/doctor/evidence.ts";
import { compareFile } from "../src/doctor/file-comparison.ts";
import { readMacAddresses } from "../src/doctor/host-evidence.ts";
import { peerLinks } from "../src/doctor/peer-link.ts";
import { reportText } from "../src/doctor/report.ts";
import { type Difference, device, evidence, ring, traffic } from "./doctor-evidence.ts";
import { link, node } from "./node-status.ts";

const via = (interfaceName: string): Route => ({
  kind: "unicast",
  interfaceName,
  gateway: null,
  table: "52",
});
const other = (name: string) => device({ name, index: 3, addresses: [] });
/** Node 3 is missing, and its pings arrive unanswered. */
const BROKEN: Difference = { missing: [3], peers: { "192.0.2.3": traffic(3, { pongs: 0 }) } };

function diagnosed(difference: Difference) {
  const seen = evidence(difference);
  const diagnosis = diagnose(seen);
  const names = diagnosis.causes.map(({ name }) => name);
  return { verdict: diagnosis.verdict, names, text: reportText(diagnosis, seen, { all: true }) };
}

describe("an interface that does not work", () => {
  it("is not to be enabled if it lacks a carrier", () => {
    const { names, text } = diagnosed({ host: { interfaces: [device({ state: "no-carrier" })] } });
    expect(names).toEqual(["no-carrier"]);
    expect(text).toContain("check its cable, the switch port, or the host at the other end");
    expect(text).not.toContain("ip link set");
  });

  it("is to be enabled if it is disabled", () => {
    const { text } = diagnosed({ host: { interfaces: [device({ state: "disabled" })] } });
    expect(text).toContain("ip link set eth0 up");
  });

  it("has not lost its address if only its name is unknown", () => {
    const host = { interfaces: [other("eth0")], addressesOfUnknownInterface: ["192.0.2.1"] };
    expect(diagnosed({ host }).names).toEqual(["interface-down"]);
  });

  it.each([
    ["no-carrier", "no-carrier"],
    ["disabled", "interface-down"],
    ["address-missing", "address-missing"],
    [undefined, "interface-down"],
  ])("on another node that reports %s is %s", (fault, name) => {
    const interfaces = [{ link: 0, name: null, mtuBytes: 0, ...(fault && { fault }) }];
    expect(diagnosed({ reports: { 3: { interfaces } } }).names).toEqual([name]);
  });
});

describe("a route", () => {
  const tunnel = { interfaces: [device(), other("vpn0")], routes: { "3.0": via("vpn0") } };

  it("into a tunnel is the cause, and the other node is not blamed", () => {
    const { names, text } = diagnosed({ ...BROKEN, host: tunnel });
    expect(names).toEqual(["wrong-route"]);
    expect(text).toContain(
      "packets to node 3 (n3) are routed through vpn0, but this node's address 192.0.2.1 is on eth0.",
    );
    expect(text).not.toMatch(/on node 3:|rp_filter/);
  });

  it("over another interface is named with a strict rp_filter", () => {
    const interfaces = [device({ hasStrictReversePath: true }), other("vpn0")];
    expect(diagnosed({ ...BROKEN, host: { ...tunnel, interfaces } }).text).toContain(
      "rp_filter is strict on eth0",
    );
  });

  it("over another interface is only advice while the link works", () => {
    expect(diagnosed({ host: tunnel })).toMatchObject({ verdict: "healthy", names: ["wrong-route"] });
  });

  it("that is missing is the cause", () => {
    const routes = { "3.0": { kind: "unreachable" } } as const;
    expect(diagnosed({ ...BROKEN, host: { routes } }).names).toEqual(["route-missing"]);
  });

  it.each([
    ["on lo", [device({ name: "lo", isAddressHolder: true }), other("eth1")]],
    ["on both interfaces", [device(), device({ name: "eth1" })]],
  ])(
    "of a mesh with the address %s is right, unless its interface lacks a carrier",
    (_title, [first, second]) => {
      const routes = { "3.0": via("eth1") };
      expect(diagnosed({ host: { interfaces: [first!, second!], routes } }).names).toEqual([]);
      const interfaces = [first!, { ...second!, state: "no-carrier" } as const];
      expect(diagnosed({ ...BROKEN, host: { interfaces, routes } }).names).toEqual(["no-carrier"]);
    },
  );

  it("is not suspected here if the other machine does not answer ARP requests", () => {
    const peers = { "192.0.2.3": traffic(3, { pongs: 0 }, { total: 0, pings: 0, pongs: 0 }) };
    const { names, text } = diagnosed({
      missing: [3],
      peers,
      probes: { "192.0.2.3": { isArpUnanswered: true } },
    });
    expect(names).toEqual(["one-way-link"]);
    expect(text).toContain("on node 3: corosync-doctor");
  });
});

describe("this machine's network card", () => {
  const host = { interfaces: [device({ newErrors: 9 })] };

  it("comes first if it counts errors while a path through it loses packets", () => {
    expect(diagnosed({ host, links: { "1-3": { pongs: 140 } } }).names).toEqual([
      "interface-errors",
      "packet-loss",
    ]);
  });

  it("is not blamed for a loss between other nodes, or without any", () => {
    expect(diagnosed({ host, links: { "2-3": { pings: 150, pongs: 140 } } }).names).toEqual(["packet-loss"]);
    expect(diagnosed({ host }).verdict).toBe("healthy");
  });

  it("is to be checked before the other nodes if it has lost its carrier, and nothing explains a failure", () => {
    const { text } = diagnosed({
      host: { interfaces: [device({ carrierLosses: 4 })] },
      daemon: { rings: [ring(30)] },
    });
    expect(text).toMatch(
      /Check interface eth0 of this machine first.*: 4\..*link show eth0.*on the other nodes/s,
    );
  });
});

describe("a node that runs the example file", () => {
  const members = [{ nodeId: 1, address: "127.0.0.1" }];
  const settings = { links: [{ link: 0, port: 5405, localAddress: "127.0.0.1", members }] };
  const peers = { "192.0.2.2": null, "192.0.2.3": null };

  it("is told that no other machine can join it", () => {
    expect(diagnosed({ settings, peers }).text).toContain("Advice: No other machine can join this node");
  });

  it("is told to restart, not to reload, once it has the cluster's file", () => {
    const { causes } = diagnose(
      evidence({ settings, peers, file: { notLoaded: ["nodelist.node.0.ring0_addr"] } }),
    );
    expect(causes[0]?.commands[0]?.line).toMatch(/^systemctl restart corosync/);
  });
});

it("three clean restarts leave the cluster healthy", () => {
  const agesS = [90, 60, 30];
  const left = [{ nodeId: 2, kind: "shutDown", text: "shut down" }];
  const rings = agesS.map((agoS) => ring(agoS, { cause: "shutDown", left }));
  const exits = agesS.map((agoS) => ({
    agoMs: 1000 * agoS,
    code: 0,
    reason: "Node was shut down on request",
  }));
  expect(diagnosed({ reports: { 1: { rings }, 2: { exits } } })).toMatchObject({
    verdict: "healthy",
    names: [],
  });
});

it("names the node that keeps encryption from being turned on, and not the files of those that wait", () => {
  const file = {
    path: "corosync.conf",
    notLoaded: ["totem.crypto_cipher"],
    error: null,
    keyError: "another key",
  };
  const waiting = { file, blockedCrypto: { nodeIds: [2], inUse: "none/none" } };
  const { names, text } = diagnosed({ reports: { 1: waiting, 3: waiting } });
  expect(names).toEqual(["key-change-blocked"]);
  expect(text).toMatch(/^Cause: .* is not encrypted.* by node 2/m);
});

describe("an interface that sends nothing while packets wait", () => {
  const host = { interfaces: [device({ stuckBytes: 212_992 })] };

  it("is the cause, and no firewall is blamed", () => {
    expect(diagnosed({ ...BROKEN, host }).names).toEqual(["interface-stalled"]);
  });

  it("is not reported if its links work", () => {
    expect(diagnosed({ host }).names).toEqual([]);
  });
});

describe("packets that fail authentication", () => {
  const reason = "Unable to decrypt packet: check authkey, crypto_cipher and crypto_hash";
  const refusals = [{ from: "192.0.2.3", reason, agoMs: 2000 }];

  it.each<[string, Difference]>([
    ["this node accepts others", { daemon: { refusals } }],
    ["the member that refuses them accepts others", { reports: { 2: { refusals } } }],
    ["their sender is a C member over udpu", { daemon: { refusals, links: [] }, reports: { 3: null } }],
    ["their link is down, but the node answers", { daemon: { refusals }, links: { "1-3": { pongs: 0 } } }],
  ])("are damaged if %s", (_title, difference) => {
    const { names, text } = diagnosed(difference);
    expect(names[0]).toBe("damaged-packets");
    expect(text).not.toContain("authkey");
  });

  it("have another key if none is accepted", () => {
    expect(diagnosed({ missing: [3], daemon: { refusals } }).names).toEqual(["key-mismatch"]);
  });

  it("are forgotten once their sender has joined", () => {
    const rings = [ring(1, { cause: "joined", joined: [3] })];
    expect(diagnosed({ daemon: { refusals, rings } }).names).not.toContain("damaged-packets");
  });
});

describe("wrong UDP checksums", () => {
  const unanswered = (wrongChecksums: number, checksumErrors: number, pongs = 0): Difference => ({
    missing: [3],
    peers: { "192.0.2.3": { ...traffic(3, { pongs: 0 }, { pongs }), wrongChecksums } },
    checksumErrors,
  });

  it("are named with their sender, and no firewall is blamed", () => {
    const { names, text } = diagnosed(unanswered(12, 12));
    expect(names).toEqual(["checksum-mismatch"]);
    expect(text).toMatch(/Packets from node 3 \(n3\) arrive with wrong UDP checksums.*on node 3: ethtool/s);
  });

  it("are found without knet's pings, too", () => {
    expect(diagnosed({ ...unanswered(12, 12), daemon: { links: [] } }).names).toEqual(["checksum-mismatch"]);
  });

  it.each([
    ["the kernel accepts them, as on a virtual interface", unanswered(12, 0), "local-packet-drop"],
    ["they come from another sender", unanswered(0, 12), "local-packet-drop"],
    ["this node answers the pings", unanswered(12, 12, 6), "one-way-link"],
  ])("are not the cause if %s", (_title, difference, name) => {
    expect(diagnosed(difference).names).toEqual([name]);
  });
});

describe("a fault of all paths of this node", () => {
  const lossy = { "1-2": { pongs: 120 }, "1-3": { pongs: 120 } };

  it("is put down to this node if the path between the other nodes is sound", () => {
    const { text } = diagnosed({ links: lossy });
    expect(text).toContain("Cause: The network connection of this node (link 0) is losing packets");
    expect(text).not.toContain("switch");
  });

  it.each<[string, Difference]>([
    ["has lost some of its recent pings", { links: { ...lossy, "3-2": { lossPercent: 8 } } }],
    ["is slow", { links: { ...lossy, "2-3": { roundTripMs: 900 } } }],
    ["is down", { links: { ...lossy, "2-3": { connected: false, pings: 2, pongs: 0 } } }],
    ["has just stopped answering", { links: { ...lossy, "2-3": { pongs: 0 } } }],
    [
      "is not known for a fourth member",
      { links: lossy, daemon: { nodes: [1, 2, 3, 4].map((id) => node(id)) } },
    ],
    ["is not known", { links: lossy, reports: { 2: null, 3: null } }],
  ])("lies between the nodes if the path between the other nodes %s", (_title, difference) => {
    expect(diagnosed(difference).text).toMatch(
      /Cause: The network connection between this node, node 2 .* A switch between these nodes may be the cause/,
    );
  });

  it("is not put down to a switch if it is only a distance", () => {
    const distant = { sent: 150, answered: 150, medianMs: 30 };
    const { text } = diagnosed({
      daemon: { echoes: { 2: distant, 3: distant } },
      links: { "2-3": { latencyMs: 30 } },
    });
    expect(text).toContain("Note: The network connection between");
    expect(text).not.toContain("switch");
  });
});

it("broken paths without a common node point to a switch before any node", () => {
  const down = { connected: false, pongs: 0 };
  const fourth = { ...evidence().daemon, nodeId: 4, links: [link(2, down)] } as NodeReport;
  const seen = evidence(BROKEN);
  const daemon = seen.daemon as DaemonAnswers & { state: "answers" };
  const names = (...more: NodeReport[]) =>
    diagnose({ ...seen, daemon: { ...daemon, others: [...daemon.others, ...more] } }).causes.map(
      ({ name }) => name,
    );
  expect(names()).toEqual(["one-way-link"]);
  expect(names(fourth)).toEqual(["several-paths", "one-way-link", "path-broken"]);
});

describe("a MAC address that two nodes have", () => {
  const MAC = "02:00:00:00:00:23";
  const host = { macAddresses: { "1.0": "02:00:00:00:00:01", "2.0": MAC, "3.0": MAC } };
  const lossy = { "1-2": { pongs: 120 }, "1-3": { pings: 150, pongs: 40 } };
  const cloned: Difference = { host, missing: [3], links: lossy };
  const members = [2, 3].map((nodeId) => ({ nodeId, address: "192.0.2.2", port: 5405 + nodeId }));
  const behindOneAddress = { link: 0, port: 5405, localAddress: "192.0.2.1", members };
  const withoutKnet = { links: [] };
  const lossyEchoes = { sent: 150, answered: 100, medianMs: 1 };
  const udpu: Difference = {
    ...{ host, missing: [3], reports: { 1: withoutKnet, 2: withoutKnet, 3: withoutKnet } },
    daemon: { echoes: { 2: lossyEchoes, 3: lossyEchoes } },
  };

  it("is read from this node's interface and from its neighbor table", async () => {
    const read = async () => ({ own: "own", neighbors: { "192.0.2.3": MAC, "192.0.2.99": MAC } });
    expect(await readMacAddresses(peerLinks(evidence()), 1, read)).toStrictEqual({
      "1.0": "own",
      "3.0": MAC,
    });
  });

  it("is the first cause, with a warning about routers, and the third node is not blamed", () => {
    const { names, text } = diagnosed(cloned);
    expect(names).toEqual(["shared-mac-address", "packet-loss"]);
    expect(text).toMatch(`Node 2 (n2) and node 3 (n3) seem to have the same MAC address on link 0, ${MAC}`);
    expect(text).toContain("a router or a cloud may also answer");
    expect(text).not.toContain("connection of this node");
  });

  it.each<[string, Difference]>([
    ["without knet", udpu],
    [
      "if this node is one of the two",
      { host: { macAddresses: { "1.0": MAC, "3.0": MAC } }, missing: [3], links: { "2-3": { pongs: 2 } } },
    ],
  ])("is found %s", (_title, difference) => {
    expect(diagnosed(difference).names[0]).toBe("shared-mac-address");
  });

  it.each<[string, Difference]>([
    ["the cluster is healthy", { host }],
    ["one of the two is down", { host, missing: [3], links: { "1-2": { pongs: 120 } } }],
    ["the path to one of the two is sound", { ...cloned, links: { "1-3": lossy["1-3"] } }],
    ["the two have one IP address, too", { ...cloned, settings: { links: [behindOneAddress] } }],
    ["the two reach each other", { host, links: lossy }],
    ["the two are in one ring without knet", { ...udpu, missing: [] }],
  ])("is taken for that of a router if %s", (_title, difference) => {
    expect(diagnosed(difference).names).not.toContain("shared-mac-address");
  });
});

describe("a link that a daemon calls slow", () => {
  const slow = { queueDelayMs: 600, isInUse: false, pongs: 120, lossPercent: 0 };

  it("is reported with its delay, and the pings in its queue are not called lost", () => {
    const { names, text } = diagnosed({ links: { "1-3": slow } });
    expect(names).toEqual(["link-delay"]);
    expect(text).toContain("were delayed by 600 ms, so messages are sent over another link");
  });

  it("may lose packets too", () => {
    const { names } = diagnosed({ links: { "1-3": { ...slow, lossPercent: 10 } } });
    expect(names).toEqual(["link-delay", "packet-loss"]);
  });
});

describe("a file that differs from what a C daemon runs with", () => {
  const node = (id: number) => `node {\nnodeid: ${id}\nring0_addr: 127.0.0.${id}\n}\n`;
  const FILE = `totem {\nversion: 2\n}\nnodelist {\n${node(1)}${node(3)}}\n`;
  const keys = new Map([...parseConfig(FILE)].map(([key, value]) => [key, `${plainValue(value)}`]));

  it.each([
    ["totem.transport", "knet", "healthy", /^$/],
    ["totem.token", "5000", "problem", /^corosync-cfgtool -R/],
    ["system.sched_rr", "no", "healthy", /^systemctl restart/],
    ["totem.netmtu", "1400", "healthy", /^editor .* the same on all nodes.* stop all nodes before/],
    ["totem.ip_dscp", "40", "healthy", /one node at a time/],
    ["totem.cluster_uuid", "0f", "healthy", /one node at a time/],
    ["nodelist.node.0.nodeid", "2", "problem", /^$/],
    ["totem.transport", "udpu", "problem", /restore totem.transport/],
    ["nodelist.node.1.ring0_addr", "127.0.0.33", "problem", /address of node 3, stop that node, remove it/],
  ])("in %s: %s gets the verdict %s and the command %s", async (key, value, wanted, command) => {
    const { configuration } = await loadConfig("c", { content: setValue(FILE, key, value), anyHost: true });
    const { verdict, causes } = diagnose(evidence({ file: await compareFile(configuration!, keys, true) }));
    expect([verdict, causes[0]?.commands[0]?.line ?? ""]).toEqual([wanted, expect.stringMatching(command)]);
  });
});

it("a file that has a node's new address is not blamed for the old one", () => {
  const links = [
    { link: 0, port: 5405, localAddress: null, members: [{ nodeId: 3, address: "192.0.2.33" }] },
  ];
  const peers = { "192.0.2.3": null, "192.0.2.33": traffic(3) };
  expect(diagnosed({ missing: [3], peers, file: { links } }).text).toContain("remove node 3 and reload");
});

it("a clone is told about its host name, and not that it lacks the original's address", () => {
  const text = "The host name n1 selects node n1, but this machine has the address of node n3";
  const finding = {
    severity: "warning",
    location: "c:1",
    key: null,
    text,
    reason: "",
    suggestion: null,
  } as const;
  const { names } = diagnosed({ host: { interfaces: [] }, file: { findings: [finding] } });
  expect(names).toEqual(["wrong-host-name", "file-setting"]);
});

it("names a member without a readable report, and advises to upgrade an earlier build", () => {
  const seen = evidence();
  const daemon = seen.daemon as DaemonAnswers & { state: "answers" };
  const others = daemon.others.filter(({ nodeId }) => nodeId !== 3);
  expect(diagnose({ ...seen, daemon: { ...daemon, others } }).unknown).toEqual([
    expect.stringMatching(/of node 3\b.*no report was received.*before release 0\.3\.0.*upgrade that node/),
  ]);
});
