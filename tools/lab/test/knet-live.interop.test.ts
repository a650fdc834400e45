import { randomBytes } from "node:crypto";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import type { ConfigOptions, DaemonKind, StressClient } from "../src/index.ts";
import { cfgtool, untilLinks } from "./cfgtool.ts";
import { expectOneOrder } from "./delivery-check.ts";
import { type InteropCluster, type Mix, mixTitle, sharedCluster } from "./interop-cluster.ts";
import { expectSameKeys, keysOf } from "./map-keys.ts";
import { toolCommand } from "./node-tools.ts";

/** The third node joins a ring that already has both kinds. */
const MIXES: readonly Mix[] = [
  ["ts", "c", "ts"],
  ["c", "ts", "c"],
];
const KINDS: readonly DaemonKind[] = ["ts", "c"];
const KNET: ConfigOptions = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  tokenTimeoutMs: 3000,
  votequorum: true,
  // If a link comes up while libknet before 1.34 waits for the answer to a probe, it measures no MTU for this interval.
  totem: { knet_pmtud_interval: 2 },
};
const TWO_LINKS: ConfigOptions = { ...KNET, links: 2 };
/** What knet's headers and this cipher and hash leave of 1,500 bytes. */
const DATA_MTU = 1397;
/** The same of 1,400 bytes. */
const FIXED_DATA_MTU = 1285;
const MESSAGES = 20_000;
const LARGEST_BYTES = 5000;

/** A tool's output on a host, without the date. */
async function says(
  { lab }: InteropCluster,
  host: number,
  kind: DaemonKind,
  [tool, ...args]: readonly string[],
): Promise<string> {
  const text = await lab.host(host).run([...toolCommand(kind, tool!), ...args]);
  return text.replace(/^Date: .*$/m, "");
}

/** These tests share one cluster, and each continues where the previous one ended. */
describe.each(MIXES.map((mix) => [mixTitle(mix), mix] as const))("a running ring over knet, %s", (_, mix) => {
  const running = sharedCluster(mix, { ...KNET, hosts: [1, 2] });
  const ours = mix.indexOf("ts") + 1;
  const theirs = mix.indexOf("c") + 1;
  let clients: readonly StressClient[] = [];
  /** The number of messages that each client has sent so far. */
  let sentCount = 0;

  function send(count: number): void {
    for (const client of clients) client.send(count);
    sentCount += count;
  }

  function expectAllInOrder(): Promise<void> {
    const sent = clients.map((by) => ({ by, count: sentCount }));
    return expectOneOrder(clients, sent);
  }

  /** Reloads the configuration from one node while all clients send, and checks that the ring stays the same. */
  async function reloadUnderLoad(config: ConfigOptions, asked: number, settled: () => Promise<void>) {
    const { lab, numbers } = running();
    const ringIds = () => numbers.map((number) => lab.node(number).ring.ringId);
    const before = ringIds();
    send(500);
    lab.writeConfig(config);
    await cfgtool(running(), asked, "-R");
    await settled();
    await expectAllInOrder();
    expect(ringIds()).toEqual(before);
  }

  async function untilAllLinked(links: number): Promise<void> {
    for (const number of running().numbers) {
      const states = mix.map((_kind, index) => (index + 1 === number ? "n" : "3")).join("");
      await untilLinks(running(), number, Array(links).fill(states).join(" "));
    }
  }

  async function untilAllMtus(bytes: number): Promise<void> {
    const check = async (number: number) => {
      const text = await says(running(), number, "c", ["corosync-cfgtool", "-n"]);
      expect(text.match(/mtu: \d+/g), `links of node ${number}`).toEqual(Array(4).fill(`mtu: ${bytes}`));
    };
    for (const number of running().numbers) await waitFor(() => check(number));
  }

  it("adds a node by reload, and logs which node has a different key", async () => {
    const cluster = running();
    const { lab } = cluster;
    for (const number of [1, 2]) cluster.start(number);
    await cluster.waitForRing([1, 2]);
    lab.writeConfig(KNET);
    lab.host(3).writeEtc("authkey", randomBytes(256), 0o400);
    await cfgtool(cluster, theirs, "-R");
    cluster.start(3);
    const address = lab.host(3).address.replaceAll(".", "\\.");
    const named = new RegExp(
      `KNET.*Unable to decrypt packet: check authkey, crypto_cipher and crypto_hash \\(from ${address}\\)`,
    );
    await cluster.node(ours).waitForLog(named);
    await cluster.node(3).kill();
    lab.writeConfig(KNET);
    cluster.start(3);
    await cluster.waitForRing([1, 2, 3]);
  });

  it(`delivers ${MESSAGES} messages of all nodes in one order`, async () => {
    clients = await running().joinAll(LARGEST_BYTES);
    send(Math.ceil(MESSAGES / clients.length));
    await expectAllInOrder();
  });

  it("adds a link by reload, which waits for its address and logs that once", async () => {
    const cluster = running();
    const { lab } = cluster;
    const address = (number: number) => lab.identity.linkAddress(number, 1);
    const addAddress = (number: number) =>
      lab.host(number).run(["ip", "address", "add", `${address(number)}/24`, "dev", "eth0"]);
    for (const number of cluster.numbers) if (number !== ours) await addAddress(number);
    const { log } = cluster.node(ours);
    await reloadUnderLoad(TWO_LINKS, ours, async () => {
      await log.waitFor(/KNET.*link: 1 is waiting for/);
      await addAddress(ours);
      await untilAllLinked(2);
    });
    const said = log.lines.filter((line) => line.includes("link: 1 is waiting for"));
    expect(said).toEqual([expect.stringContaining(`${address(ours)}, which this machine does not have`)]);
  });

  it("shows the same with the tools of either kind", async () => {
    const cluster = running();
    // The new link's MTU changes when its discovery ends, which must not be between the calls that are compared.
    await untilAllMtus(DATA_MTU);
    for (const command of [
      ["corosync-cfgtool", "-s"],
      ["corosync-cfgtool", "-n"],
      ["corosync-cfgtool", "-a", "3"],
      ["corosync-quorumtool", "-s"],
      ["corosync-cmapctl", "runtime.config.totem."],
    ]) {
      for (const number of [ours, theirs]) {
        const [fromOurs, fromTheirs] = await Promise.all(
          KINDS.map((kind) => says(cluster, number, kind, command)),
        );
        expect(fromOurs, command.join(" ")).toBe(fromTheirs);
      }
    }
  });

  it("has the same links, statistics and settings on either kind", async () => {
    const cluster = running();
    await expectSameKeys(cluster);
    // Hosts 1 and 2 are of different kinds, but must use the same keys for themselves and for each other.
    const statistics = async (number: number) => {
      const keys = await keysOf(cluster.lab.host(number), mix[number - 1]!, "-m", "stats", "stats.knet.");
      // Only our daemon has these.
      const lines = [...keys]
        .filter(([key]) => !/\.(ping_loss|queue_delay|latency_last)$/.test(key))
        .map(([key, value]) => {
          const name = key.replace(`node${number}.`, "self.").replace(`node${3 - number}.`, "other.");
          const isSettled = /\.(enabled|connected|mtu)$/.test(key);
          return `${name} ${isSettled ? value : value.split(" ", 1)}`;
        });
      return lines.sort();
    };
    const [first, second] = await Promise.all([1, 2].map(statistics));
    expect(first!.length).toBeGreaterThan(100);
    expect(first).toEqual(second);
  });

  // This also ends libknet's MTU discovery, which has blocked C daemons for longer than the token timeout.
  it("sets a fixed MTU by reload", () =>
    reloadUnderLoad({ ...TWO_LINKS, totem: { knet_mtu: 1400 } }, ours, () => untilAllMtus(FIXED_DATA_MTU)));

  it("removes a link by reload", () => reloadUnderLoad(KNET, theirs, () => untilAllLinked(1)));
});
