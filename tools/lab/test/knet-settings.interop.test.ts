import { describe, it } from "vitest";
import type { ConfigOptions } from "../src/index.ts";
import { untilLinks } from "./cfgtool.ts";
import { expectExchange } from "./delivery-check.ts";
import { type Mix, mixTitle, oneIn, withCluster } from "./interop-cluster.ts";

const MIXES: readonly Mix[] = [
  ["ts", "c"],
  ["c", "ts"],
];
const COUNT = 200;
/** Some messages go in one datagram, some in many. */
const LARGEST_BYTES = 20_000;

/** Settings that `knet.interop.test.ts`, which uses aes256 and sha256, does not cover. */
const SETTINGS: readonly (readonly [string, ConfigOptions])[] = [
  ["without encryption", {}],
  ["with a hash alone, over two links", { links: 2, crypto: { cipher: "none", hash: "sha256" } }],
  ["with aes128 and sha1", { crypto: { cipher: "aes128", hash: "sha1" } }],
  ["over IPv6", { family: "ipv6", crypto: { cipher: "aes256", hash: "sha256" } }],
];

describe.concurrent.each(oneIn(2, MIXES).map((mix) => [mixTitle(mix), mix] as const))(
  "knet, %s",
  (_title, mix) => {
    it.each(SETTINGS)("is one ring %s", (_name, settings) =>
      withCluster(mix, { transport: "knet", tokenTimeoutMs: 1000, ...settings }, async (cluster) => {
        const links = settings.links ?? 1;
        if (links > 1) await cluster.lab.addLink(1);
        await cluster.startAll();
        for (const [number, state] of [
          [1, "n3"],
          [2, "3n"],
        ] as const)
          await untilLinks(cluster, number, Array(links).fill(state).join(" "));
        const clients = await cluster.joinAll(LARGEST_BYTES);
        await expectExchange(clients, COUNT);
      }),
    );
  },
);
