import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { debootstrap, waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { install } from "./apt.ts";
import { buildDistribution, root } from "./build-distribution.ts";
import { expectLintianAccepts } from "./lintian.ts";
import { MachineCopy } from "./machine-copy.ts";

const PACKAGES = [
  "systemd",
  "systemd-sysv",
  "dbus",
  "iproute2",
  // Our package depends on it, and the hosts have no mirror from which apt could fetch it.
  "libatomic1",
  "corosync",
  "pacemaker",
  "pacemaker-cli-utils",
];
const RESOURCE = '<primitive id="dummy" class="ocf" provider="pacemaker" type="Dummy"/>';
const PREFERENCE = '<rsc_location id="on-alpha" rsc="dummy" node="alpha" score="100"/>';
/** Writes to Pacemaker's configuration, and so to all nodes, until it is told to stop or a write fails. */
const WRITER = `
count=0
while [ ! -e /tmp/stop ]; do
  count=$((count + 1))
  crm_attribute --name writes --update $count || { count=failed; break; }
done
echo $count >/tmp/count
`;

let folder: string;
let file: string;
const machines: MachineCopy[] = [];
let alpha: MachineCopy;
let beta: MachineCopy;
let gamma: MachineCopy;
let delta: MachineCopy;

const sh = (machine: MachineCopy, script: string) => machine.run(["sh", "-ec", script]);
const keys = () => [
  ...new Set([alpha, beta, gamma].map((one) => sh(one, "sha256sum /etc/corosync/authkey"))),
];
const pacemakerShows = (text: string) =>
  waitFor(() => expect(sh(alpha, "crm_mon --one-shot || true")).toContain(text));
/** The agent creates this file when it starts the resource, and removes it when it stops it. */
const resourceStart = () => sh(alpha, "find /run -name Dummy-dummy.state -printf %T@");
const daemonOf = (machine: MachineCopy) =>
  sh(machine, "readlink /proc/$(systemctl show -P MainPID corosync)/exe");
/** Runs the line that `init`, `join` or `invite` has printed, gives it the token, and returns what it prints. */
function joinBy(printed: string, machine: MachineCopy): string {
  const [command, token] = printed.match(/(?<=^ {4}).*/gm)!;
  return machine.run(
    ["sh", "-ec", command!.replace("ADDRESS", `192.0.2.${machines.indexOf(machine)}`)],
    token,
  );
}

beforeAll(async () => {
  const built = await buildDistribution(true, { compress: true });
  folder = built.folder;
  file = built.debianPackage!;
  const system = join(folder, "bookworm");
  await debootstrap(system, "bookworm", PACKAGES);
  const network = await MachineCopy.start("switch");
  machines.push(network);
  sh(network, "ip link add bridge up type bridge");
  const boot = async (name: string) => {
    const machine = await MachineCopy.startWithSystemd(name, system);
    machine.plugInto(network, "bridge", `192.0.2.${machines.push(machine) - 1}/24`);
    return machine;
  };
  [alpha, beta, gamma] = [await boot("alpha"), await boot("beta"), await boot("gamma")];
  delta = await boot("delta");
}, 1_200_000);

// This deletes a whole Debian system.
afterAll(async () => {
  for (const machine of machines) await machine.end();
  rmSync(folder, { recursive: true, force: true });
}, 300_000);

describe("the Debian package on hosts with Debian 12 and without Node", { timeout: 600_000 }, () => {
  it("has no errors and no warnings by lintian", () => expectLintianAccepts(file));

  it("installs, and makes a cluster that runs Pacemaker", async () => {
    for (const machine of [alpha, beta, gamma]) {
      install(machine, file);
      expect(sh(machine, "command -v node nodejs || true")).toBe("");
    }
    // From here on, gamma is a host that has never had Debian's corosync.
    sh(gamma, "dpkg --purge corosync");
    let printed = sh(alpha, "corosync-cluster init shop --link 192.0.2.1");
    for (const machine of [beta, gamma]) printed = joinBy(printed, machine);
    expect(printed).toContain("Members: alpha, beta, gamma. The cluster is quorate.");
    for (const machine of [alpha, beta, gamma]) sh(machine, "systemctl start pacemaker");
    await pacemakerShows("Online: [ alpha beta gamma ]");
    sh(alpha, "crm_attribute --name stonith-enabled --update false");
    alpha.run(["cibadmin", "--create", "--scope", "resources", "--xml-text", RESOURCE]);
    alpha.run(["cibadmin", "--create", "--scope", "constraints", "--xml-text", PREFERENCE]);
    await pacemakerShows("Started alpha");
  });

  it("changes the key while Pacemaker writes, without a new ring or a restart of the resource", async () => {
    const undisturbed = () => [resourceStart(), sh(alpha, "corosync-quorumtool -s | grep 'Ring ID'")];
    const [before, old] = [undisturbed(), keys()];
    gamma.start(["sh", "-c", WRITER]);
    expect(sh(beta, "corosync-cluster rotate-key --yes")).toContain("All nodes are now using the new key");
    sh(gamma, "touch /tmp/stop");
    await waitFor(() => expect(sh(gamma, "cat /tmp/count")).toMatch(/\n/));
    const count = sh(gamma, "cat /tmp/count");
    expect(Number(count)).toBeGreaterThan(1);
    await waitFor(() => expect(sh(alpha, "crm_attribute --name writes --query --quiet")).toBe(count));
    expect(keys()).toEqual([expect.not.stringContaining(old[0]!)]);
    expect(undisturbed()).toEqual(before);
    expect(sh(alpha, "stat -c '%a %U' /etc/corosync/authkey")).toBe("400 root\n");
  });

  it("gives way to Debian's corosync by the documented commands, which joins with the new key", async () => {
    const started = resourceStart();
    const manual = readFileSync(join(root, "docs/administrators/migration.md"), "utf8");
    const [, commands] = /## Returning to Debian's corosync\n.*?```sh\n(.*?)```/s.exec(manual)!;
    const [, recordUnits] = /### 2\. .*?```sh\n(.*?)```/s.exec(manual)!;
    for (const machine of [beta, gamma]) {
      sh(machine, recordUnits!);
      sh(machine, `export DEBIAN_FRONTEND=noninteractive\n${commands!.replace("apt-get", "apt-get --yes")}`);
      expect(daemonOf(machine)).toBe("/usr/sbin/corosync\n");
      await pacemakerShows("Online: [ alpha beta gamma ]");
      sh(machine, "dpkg --purge corosync-js; test ! -e /usr/lib/corosync-js; systemctl is-enabled corosync");
    }
    expect(() => sh(alpha, "corosync-cluster rotate-key --yes --force")).toThrow("gamma runs C Corosync");
    expect([keys().length, resourceStart()]).toEqual([1, started]);
  });

  it("replaces Debian's corosync under a running Pacemaker", async () => {
    const started = resourceStart();
    for (const machine of [beta, gamma]) {
      install(machine, file);
      sh(machine, "systemctl start pacemaker; systemctl is-enabled corosync");
      expect(daemonOf(machine)).toBe("/usr/lib/corosync-js/runtime/node\n");
      await pacemakerShows("Online: [ alpha beta gamma ]");
    }
    expect(sh(gamma, "corosync-cluster rotate-key --yes")).toContain("All nodes are now using the new key");
    expect([keys().length, resourceStart()]).toEqual([1, started]);
  });

  it("adds a host, changes a setting and removes a host, without a restart of the resource", async () => {
    const started = resourceStart();
    expect(started).not.toBe("");
    install(delta, file);
    expect(joinBy(sh(gamma, "corosync-cluster invite"), delta)).toContain(
      "Members: alpha, beta, gamma, delta.",
    );
    sh(delta, "systemctl start pacemaker");
    await pacemakerShows("Online: [ alpha beta delta gamma ]");

    sh(beta, "sed '/^totem {/a token: 5000' /etc/corosync/corosync.conf >/tmp/new.conf");
    sh(beta, "corosync-cluster apply /tmp/new.conf --yes");
    for (const machine of [alpha, beta, gamma, delta])
      expect(sh(machine, "corosync-cmapctl -g totem.token")).toContain("= 5000");

    sh(gamma, "systemctl stop pacemaker");
    await pacemakerShows("OFFLINE: [ gamma ]");
    sh(alpha, "corosync-cluster remove gamma --yes; crm_node --force --remove gamma");
    for (const text of ["3 nodes configured", "Online: [ alpha beta delta ]", "partition with quorum"])
      await pacemakerShows(text);
    expect(resourceStart()).toBe(started);
  });
});
