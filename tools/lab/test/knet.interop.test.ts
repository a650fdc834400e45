import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import type { ConfigOptions } from "../src/index.ts";
import { cfgtool, untilLinks } from "./cfgtool.ts";
import { expectExchange, expectOneOrder } from "./delivery-check.ts";
import { type Mix, mixTitle, withCluster } from "./interop-cluster.ts";

const MIXES: readonly Mix[] = [
  ["ts", "c"],
  ["c", "ts"],
];
const C_LINK_SETTLES_MS = 10_000;
const TWO_LINKS: ConfigOptions = {
  transport: "knet",
  links: 2,
  crypto: { cipher: "aes256", hash: "sha256" },
};

describe.concurrent.each(MIXES.map((mix) => [mixTitle(mix), mix] as const))("knet, %s", (_title, mix) => {
  it("is one ring over two encrypted links, and stays one when a link dies", () =>
    withCluster(mix, TWO_LINKS, async (cluster) => {
      await cluster.lab.addLink(1);
      await cluster.startAll();
      for (const number of cluster.numbers)
        await untilLinks(cluster, number, number === 1 ? "n3 n3" : "3n 3n");
      const clients = await cluster.joinAll(100_000);
      const ringIds = cluster.numbers.map((number) => cluster.node(number).ring.ringId);
      // A C node allows a new link ten times its timeout (spec knet 5.5), so cutting it now would lose a token.
      // biome-ignore lint/plugin: C does not show when that allowance has ended
      await sleep(C_LINK_SETTLES_MS);
      for (const client of clients) client.send(500);
      const [first, second] = cluster.lab.hosts;
      await first!.loseFrom(`${second!.address}/32`);
      await second!.loseFrom(`${first!.address}/32`);
      for (const number of cluster.numbers)
        await untilLinks(cluster, number, number === 1 ? "n1 n3" : "1n 3n");
      await cluster.lab.heal();
      for (const number of cluster.numbers)
        await untilLinks(cluster, number, number === 1 ? "n3 n3" : "3n 3n");
      await expectOneOrder(
        clients,
        clients.map((by) => ({ by, count: 500 })),
      );
      expect(cluster.numbers.map((number) => cluster.node(number).ring.ringId)).toEqual(ringIds);
    }));

  it.each([1, 2])("keeps the ring while key and hash change, begun on node %d", (asked) =>
    withCluster(mix, { ...TWO_LINKS, links: 1 }, async (cluster) => {
      const { lab } = cluster;
      await cluster.startAll();
      const clients = await cluster.joinAll(20_000);
      const ringIds = cluster.numbers.map((number) => cluster.node(number).ring.ringId);
      for (const client of clients) client.send(1000);
      lab.writeConfig({ transport: "knet", crypto: { cipher: "aes128", hash: "sha512" } });
      const key = randomBytes(256);
      for (const host of lab.hosts) host.writeEtc("authkey", key, 0o400);
      await cfgtool(cluster, asked, "-R");
      const sent = clients.map((by) => ({ by, count: 1000 }));
      await expectOneOrder(clients, sent);
      expect(cluster.numbers.map((number) => cluster.node(number).ring.ringId)).toEqual(ringIds);
      // A restarted node knows only the new key.
      await cluster.node(2).kill();
      await cluster.node(1).waitForMembers([1]);
      cluster.start(2);
      await cluster.waitForRing([1, 2]);
    }),
  );
});

it.concurrent("a node that encrypts with @noble shares a ring, and its file, with C", () =>
  withCluster(
    ["ts", "c"],
    { ...TWO_LINKS, links: 1, system: { crypto_library: "noble" } },
    async (cluster) => {
      await cluster.startAll();
      await cluster.node(1).waitForLog(/crypto library: noble/);
      const clients = await cluster.joinAll(20_000);
      await expectExchange(clients, 100);
    },
  ));

describe.concurrent("a new key that one member lacks", () => {
  const config: ConfigOptions = { ...TWO_LINKS, links: 1 };
  const NAMED = /(not been loaded by node 3$|but node 3 left the ring without having loaded that key)/;

  it.each<[string, Mix, boolean]>([
    ["keeps the ring if no C member has it", ["ts", "ts", "c"], false],
    ["splits the ring if a C member has it, until it is installed", ["ts", "c", "c"], true],
  ])("%s", (_title, mix, splits) =>
    withCluster(mix, config, async (cluster) => {
      const { lab } = cluster;
      await cluster.startAll();
      const { ringId } = cluster.node(1).ring;
      const key = randomBytes(256);
      for (const number of [1, 2]) lab.host(number).writeEtc("authkey", key, 0o400);
      await cfgtool(cluster, 2, "-R");
      await cluster.node(1).waitForLog(NAMED);
      expect(cluster.node(1).ring.ringId !== ringId).toBe(splits);
      lab.host(3).writeEtc("authkey", key, 0o400);
      await cfgtool(cluster, 3, "-R");
      await cluster.node(1).waitForLog(/crypto reconfigured/);
      await cluster.waitForRing([1, 2, 3]);
    }),
  );
});
