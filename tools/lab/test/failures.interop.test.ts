import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { type ConfigOptions, type Host, loggedAtMs, watchStall } from "../src/index.ts";
import { type InteropCluster, type Mix, mixTitle, withCluster } from "./interop-cluster.ts";
import { WITHOUT_KOFFI } from "./node-tools.ts";

const DEFAULTS: ConfigOptions = { transport: "knet", votequorum: true };
const KNET: ConfigOptions = { ...DEFAULTS, totem: { trust_port_unreachable: "yes" } };
const OURS: Mix = ["ts", "ts", "ts"];
/** How long a ring is watched to show that it stays. An early exclusion from an idle ring takes a second. */
const WATCH_MS = 2500;

/** Makes a host answer the UDP packets from these addresses with "port unreachable". */
function reject(host: Host, ...sources: string[]): Promise<unknown> {
  return host.run(["iptables", "-w", "-A", "INPUT", "-p", "udp", "-s", sources.join(), "-j", "REJECT"]);
}

const ringIds = (cluster: InteropCluster) =>
  cluster.numbers.map((number) => cluster.node(number).ring.ringId);

/** Waits until node 1 or 2 has excluded node 3 for this reason, and has formed a ring without it. */
async function excludedEarly(
  cluster: InteropCluster,
  reason = "its host reports that the port is closed",
): Promise<void> {
  const line = new RegExp(`because node 3 did not answer \\(${reason}\\); left: node 3 \\(${reason}\\)`);
  await Promise.any([1, 2].map((number) => cluster.node(number).waitForLog(line)));
}

async function keepsItsRing(cluster: InteropCluster, fault: () => Promise<unknown>): Promise<void> {
  const before = ringIds(cluster);
  await fault();
  // biome-ignore lint/plugin: gives the daemons time to form a new ring, which they must not
  await sleep(WATCH_MS);
  expect(ringIds(cluster)).toEqual(before);
  for (const number of cluster.ofKind("ts"))
    expect(cluster.node(number).log.lines.join()).not.toContain("did not answer");
}

describe.concurrent("a daemon that is killed while its host runs", () => {
  it.each([
    ["knet", "ipv4", true],
    ["knet", "ipv6", true],
    ["knet", "ipv4", false],
    ["knet", "ipv6", false],
    ["udpu", "ipv4", true],
    ["udpu", "ipv4", false],
  ] as const)("is excluded at once over %s and %s, koffi %s", (transport, family, hasKoffi) =>
    withCluster(OURS, { ...KNET, transport, family }, async (cluster) => {
      for (const host of cluster.lab.hosts) host.start("ts", hasKoffi ? {} : { nodeArgs: WITHOUT_KOFFI });
      await cluster.waitForRing(cluster.numbers);
      expect(cluster.node(1).log.lines.join().includes("koffi is not usable")).toBe(!hasKoffi);
      await cluster.node(3).kill();
      await cluster.waitForRing([1, 2]);
      await excludedEarly(cluster);
    }),
  );

  it.each(["knet", "udpu"] as const)(
    "is excluded at once over %s when only one survivor is ours",
    (transport) =>
      withCluster(["c", "ts", "c", "c"], { ...KNET, transport }, async (cluster) => {
        await cluster.startAll();
        await cluster.node(3).kill();
        await cluster.waitForRing([1, 2, 4]);
        await excludedEarly(cluster);
      }),
  );

  it("is excluded by default when a C daemon replaces it, which takes seconds to join", () =>
    withCluster(["ts", "ts", "c"], DEFAULTS, async (cluster) => {
      await cluster.startAll();
      await cluster.node(3).kill();
      cluster.start(3);
      await excludedEarly(cluster, "its daemon has restarted");
    }));

  it("is waited for by default", () =>
    withCluster(OURS, DEFAULTS, async (cluster) => {
      await cluster.startAll();
      await keepsItsRing(cluster, () => cluster.node(3).kill());
    }));
});

describe.concurrent("a firewall that rejects", () => {
  it("by default leaves no time in which an excluded node is still quorate", () =>
    withCluster(OURS, { ...DEFAULTS, tokenTimeoutMs: 1500 }, async (cluster) => {
      const [one, two, three] = cluster.lab.hosts as [Host, Host, Host];
      await cluster.startAll();
      await watchStall([one]);
      const from = cluster.numbers.map((number) => cluster.node(number).log.lines.length);
      await Promise.all([
        three.run(["iptables", "-w", "-A", "OUTPUT", "-o", "eth0", "-p", "udp", "-j", "DROP"]),
        reject(three, one.address, two.address),
      ]);
      const loggedMs = async (number: number, line: RegExp) =>
        loggedAtMs(await cluster.node(number).waitForLog(line, { from: from[number - 1]! }));
      const excludedMs = await loggedMs(1, /A new membership .* left: 3/);
      // The nodes' timers begin with different tokens. An early exclusion would leave three seconds.
      expect((await loggedMs(3, /within the non-primary component/)) - excludedMs).toBeLessThan(500);
    }));

  it.each(["knet", "udpu"] as const)(
    "does not exclude one of ours that is still heard, over %s",
    (transport) =>
      withCluster(OURS, { ...KNET, transport }, async (cluster) => {
        const { lab } = cluster;
        await cluster.startAll();
        await keepsItsRing(cluster, () => reject(lab.host(3), lab.host(1).address, lab.host(2).address));
      }),
  );

  it("does not exclude a node that another of ours hears", () =>
    withCluster(OURS, KNET, async (cluster) => {
      const [two, three] = [cluster.lab.host(2), cluster.lab.host(3)];
      await cluster.startAll();
      await keepsItsRing(cluster, () =>
        Promise.all([reject(three, two.address), reject(two, three.address)]),
      );
    }));

  it("moves the ring to the other link", () =>
    withCluster(OURS, { ...KNET, links: 2 }, async (cluster) => {
      const { lab } = cluster;
      await lab.addLink(1);
      await cluster.startAll();
      for (const number of [1, 2]) await cluster.node(number).waitForLog(/host: 3 link: 1 is up/);
      await keepsItsRing(cluster, () => reject(lab.host(3), `${lab.identity.subnet}.0/24`));
      await cluster.node(2).waitForLog(/host: 3 \(passive\) best link: 1/);
    }));

  it("excludes a running node that it blocks both ways, and that node loses quorum at once", () =>
    withCluster(OURS, KNET, async (cluster) => {
      const [one, two, three] = cluster.lab.hosts as [Host, Host, Host];
      await cluster.startAll();
      await Promise.all([
        reject(three, one.address, two.address),
        reject(one, three.address),
        reject(two, three.address),
      ]);
      await excludedEarly(cluster);
      await cluster.node(3).waitForLog(/node 1, node 2 did not answer \(its host reports/);
      await cluster.waitForRing([3]);
    }));

  it("excludes one of ours whose own packets are dropped, although it is alive and keeps its quorum", () =>
    withCluster(OURS, KNET, async (cluster) => {
      const [one, two, three] = cluster.lab.hosts as [Host, Host, Host];
      await cluster.startAll();
      for (const host of [one, two])
        await host.run(["iptables", "-w", "-A", "INPUT", "-p", "udp", "-s", three.address, "-j", "DROP"]);
      await reject(three, one.address, two.address);
      await excludedEarly(cluster);
      expect(cluster.node(3).ring.members).toEqual([1, 2, 3]);
    }));

  // A C node stays if one of its knet pings arrives while it is probed. Over udpu it has no pings, and in a busy ring
  // the probing ends long before it sends its token again.
  it("excludes a C node that sends nothing while it waits for the token, although it keeps its quorum", () =>
    withCluster(
      ["ts", "ts", "c"],
      { ...KNET, transport: "udpu", tokenTimeoutMs: 10_000 },
      async (cluster) => {
        const [one, two, three] = cluster.lab.hosts as [Host, Host, Host];
        await cluster.startAll();
        await watchStall([one]);
        await reject(three, one.address, two.address);
        await excludedEarly(cluster);
        expect(cluster.node(3).ring.members).toEqual([1, 2, 3]);
      },
    ));
});

describe("a host that goes silent", () => {
  it("gives up its quorum before the others go on, after failure_timeout", () =>
    withCluster(OURS, { ...KNET, totem: { failure_timeout: 800 } }, async (cluster) => {
      await cluster.startAll();
      // biome-ignore lint/plugin: the daemons exchange their failure timeouts, and do not log it
      await sleep(500);
      const from = cluster.numbers.map((number) => cluster.node(number).log.lines.length);
      await cluster.lab.cut([3], [1, 2]);
      const formedMs = async (number: number) =>
        loggedAtMs(await cluster.node(number).waitForLog(/A new membership/, { from: from[number - 1]! }));
      expect(await formedMs(3)).toBeLessThanOrEqual(await formedMs(1));
      await cluster.node(1).waitForLog(/left: node 3 \(not heard for/);
    }));
});

describe.concurrent("a preferred link that loses 20 %", () => {
  it.each([[OURS], [["c", "ts", "ts"] as Mix]].map(([mix]) => [mixTitle(mix!), mix!] as const))(
    "is avoided and shown: %s",
    (_, mix) =>
      withCluster(mix, { ...KNET, links: 2 }, async (cluster) => {
        const { lab } = cluster;
        await lab.addLink(1);
        await cluster.startAll();
        const two = cluster.node(2);
        for (const link of [0, 1]) await two.waitForLog(new RegExp(`host: 3 link: ${link} is up`));
        const end = await watchStall([lab.host(2)]);
        const from = two.log.lines.length;
        await lab.linkLoss(3, 0, 0.2);
        await two.waitForLog(/host: 3 link: 0 has lost \d+ % of its recent pings/, { from });
        await two.waitForLog(/host: 3 \(passive\) best link: 1/, { from });
        await end();
        const loss = await lab
          .host(2)
          .run(["corosync-cmapctl", "-m", "stats", "-g", "stats.knet.node3.link0.ping_loss"]);
        expect(Number(/= (\d+)/.exec(loss)![1])).toBeGreaterThan(0);
      }),
  );
});
