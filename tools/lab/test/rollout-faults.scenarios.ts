import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { ConfigOptions } from "../src/index.ts";
import { untilLinks } from "./cfgtool.ts";
import { apply, etc } from "./cluster-command.ts";
import { sharedCluster, withCluster } from "./interop-cluster.ts";
import { cmapctl } from "./map-keys.ts";

const SEED = Number(process.env["TEST_SEED"]);
const ALL = [1, 2, 3];
const CONFIG: ConfigOptions = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
  links: 2,
  system: { accept_remote_config: "yes" },
  totem: { config_version: 1 },
};

describe("corosync-cluster apply under faults", { timeout: 300_000 }, () => {
  const cluster = sharedCluster(["ts", "ts", "ts"], CONFIG);
  const host = (number: number) => cluster().lab.host(number);
  const files = () => new Set(ALL.map((number) => etc(host(number), "corosync.conf")));

  it("refuses the removal of the only link that works, and rolls it back if it is forced", async () => {
    const { lab } = cluster();
    await lab.addLink(1);
    for (const number of ALL) await host(number).loseFrom(`${lab.identity.address(0)}/24`);
    await cluster().startAll();
    const old = files();
    const edit = (text: string) => text.replace(/ *ring1_addr.*\n/g, "");
    await expect(apply(host(1), edit, "--yes")).rejects.toThrow("No working link would remain");
    await expect(apply(host(1), edit, "--yes", "--force")).rejects.toThrow(
      "rolled back and the nodes keep the old file",
    );
    for (const number of ALL)
      await cluster()
        .node(number)
        .waitForLog(/Rolled back to config_version 1/);
    await cluster().waitForRing(ALL);
    expect(files()).toEqual(old);
    await lab.heal();
  });

  it("replaces a file that was written by hand on a node that voted for that and was killed", async () => {
    const edit = (text: string) => text.replace("totem {", "totem {\njoin: 60");
    const from = cluster().node(3).log.lines.length;
    const outcome = apply(host(1), edit, "--yes").catch(String);
    await cluster()
      .node(3)
      .waitForLog(/Configuring link 0/, { from });
    await cluster().node(3).kill();
    expect(await outcome).toContain("rolled back and the nodes keep the old file");
    await cluster().waitForRing([1, 2]);
    await apply(host(1), edit, "--yes");
    await cluster()
      .start(3)
      .waitForLog(/Adopted corosync.conf/);
    await cluster().waitForRing(ALL);
    expect(files().size).toBe(1);
  });

  it("rolls back a change to key files that differ", async () => {
    const old = files();
    for (const number of ALL)
      host(number).writeEtc("other.key", String(Math.min(number, 2)).repeat(256), 0o400);
    const rekey = (text: string) => text.replace("totem {", "totem {\nkeyfile: /etc/corosync/other.key");
    await expect(apply(host(1), rekey, "--yes")).rejects.toThrow("have not all loaded the same key");
    expect(files()).toEqual(old);
  });

  it("changes the key and the cipher without a new ring", async () => {
    const { ringId } = cluster().node(1).ring;
    for (const number of ALL) host(number).writeEtc("other.key", "k".repeat(256), 0o400);
    const edit = (text: string) =>
      text.replace("totem {", "totem {\nkeyfile: /etc/corosync/other.key").replace("aes256", "aes128");
    await apply(host(1), edit, "--yes");
    for (const number of ALL)
      await cluster()
        .node(number)
        .waitForLog(/crypto reconfigured: aes128/);
    expect([files().size, cluster().node(1).ring.ringId]).toEqual([1, ringId]);
  });

  it.each([0, 1990, 2000, 2010, 2030, 2100])(
    "converges with loss, and a daemon killed %d ms into the trial",
    async (ms) => {
      for (const number of ALL) await host(number).lose(0.05);
      const victim = ms % 20 === 0 ? 3 : 2;
      const from = cluster().node(victim).log.lines.length;
      const edit = (text: string) => `# ${ms}\n${text}\ntotem {\nmerge: ${201 + ms}\n}\n`;
      const outcome = apply(host(1), edit, "--yes").catch(String);
      await cluster()
        .node(victim)
        .waitForLog(/Configuring link 0/, { from });
      // biome-ignore lint/plugin: chooses the moment of the kill
      await sleep(ms);
      await cluster().node(victim).kill();
      const printed = await outcome;
      await cluster().start(victim).waitForMembers(ALL);
      await waitFor(() => expect(files().size).toBe(1));
      const [text] = files();
      if (printed.includes("keep the old file")) expect(text).not.toContain(`# ${ms}\n`);
      if (/The cluster (is now running with|has the new file)/.test(printed))
        expect(text).toContain(`# ${ms}\n`);
      const version = /config_version: (\d+)/.exec(text!)![1];
      for (const number of ALL)
        await waitFor(async () =>
          expect(await cmapctl(host(number), "c", "-g", "totem.config_version")).toContain(`= ${version}\n`),
        );
      await cluster().lab.heal();
    },
  );
});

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
      const random = await fc.sample(fc.noBias(SETTINGS), { seed: SEED + nodes + dead, numRuns: 12 });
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
        const output = await apply(first, () => text, "--yes").catch(String);
        const title = `${JSON.stringify(edit)}\n${output}`;
        const removesLink = [0, 1, 2].some(
          (link) => present.includes(`ring${link}_addr`) && !links.includes(link),
        );
        const cutsOffAbsentNode =
          hasAbsentNode &&
          /^nodeid: 9$/m.test(present) &&
          (removesLink || !present.includes(totem.crypto_hash));
        const outcome =
          links.includes(1 - dead) && !cutsOffAbsentNode
            ? /The cluster is now running with|Nothing to change/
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

    // A node without link 0 finds itself by its name.
    const node = (host: number) => {
      const address = lab.identity.linkAddress(host, 1);
      return `node {\nnodeid: ${host}\nname: ${address}\nring1_addr: ${address}\n}`;
    };
    const nodelist = ["nodelist {", ...cluster.numbers.map(node), "}"].join("\n");
    const edit = (text: string) => text.replace(/^nodelist \{.*?^\}/ms, nodelist);
    await expect(apply(lab.host(1), edit, "--yes")).rejects.toThrow("No working link would remain");
  }),
);
