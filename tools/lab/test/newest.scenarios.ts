import { expect, it } from "vitest";
import { inRoot } from "../src/index.ts";
import { installDebian, shareWithRoot } from "./debian-root.ts";
import { expectExchange } from "./delivery-check.ts";
import { withCluster } from "./interop-cluster.ts";
import { PacemakerHost } from "./pacemaker-host.ts";

const PACKAGES = ["corosync", "dbus", "pacemaker", "pacemaker-cli-utils", "pacemaker-resource-agents"];
const MESSAGES = 2000;
const LARGEST_BYTES = 20_000;
const CLEAN = { code: 0, signal: null };

it(
  "forms one ring over encrypted knet of Debian's newest Corosync, 3.1.7 and ours, with the newest Pacemaker",
  {
    timeout: 1_200_000,
  },
  () =>
    withCluster(
      ["c", "c", "ts"],
      { transport: "knet", links: 2, crypto: { cipher: "aes256", hash: "sha256" }, votequorum: true },
      async (cluster) => {
        const { lab } = cluster;
        const newest = lab.host(1);
        const ours = lab.host(3);
        const root = await installDebian(newest, "sid", PACKAGES);
        const versions = ["dpkg-query", "-W", "corosync", "libknet1t64", "libqb100", "pacemaker"];
        console.log(await newest.run(inRoot(root, versions)));
        for (const host of [newest, ours]) await shareWithRoot(host, root);
        await lab.addLink(1);
        newest.start("c", { root });
        for (const number of [2, 3]) cluster.start(number);
        await cluster.waitForRing([1, 2, 3]);

        const clients = await cluster.joinAll(LARGEST_BYTES);
        await expectExchange(clients, MESSAGES);

        const hosts = await Promise.all(
          [newest, ours].map((host) => PacemakerHost.start(host, `${lab.name}${host.number}`, root)),
        );
        const names = hosts.map(({ name }) => name);
        for (const host of hosts) await host.showsOnline(names);
        await hosts[0]!.showsResourceOn(lab.name);
        for (const host of hosts) expect(await host.stop()).toEqual(CLEAN);
      },
    ),
);
