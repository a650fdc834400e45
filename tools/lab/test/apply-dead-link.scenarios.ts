import fc from "fast-check";
import { expect, it } from "vitest";
import type { ConfigOptions } from "../src/index.ts";
import { untilLinks } from "./cfgtool.ts";
import { etc } from "./cluster-command.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const SEED = Number(process.env["TEST_SEED"]);
const CONFIG: ConfigOptions = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
  links: 2,
  totem: { config_version: 1 },
};

/** The settings that the edits choose. Link 2 is on a network that carries nothing. */
const SETTINGS = fc.record({
  links: fc.subarray([0, 1, 2], { minLength: 1 }),
  priorities: fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 3, maxLength: 3 }),
  pingIntervalMs: fc.constantFrom(200, 750),
  link_mode: fc.constantFrom("passive", "active", "rr"),
  token: fc.constantFrom(3000, 5000),
  knet_compression_model: fc.constantFrom("none", "zlib"),
  crypto_hash: fc.constantFrom("sha256", "sha512"),
  hasAbsentNode: fc.boolean(),
});

// The command runs on node 1, which in the last two cases is at neither end of the dead link.
it.each([
  { nodes: 2, dead: 1 },
  { nodes: 3, dead: 0 },
  { nodes: 3, dead: 1 },
])(
  "apply refuses a random edit or keeps the ring, with $nodes nodes and link $dead dead between two",
  { timeout: 600_000 },
  ({ nodes, dead }) =>
    withCluster(Array(nodes).fill("ts"), CONFIG, async (cluster) => {
      const { lab, numbers } = cluster;
      const address = (host: number, link: number) =>
        link === 0 ? lab.identity.address(host) : lab.identity.linkAddress(host, link);
      for (const link of [1, 2]) await lab.addLink(link);
      for (const host of lab.hosts) await host.loseFrom(`${address(0, 2)}/24`);
      await lab.host(nodes).loseFrom(address(nodes - 1, dead));
      await lab.host(nodes - 1).loseFrom(address(nodes, dead));
      await cluster.startAll();
      const states = (link: number) => (nodes === 2 && link === dead ? "n1" : "n".padEnd(nodes, "3"));
      await untilLinks(cluster, 1, `${states(0)} ${states(1)}`);

      const first = lab.host(1);
      const original = etc(first, "corosync.conf");
      const rings = () =>
        numbers.map((number) =>
          cluster.node(number).log.lines.filter((line) => /A new membership/.test(line)),
        );
      const before = rings();
      expect(before.flat()).not.toEqual([]);
      const random = fc.sample(SETTINGS, { seed: SEED + nodes + dead, numRuns: 12, unbiased: true });
      // The first two make sure that both outcomes occur.
      const edits = [{ ...random[0]!, links: [dead] }, { ...random[0]!, links: [0, 1] }, ...random];
      for (const edit of edits) {
        const { links, priorities, pingIntervalMs, hasAbsentNode, ...totem } = edit;
        const node = (host: number) => [
          // The hosts have no names of their own, so a node without link 0 finds itself by this address.
          `node {\nnodeid: ${host}\nname: ${address(host, 1)}`,
          ...links.map((link) => `ring${link}_addr: ${address(host, link)}`),
          "}",
        ];
        const nodelist = [...numbers, ...(hasAbsentNode ? [9] : [])].flatMap(node);
        const settings = [
          ...Object.entries(totem).map(([key, value]) => `${key}: ${value}`),
          ...links.flatMap((link) => [
            `interface {\nlinknumber: ${link}\nknet_link_priority: ${priorities[link]}`,
            `knet_ping_interval: ${pingIntervalMs}\nknet_ping_timeout: 1500\n}`,
          ]),
        ];
        const present = etc(first, "corosync.conf");
        const text = original
          .replace(/config_version.*/, /config_version.*/.exec(present)![0])
          .replace(/crypto_hash.*/, settings.join("\n"))
          .replace(/^nodelist \{.*?^\}/ms, ["nodelist {", ...nodelist, "}"].join("\n"));
        first.writeEtc("new.conf", text);
        const command = [
          ...toolCommand("ts", "corosync-cluster"),
          "apply",
          "/etc/corosync/new.conf",
          "--yes",
        ];
        const output = await first.run(command, { timeoutMs: 90_000 }).catch(String);
        const title = `${JSON.stringify(edit)}\n${output}`;
        const removesLink = [0, 1, 2].some(
          (link) => present.includes(`ring${link}_addr`) && !links.includes(link),
        );
        const cutsOffAbsentNode =
          hasAbsentNode &&
          present.includes("nodeid: 9") &&
          (removesLink || !present.includes(totem.crypto_hash));
        const outcome =
          links.includes(1 - dead) && !cutsOffAbsentNode
            ? /The cluster runs with|Nothing to change/
            : /Nothing was changed/;
        expect(output, title).toMatch(outcome);
        expect(rings(), title).toEqual(before);
      }
    }),
);

it("apply refuses to remove the only link that loses no packets", { timeout: 120_000 }, () =>
  withCluster(["ts", "ts"], CONFIG, async (cluster) => {
    const { lab } = cluster;
    await lab.addLink(1);
    await cluster.startAll();
    await untilLinks(cluster, 1, "n3 n3");
    // Too little to take the link down.
    await lab.linkLoss(2, 1, 0.15);
    await cluster.node(1).waitForLog(/host: 2 link: 1 has lost/);

    const first = lab.host(1);
    // A node without link 0 finds itself by its name.
    const node = (host: number) => {
      const address = lab.identity.linkAddress(host, 1);
      return `node {\nnodeid: ${host}\nname: ${address}\nring1_addr: ${address}\n}`;
    };
    const nodelist = ["nodelist {", ...cluster.numbers.map(node), "}"].join("\n");
    first.writeEtc("new.conf", etc(first, "corosync.conf").replace(/^nodelist \{.*?^\}/ms, nodelist));
    const command = [...toolCommand("ts", "corosync-cluster"), "apply", "/etc/corosync/new.conf", "--yes"];
    await expect(first.run(command)).rejects.toThrow("No working link would remain");
  }),
);
