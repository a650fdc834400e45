import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import type { ConfigOptions } from "../src/index.ts";
import { etc } from "./cluster-command.ts";
import { sharedCluster } from "./interop-cluster.ts";
import { cmapctl } from "./map-keys.ts";
import { toolCommand } from "./node-tools.ts";

const ALL = [1, 2, 3];
const CONFIG: ConfigOptions = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
  links: 2,
  totem: { config_version: 1 },
};

describe("corosync-cluster apply under faults", { timeout: 300_000 }, () => {
  const cluster = sharedCluster(["ts", "ts", "ts"], CONFIG);
  const host = (number: number) => cluster().lab.host(number);
  const files = () => new Set(ALL.map((number) => etc(host(number), "corosync.conf")));

  function apply(edit: (text: string) => string, ...options: string[]): Promise<string> {
    host(1).writeEtc("new.conf", edit(etc(host(1), "corosync.conf")));
    const command = [...toolCommand("ts", "corosync-cluster"), "apply", "/etc/corosync/new.conf", "--yes"];
    return host(1).run([...command, ...options], { timeoutMs: 90_000 });
  }

  it("refuses the removal of the only link that works, and rolls it back if it is forced", async () => {
    const { lab } = cluster();
    await lab.addLink(1);
    for (const number of ALL) await host(number).loseFrom(`${lab.identity.address(0)}/24`);
    await cluster().startAll();
    const old = files();
    const edit = (text: string) => text.replace(/ *ring1_addr.*\n/g, "");
    await expect(apply(edit)).rejects.toThrow("No working link would remain");
    await expect(apply(edit, "--force")).rejects.toThrow("The nodes keep the old file");
    for (const number of ALL)
      await cluster()
        .node(number)
        .waitForLog(/Returned to config_version 1/);
    await cluster().waitForRing(ALL);
    expect(files()).toEqual(old);
    await lab.heal();
  });

  it("replaces a file that was written by hand on a node that voted for that and was killed", async () => {
    const edit = (text: string) => text.replace("totem {", "totem {\njoin: 60");
    const from = cluster().node(3).log.lines.length;
    const outcome = apply(edit).catch(String);
    await cluster()
      .node(3)
      .waitForLog(/Configuring link 0/, { from });
    await cluster().node(3).kill();
    expect(await outcome).toContain("The nodes keep the old file");
    await cluster().waitForRing([1, 2]);
    await apply(edit);
    await cluster()
      .start(3)
      .waitForLog(/Took over corosync.conf/);
    await cluster().waitForRing(ALL);
    expect(files().size).toBe(1);
  });

  it("rolls back a change to key files that differ", async () => {
    const old = files();
    for (const number of ALL)
      host(number).writeEtc("other.key", String(Math.min(number, 2)).repeat(256), 0o400);
    const rekey = (text: string) => text.replace("totem {", "totem {\nkeyfile: /etc/corosync/other.key");
    await expect(apply(rekey)).rejects.toThrow("have not all loaded the same key");
    expect(files()).toEqual(old);
  });

  it("changes the key and the cipher without a new ring", async () => {
    const { ringId } = cluster().node(1).ring;
    for (const number of ALL) host(number).writeEtc("other.key", "k".repeat(256), 0o400);
    await apply((text) =>
      text.replace("totem {", "totem {\nkeyfile: /etc/corosync/other.key").replace("aes256", "aes128"),
    );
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
      const outcome = apply((text) => `# ${ms}\n${text}\ntotem {\nmerge: ${201 + ms}\n}\n`).catch(String);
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
      if (/The cluster (runs with|has the new file)/.test(printed)) expect(text).toContain(`# ${ms}\n`);
      const version = /config_version: (\d+)/.exec(text!)![1];
      for (const number of ALL)
        await waitFor(async () =>
          expect(await cmapctl(host(number), "c", "-g", "totem.config_version")).toContain(`= ${version}\n`),
        );
      await cluster().lab.heal();
    },
  );
});
