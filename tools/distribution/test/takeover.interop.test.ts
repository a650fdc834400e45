import { rmSync } from "node:fs";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { PACKAGE_NAME } from "../src/index.ts";
import { install } from "./apt.ts";
import { buildDistribution } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";

const NODE = "alpha";
/** An administrator's own configuration, different from the default of either package. */
const CONFIGURATION = `totem {
	version: 2
	cluster_name: taken-over
	transport: udpu
}
nodelist {
	node {
		nodeid: 1
		name: ${NODE}
		ring0_addr: 127.0.0.1
	}
}
quorum {
	provider: corosync_votequorum
}
`;
const C_CMAPCTL = "/tmp/corosync-cmapctl";

let folder: string;
let machine: MachineCopy;
let before: string[];

function installed(): string[] {
  const lines = machine.run(["dpkg", "--get-selections"]).split("\n");
  return lines.filter((line) => line.endsWith("\tinstall")).map((line) => line.split("\t")[0]!);
}

beforeAll(async () => {
  const built = await buildDistribution(true);
  folder = built.folder;
  machine = await MachineCopy.start(NODE);
  machine.run(["cp", "/usr/sbin/corosync-cmapctl", C_CMAPCTL]);
  machine.run(["tee", "/etc/corosync/corosync.conf"], CONFIGURATION);
  before = installed();
  install(machine, built.debianPackage!);
});

afterAll(async () => {
  await machine?.end();
  rmSync(folder, { recursive: true, force: true });
});

describe("the Debian package, installed by apt on a node that runs Pacemaker", () => {
  it("replaces Debian's corosync and keeps the packages that depend on it", () => {
    expect(before).toEqual(expect.arrayContaining(["corosync", "pacemaker"]));
    const others = before.filter((name) => name !== "corosync");
    expect(new Set(installed())).toEqual(new Set([...others, PACKAGE_NAME]));
  });

  it("keeps the node's configuration", () => {
    expect(machine.run(["cat", "/etc/corosync/corosync.conf"])).toBe(CONFIGURATION);
  });

  it("keeps the node's settings, its folders and the start at boot when Debian's corosync is purged", () => {
    machine.run(["dpkg", "--purge", "corosync"]);
    expect(machine.run(["cat", "/etc/corosync/corosync.conf"])).toBe(CONFIGURATION);
    const atBoot = "/etc/systemd/system/multi-user.target.wants/corosync.service";
    const kept = [atBoot, "/etc/default/corosync", "/var/lib/corosync", "/var/log/corosync"];
    expect(
      machine
        .run(["ls", "-d", ...kept])
        .trim()
        .split("\n")
        .sort(),
    ).toEqual(kept.sort());
  });

  it("warns in the log and with --explain if the host is in FIPS mode", () => {
    const onHost = (mode: number, command: string) => {
      const imitate = `mount -t tmpfs none /proc/sys; mkdir /proc/sys/crypto; echo ${mode} >/proc/sys/crypto/fips_enabled`;
      return machine.run(["unshare", "--mount", "sh", "-ec", `${imitate}; ${command} 2>&1`]);
    };
    const warning = "encryption is not FIPS-validated";
    expect(onHost(0, "corosync -t --explain")).not.toContain(warning);
    expect(onHost(1, "corosync -t --explain")).toContain(warning);
    // The daemon exits at its pid file, after the warnings.
    expect(onHost(1, "! corosync -f -l /missing/pid")).toContain(warning);
  });

  it("serves C programs without anything else being installed, and reads none of its code once it runs", () => {
    machine.run(["corosync"]);
    // An upgrade of the .rpm replaces these files under the running daemon.
    const code = `/usr/lib/${PACKAGE_NAME}`;
    machine.run(["mv", code, `${code}.away`]);
    onTestFinished(() => void machine.run(["mv", `${code}.away`, code]));
    expect(machine.run([C_CMAPCTL, "-g", "totem.cluster_name"])).toBe(
      "totem.cluster_name (str) = taken-over\n",
    );
  });

  it("runs Pacemaker", async () => {
    // By default, a new cluster waits 20 s for other nodes.
    const information = "/var/lib/pacemaker/cib/cib.xml";
    machine.run(["sh", "-c", `cibadmin --empty >${information}`]);
    const setDeadtime = ["crm_attribute", "--name", "dc-deadtime", "--update", "2s"];
    machine.run(["env", `CIB_file=${information}`, ...setDeadtime]);
    machine.run(["chown", "-R", "hacluster:haclient", "/var/lib/pacemaker/cib"]);
    machine.start(["pacemakerd", "--foreground"]);
    const ask = (...command: string[]) => {
      try {
        return machine.run(command);
      } catch (error) {
        return String(error);
      }
    };
    await waitFor(() => expect(ask("crm_mon", "--one-shot")).toContain(`Online: [ ${NODE} ]`));
    expect(machine.run(["cibadmin", "--query"])).toContain(`uname="${NODE}"`);
  });
});
