import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createLab, type Host, type Lab } from "../src/index.ts";
import { clusterCommand, etc, expectCluster, NAMES, runCluster } from "./cluster-command.ts";
import { toolCommand } from "./node-tools.ts";

const OUR_DAEMON = resolve(import.meta.dirname, "../../../apps/corosync/bin/corosync.js");

/** Stands in for systemd: it records the verbs, and starts the daemon as the unit would. */
const SYSTEMCTL = `#!/bin/sh
echo "$1" >>/etc/corosync/verbs
case "$1" in show) echo loaded ;; restart) exec ${OUR_DAEMON} ;; esac
`;

let lab: Lab;
/** What the last `init` or `join` has printed. */
let printed: string;

beforeAll(async () => {
  lab = await createLab(4);
  await lab.addLink(1);
});
afterAll(() => lab?.teardown());

const cluster = (number: number, args: readonly string[], input = "") =>
  runCluster(lab.host(number), args, input);

function links(number: number): string[] {
  return ["--link", lab.host(number).address, "--link", lab.identity.linkAddress(number, 1)];
}

const token = () =>
  /corosync-cluster join --link ADDRESS0 --link ADDRESS1\n\n.*\n\n +(\S+)\n/.exec(printed)![1]!;
const openPorts = (host: Host) => host.run(["ss", "--listening", "--tcp", "--no-header"]);

describe("corosync-cluster", () => {
  it("makes three empty hosts a quorate, encrypted cluster in three commands", async () => {
    const began = performance.now();
    printed = await cluster(1, ["init", "shop", ...links(1)]);
    printed = await cluster(2, ["join", ...links(2)], token());
    expect(printed).toContain("Members: alpha, beta. The cluster is quorate.");
    printed = await cluster(3, ["join", "-", ...links(3)], `${token()}\n`);
    console.log(`Three hosts were set up in ${((performance.now() - began) / 1000).toFixed(1)} s.`);
    expect(printed).toContain("Members: alpha, beta, gamma. The cluster is quorate.");
    expect(await expectCluster(lab, [1, 2, 3])).toMatch(/config_version: 3\n.*crypto_cipher: aes256/s);
  });

  it("keeps a port open only for the unused invitation, whose token is in no process list or file", async () => {
    const ports = await Promise.all([1, 2, 3].map((number) => openPorts(lab.host(number))));
    expect(ports).toEqual(["", "", expect.stringContaining(`${lab.host(3).address}:5405`)]);
    const search =
      "grep -rlsFf - -D skip /proc/[0-9]*/cmdline /proc/[0-9]*/environ /run /etc/corosync /var/log/corosync";
    expect(await lab.host(3).run(["sh", "-c", `${search} || true`], { input: token().slice(-32) })).toBe("");

    const { invitation } = JSON.parse(await cluster(1, ["invite", "--json"]));
    expect(await cluster(1, ["invite", "--cancel"])).toBe("Closed 1 invitation.\n");

    // The command waits for the host's lock, so that its command line can be read.
    const host = lab.host(4);
    await host.run(["mkdir", "/run/corosync-cluster"]);
    const holder = host.spawn(["flock", "/run/corosync-cluster/lock", "-c", "echo locked; cat"]);
    await holder.waitForLog(/locked/);
    // It must not take the program flock from its working directory.
    const misled = ["sh", "-ec", 'cd /run; ln -s /bin/false flock; PATH=":$PATH" exec "$@"', "sh"];
    const join = host.spawn([...misled, ...clusterCommand(host, ["join", invitation.token, ...links(4)])]);
    const commandLine = () => readFileSync(`/proc/${join.pid}/cmdline`, "latin1");
    await waitFor(() => expect(commandLine()).toMatch(/^corosync-cluster\0+$/));
    holder.endInput();
    await join.errors.waitFor(/The token has been used or cancelled/);
    expect(await join.exited).toEqual({ code: 1, signal: null });
  });

  it("refuses a host on which Pacemaker is running, and ignores the Pacemaker of another host", async () => {
    // A process has the name of the link through which it was started.
    const standIn = "ln -s /bin/sh /run/pacemakerd; exec /run/pacemakerd -c 'echo running; read line'";
    const [own, other] = [4, 1].map((number) => lab.host(number).spawn(["sh", "-c", standIn]));
    for (const pacemaker of [own!, other!]) await pacemaker.waitForLog(/running/);
    const join = () => cluster(4, ["join", "--force", ...links(4)], token().replace("-5405-", "-5406-"));
    await expect(join()).rejects.toThrow("Pacemaker is running on this host");
    await own!.kill();
    await expect(join()).rejects.toThrow("TCP port 5406");
    await other!.kill();
  });

  it("adds a fourth host, which has systemd and the package's example file", async () => {
    const host = lab.host(4);
    const example = resolve(import.meta.dirname, "../../distribution/files/deployment/corosync.conf.example");
    host.writeEtc("corosync.conf", readFileSync(example));
    host.writeEtc("systemctl", SYSTEMCTL, 0o755);
    host.writeEtc("token", token(), 0o400);
    await host.run(["mkdir", "-p", "/run/systemd/system"]);
    const args = ["join", "--token-file", "/etc/corosync/token", ...links(4), "--no-invite", "--json"];
    const result = { ok: true, members: NAMES, quorate: true, startCommand: null, invitation: null };
    expect(JSON.parse(await cluster(4, args))).toMatchObject({ ...result, changed: true });
    expect(etc(host, "verbs")).toBe("show\nrestart\nenable\n");
    expect(JSON.parse(await cluster(4, args))).toMatchObject({ ...result, changed: false });
    await expectCluster(lab, [1, 2, 3, 4]);
  });

  it("changes the token timeout on all nodes", async () => {
    const host = lab.host(2);
    host.writeEtc("new.conf", etc(host, "corosync.conf").replace("totem {", "totem {\n\ttoken: 5000"));
    await cluster(2, ["apply", "/etc/corosync/new.conf", "--yes"]);
    await expectCluster(lab, [1, 2, 3, 4]);
    for (const one of lab.hosts)
      expect(await one.run([...toolCommand("c", "corosync-cmapctl"), "-g", "totem.token"])).toContain(
        "= 5000",
      );
  });

  it("removes nodes, and sets two_node when two are left", async () => {
    await cluster(1, ["remove", "gamma", "--yes"]);
    expect(await expectCluster(lab, [1, 2, 4])).not.toMatch(/gamma|two_node/);
    expect(await cluster(1, ["remove", "delta", "--yes"])).toContain("crm_node --force --remove delta");
    expect(await expectCluster(lab, [1, 2])).toMatch(/highest_nodeid: 4\n.*two_node: 1/s);
  });
});
