import { describe, it } from "vitest";
import type { ConfigOptions } from "../src/index.ts";
import { expectExchange } from "./delivery-check.ts";
import { MIXES, mixTitle, oneIn, withCluster } from "./interop-cluster.ts";

const COUNT = 1000;
const LARGEST_BYTES = 65_536;
/** The number of messages, of any length up to 900 kB, that a client sends. */
const LONG_COUNT = 20;
const NETMTUS = [576, 65_500, 1500];

const NETWORKS: readonly (readonly [string, ConfigOptions])[] = [
  ["udp multicast", { transport: "udp" }],
  ["udp broadcast", { transport: "udp", broadcast: true }],
  ["udpu over IPv6", { family: "ipv6" }],
  ["udp multicast over IPv6", { transport: "udp", family: "ipv6" }],
];

describe.each(oneIn(2, MIXES).map((mix) => [mixTitle(mix), mix] as const))("%s", (_title, mix) => {
  it.each(NETWORKS)(`${COUNT} messages in one order over %s`, (_name, config) =>
    withCluster(mix, config, async (cluster) => {
      await cluster.startAll();
      const clients = await cluster.joinAll(LARGEST_BYTES);
      await expectExchange(clients, COUNT);
    }),
  );

  it.each(["udpu", "udp"] as const)(
    "mixes nodes of netmtu 576, 65500 and 1500, long messages included, %s",
    (transport) =>
      withCluster(mix, { transport }, async (cluster) => {
        for (const [index, netmtu] of NETMTUS.entries()) {
          cluster.lab.writeConfig({ transport, totem: { netmtu } }, [index + 1]);
        }
        await cluster.startAll();
        const clients = await cluster.joinAll();
        await expectExchange(clients, LONG_COUNT);
      }),
  );
});
