import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { watchStall } from "../src/index.ts";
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

it("Pacemaker fences a node that dies, but not one that keeps pausing for less than the token timeout", {
  timeout: LIMIT_MS,
}, () => {
  const totem = { trust_port_unreachable: "yes" };
  return withCluster(["ts", "ts", "ts"], { transport: "knet", votequorum: true, totem }, async (cluster) => {
    const { lab } = cluster;
    await cluster.startAll();
    const hosts = await Promise.all(
      lab.hosts.map((host) => PacemakerHost.start(host, `${lab.name}${host.number}`)),
    );
    const names = hosts.map(({ name }) => name);
    await hosts[0]!.showsOnline(names);
    const fenced = await PacemakerHost.recordFencing(hosts);

    const endLoad = await watchStall([lab.host(1)], 100);
    // The pauses add up to more than token plus consensus, which is 8 s.
    for (let pause = 0; pause < 8; pause++) {
      lab.node(3).process.signal("SIGSTOP");
      // biome-ignore lint/plugin: the pause must stall the ring, and end well before the token timeout of 3650 ms
      await sleep(2000);
      lab.node(3).process.signal("SIGCONT");
      // A watch begins when its first message has been delivered.
      const endWatch = await watchStall([lab.host(3)]);
      await endWatch();
    }
    await endLoad();

    await lab.node(2).kill();
    await waitFor(() => fenced().length > 0);
    expect(fenced()).toEqual([names[1]]);
  });
});
