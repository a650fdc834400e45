import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { buildDistribution } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";
import { undocumentedLosses } from "./replaced-files.ts";

let folder: string;
let file: string;
let machine: MachineCopy;

const sh = (script: string) => machine.run(["sh", "-ec", script]);
const query = (option: string) =>
  execFileSync("rpm", ["--query", "--package", option, file], { encoding: "utf8" }).trim().split("\n");

/** Builds a package without files, which stands for one of the distribution's, and copies it to the machine's /tmp. */
function provideEmptyPackage(name: string, lines: readonly string[]): void {
  const spec = join(folder, `${name}.spec`);
  const header = [
    `Name: ${name}`,
    "Version: 3.1.7",
    "Release: 1",
    "Summary: x",
    "License: MIT",
    "BuildArch: noarch",
  ];
  writeFileSync(spec, [...header, ...lines, "%description", "%files", ""].join("\n"));
  execFileSync("rpmbuild", ["-bb", "--quiet", "--define", `_topdir ${folder}`, spec], { stdio: "pipe" });
  const built = join(folder, `RPMS/noarch/${name}-3.1.7-1.noarch.rpm`);
  machine.run(["sh", "-c", `cat >/tmp/${name}.rpm`], readFileSync(built));
}

beforeAll(async () => {
  const built = await buildDistribution(false, { rpm: true, compress: true });
  folder = built.folder;
  file = built.rpmPackage!;
  machine = await MachineCopy.start("alpha");
  sh("dpkg --purge --force-depends corosync");
  machine.run(["sh", "-c", "cat >/tmp/ours.rpm"], readFileSync(file));
}, 600_000);

afterAll(async () => {
  await machine?.end();
  rmSync(folder, { recursive: true, force: true });
});

describe("the RPM package, as far as Debian's tools can check it", { timeout: 300_000 }, () => {
  it("has no findings by rpmlint, apart from the known ones", () => {
    const configuration = join(import.meta.dirname, "rpmlint.toml");
    const { stdout } = spawnSync("rpmlint", ["--config", configuration, file], { encoding: "utf8" });
    expect(stdout).toContain("1 packages and 0 specfiles checked; 0 errors, 0 warnings");
  });

  it("needs only a shell and the system's libraries, in versions that RHEL 8 has", () => {
    const known = /^(\/bin\/sh|config|rpmlib|rtld|ld-linux|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+|atomic)\.so)/;
    const needs = query("--requires");
    expect(needs.filter((need) => !known.test(need))).toEqual([]);
    const newest = (pattern: RegExp) =>
      Math.max(...needs.map((need) => Number(pattern.exec(need)?.[1] ?? 0)));
    expect(newest(/GLIBC_2\.(\d+)/)).toBeLessThanOrEqual(28);
    expect(newest(/GLIBCXX_3\.4\.(\d+)/)).toBeLessThanOrEqual(25);
  });

  it("has every file of C Corosync's package, or the guide says that it is missing", () => {
    const replaced = readFileSync(join(import.meta.dirname, "replaced-rpm-files.txt"), "utf8").match(
      /^\/.*/gm,
    )!;
    expect(undocumentedLosses(replaced, query("--list"))).toEqual([]);
  });

  it("conflicts with the distribution's corosync, and satisfies what depends on that", () => {
    const provides = query("--requires").filter((need) => !/^(rpmlib|config)\(/.test(need));
    provideEmptyPackage(
      "system",
      provides.map((need) => `Provides: ${need}`),
    );
    provideEmptyPackage("corosync", []);
    provideEmptyPackage("pacemaker", ["Requires: corosync >= 2.0.0"]);
    // Debian's rpm wants to be told that this is meant.
    const rpm = (args: string) => sh(`rpm --force-debian ${args}`);
    rpm("--install /tmp/system.rpm /tmp/corosync.rpm /tmp/pacemaker.rpm");
    expect(() => rpm("--install /tmp/ours.rpm")).toThrow("corosync conflicts with corosync-js");
    rpm("--erase --nodeps corosync");
    rpm("--install /tmp/ours.rpm");
    expect(rpm("--verify pacemaker corosync-js")).toBe("");
  });

  it("rotates the log in /var/log/cluster, also while no daemon runs", () => {
    sh("echo line >/var/log/cluster/corosync.log; logrotate --force /etc/logrotate.d/corosync");
    expect(sh("zcat /var/log/cluster/corosync.log.1.gz")).toBe("line\n");
  });

  it("sets up a cluster with its own Node, and leaves only the cluster's files when it is erased", () => {
    sh(`rm -f ${process.execPath}; ip address add 192.0.2.1/24 dev lo`);
    sh("corosync-cluster init shop --link 192.0.2.1 --no-invite");
    expect(sh("corosync-quorumtool -s")).toMatch(/Quorate: +Yes/);
    expect(sh("head -1 /usr/lib/corosync-js/runtime/LICENSE")).toMatch(/^Node\.js is licensed/);
    sh("corosync-cfgtool -H; rpm --force-debian --erase --nodeps corosync-js");
    sh("test ! -e /usr/lib/corosync-js; test ! -L /usr/sbin/corosync; test -e /etc/corosync/authkey");
  });
});
