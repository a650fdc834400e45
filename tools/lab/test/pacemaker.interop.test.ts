import { expect, it } from "vitest";
import { type Mix, mixTitle, withCluster } from "./interop-cluster.ts";
import { PacemakerHost } from "./pacemaker-host.ts";

const LIMIT_MS = 180_000;
const CLEAN = { code: 0, signal: null };
const MIXES: readonly Mix[] = [
  ["ts", "ts"],
  ["ts", "c"],
];

it.each(MIXES.map((mix) => [mixTitle(mix), mix] as const))(
  "Pacemaker runs a resource over knet on %s, and moves it when its node stops",
  { timeout: LIMIT_MS },
  async (_title, mix) => {
    const quorum = { provider: "corosync_votequorum", two_node: 1, wait_for_all: 0 };
    const crypto = { cipher: "aes256", hash: "sha256" };
    await withCluster(mix, { transport: "knet", crypto, quorum }, async (cluster) => {
      await cluster.startAll();
      const hosts = await Promise.all(
        cluster.numbers.map((number) =>
          PacemakerHost.start(cluster.lab.host(number), `${cluster.lab.name}${number}`),
        ),
      );
      const names = hosts.map(({ name }) => name);
      for (const host of hosts) await host.showsOnline(names);
      await hosts[0]!.showsResourceOn(cluster.lab.name);
      const first = await hosts[0]!.resourceHost();
      const [there, other] = hosts[0]!.name === first ? [hosts[0]!, hosts[1]!] : [hosts[1]!, hosts[0]!];
      expect(await there.stop()).toEqual(CLEAN);
      await other.showsResourceOn(other.name);
      expect(await other.stop()).toEqual(CLEAN);
    });
  },
);
