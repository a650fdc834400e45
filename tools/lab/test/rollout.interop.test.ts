import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished } from "vitest";
import { C_DAEMON_FILE, type ConfigOptions } from "../src/index.ts";
import { apply, etc, NEW_FILE } from "./cluster-command.ts";
import { sharedCluster } from "./interop-cluster.ts";
import { cmapctl } from "./map-keys.ts";
import { toolCommand, toolOutput } from "./node-tools.ts";

const CONFIG: ConfigOptions = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
  system: { accept_remote_config: "yes" },
  totem: { config_version: 1, trust_port_unreachable: "yes" },
  hosts: [1, 2, 3],
};

const command = (...args: string[]) => [...toolCommand("ts", "corosync-cluster"), ...args];
const withTotem = (line: string) => (text: string) => text.replace("totem {", `totem {\n  ${line}`);

describe("changes of corosync.conf on all nodes", () => {
  const cluster = sharedCluster(["ts", "ts", "ts", "c"], CONFIG);
  const host = (number: number) => cluster().lab.host(number);
  const name = (number: number) => `${cluster().lab.name}${number}`;
  const files = (...numbers: number[]) => new Set(numbers.map((number) => etc(host(number))));
  const value = async (number: number, key: string) =>
    (await cmapctl(host(number), "c", "-g", key)).split("= ")[1]!.trim();
  /** Gives node 3 the files that it had before node 4 was added. */
  let missAddition: () => void;

  it("are shown, and refused if a node cannot use the file or quorum is in danger", async () => {
    for (const number of [1, 2, 3]) cluster().start(number);
    await cluster().waitForRing([1, 2, 3]);
    const old = etc(host(1));
    const plan = await apply(host(1), withTotem("token: 5000\n  netmtu: 1400"), "--dry-run");
    expect(plan).toContain("+  token: 5000\n");
    expect(plan).toContain("totem.token: not set -> 5000, takes effect at once");
    expect(plan).toContain("totem.netmtu: not set -> 1400, needs a restart");
    expect(plan).toContain(`${name(3)} accepts the file`);
    expect(plan).toContain("after:  quorate with 3 of 3 votes, 2 needed");

    host(1).writeEtc("other.key", "k".repeat(256), 0o400);
    await expect(apply(host(1), withTotem("keyfile: /etc/corosync/other.key"), "--yes")).rejects.toThrow(
      new RegExp(`${name(2)}, ${name(3)} cannot use the file.*other.key`, "s"),
    );
    const twoNode = (text: string) => text.replace("quorum {", "quorum {\n  two_node: 1");
    await expect(apply(host(1), twoNode, "--yes")).rejects.toThrow(
      "Two parts of the cluster could be quorate at once",
    );
    await expect(apply(host(1), withTotem("token: 5000"))).rejects.toThrow("Add --yes");
    expect(files(1, 2, 3)).toEqual(new Set([old]));
  });

  it("are refused, also in a dry run, if one node's file is a mount point", async () => {
    const old = etc(host(1));
    const path = "/etc/corosync/corosync.conf";
    await host(3).run(["mount", "--bind", path, path]);
    onTestFinished(async () => void (await host(3).run(["umount", path])));
    await expect(apply(host(1), (text) => `# New\n${text}`, "--dry-run")).rejects.toThrow(
      new RegExp(`${name(3)} cannot use the file.*is a mount point`, "s"),
    );
    expect(files(1, 2, 3)).toEqual(new Set([old]));
  });

  it("are rolled back by the daemons when the ring does not hold, although the command is killed", async () => {
    const old = etc(host(1));
    // With another key on node 3 the trial cannot succeed, however late that node is killed.
    for (const number of [1, 2, 3])
      host(number).writeEtc("other.key", (number < 3 ? "a" : "b").repeat(256), 0o400);
    host(1).writeEtc("new.conf", withTotem("token: 4000\n  keyfile: /etc/corosync/other.key")(old));
    const running = host(1).spawn(command("apply", NEW_FILE, "--yes"));
    await waitFor(async () => expect(await value(2, "runtime.config.totem.token")).toBe("4650"));
    await Promise.all([running.kill("SIGKILL"), cluster().node(3).kill()]);
    for (const number of [1, 2])
      await cluster()
        .node(number)
        .waitForLog(/Rolled back to config_version 1/);
    expect(await value(2, "runtime.config.totem.token")).toBe("3650");
    expect(files(1, 2, 3)).toEqual(new Set([old]));
  });

  it("do not replace the file of a node that was set up by hand and has missed the first change", async () => {
    const old = etc(host(3));
    const json = async () => JSON.parse(await host(2).run(command("apply", NEW_FILE, "--yes", "--json")));
    host(2).writeEtc("new.conf", `# Changed\n${etc(host(2))}`);
    expect(await json()).toMatchObject({
      changed: true,
      configVersion: "2",
      nodes: [{}, {}, { state: "away" }],
      warnings: [expect.stringContaining(`Copy the new file to ${name(3)}`)],
    });
    expect(await json()).toMatchObject({ changed: false, configVersion: "2" });

    const node = cluster().start(3);
    await node.waitForLog(/Conflict: \S+ was written outside a corosync-cluster rollout/);
    await node.process.exited;
    await cluster().waitForRing([1, 2]);
    expect(etc(host(3))).toBe(old);
    host(3).writeEtc("corosync.conf", etc(host(1)));
    cluster().start(3);
    await cluster().waitForRing([1, 2, 3]);
  });

  it("do not undo a template on two nodes when the third returns, and are then refused unless forced", async () => {
    const old = etc(host(1));
    const template = `# Template\n${old.replace(/.*config_version.*\n/, "")}`;
    await cluster().node(3).stop();
    await cluster().waitForRing([1, 2]);
    for (const number of [1, 2]) host(number).writeEtc("corosync.conf", template);
    await host(1).run([...toolCommand("ts", "corosync-cfgtool"), "-R"]);
    await cluster()
      .start(3)
      .waitForLog(/Conflict: \S+ was written by corosync-cluster/);
    await cluster().waitForRing([1, 2, 3]);
    const doctor = await toolOutput(host(1), "corosync-doctor", "--all");
    expect(doctor).toContain("The nodes have different corosync.conf files");
    expect([1, 2, 3].map((number) => etc(host(number)))).toEqual([template, template, old]);

    await expect(apply(host(3), (text) => text, "--yes")).rejects.toThrow(
      `on ${name(1)}, ${name(2)} differs`,
    );
    await apply(host(3), (text) => text, "--yes", "--force");
    expect(files(1, 2, 3).size).toBe(1);
    const saved = readdirSync(join(host(1).directory, "etc")).filter((one) => one.includes(".saved."));
    expect(saved.map((one) => etc(host(1), one))).toEqual([template]);
  });

  it("are refused on a host of Proxmox VE", async () => {
    const script = `mount -t tmpfs pve /etc; mkdir /etc/pve; touch /etc/pve/corosync.conf; exec "$@"`;
    const removal = command("remove", name(3), "--dry-run");
    await expect(host(1).run(["unshare", "--mount", "sh", "-ec", script, "sh", ...removal])).rejects.toThrow(
      "Edit /etc/pve/corosync.conf instead",
    );
  });

  it("name a C member, which runs on undisturbed", async () => {
    const node = `  node {\n    ring0_addr: ${host(4).address}\n    nodeid: 4\n    name: ${name(4)}\n  }\n`;
    const before = etc(host(1));
    const record = etc(host(3), "corosync.conf.committed");
    missAddition = () => {
      host(3).writeEtc("corosync.conf", before);
      host(3).writeEtc("corosync.conf.committed", record);
    };
    await apply(host(1), (text) => text.replace("nodelist {\n", `nodelist {\n${node}`), "--yes");
    expect(etc(host(3), "corosync.conf.previous")).toBe(before);
    host(4).writeEtc("corosync.conf", etc(host(1)));
    cluster().start(4);
    await cluster().waitForRing([1, 2, 3, 4]);
    const lines = cluster().node(4).log.lines.length;
    expect(await apply(host(1), (text) => `# Again\n${text}`, "--yes")).toContain(
      `corosync.conf to ${name(4)}, then`,
    );
    expect(
      cluster()
        .node(4)
        .log.lines.slice(lines)
        .filter((line) => /\[(SERV|CFG|CMAP) |new membership|Message received/.test(line)),
    ).toEqual([]);
    await expect(host(1).run(command("remove", name(4), "--yes"))).rejects.toThrow(
      "Stop that daemon on its own host first",
    );
  });

  it("reach a node that has missed the addition of another, and cannot be in a ring with it", async () => {
    await cluster().node(3).stop();
    missAddition();
    await cluster()
      .start(3)
      .waitForLog(/Adopted corosync.conf with config_version 5/);
    await cluster().waitForRing([1, 2, 3, 4]);
  });

  it("remove a dead node, the local one and a running one, and quorum is never lost", async () => {
    await cluster().node(4).kill();
    await cluster().waitForRing([1, 2, 3]);
    const lines = cluster().node(1).log.lines.length;
    await host(2).run(command("remove", name(4), "--yes"));
    expect(await host(3).run(command("remove", name(3), "--yes"))).toContain(
      "will be removed, and its daemon will stop",
    );
    expect(await cluster().node(3).process.exited).toMatchObject({ code: 0 });
    await waitFor(async () => expect(await value(1, "runtime.votequorum.two_node")).toBe("1"));
    await host(1).run(command("remove", name(2), "--yes"));
    expect(await cluster().node(2).process.exited).toMatchObject({ code: 0 });
    expect(await value(1, "runtime.votequorum.two_node")).toBe("0");
    expect(await host(1).run([...toolCommand("c", "corosync-quorumtool"), "-s"])).toMatch(
      /Expected votes: +1\n/,
    );
    expect(cluster().node(1).log.lines.slice(lines).join("\n")).not.toMatch(/non-primary|A processor failed/);
    expect(await host(1).run(command("remove", name(2), "--yes"))).toContain("Nothing to change.");

    await host(1).run([C_DAEMON_FILE, "-t"]);
    expect(existsSync(join(host(1).directory, "etc", "corosync.conf.staged"))).toBe(false);
    expect(await cluster().start(2).process.exited).toMatchObject({ code: 8 });
  });
});
