import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { buildDistribution } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";
import { undocumentedLosses } from "./replaced-files.ts";

let folder: string;
let file: string;
let machine: MachineCopy;

const sh = (script: string) => machine.run(["sh", "-ec", script]);
const query = (option: string) =>
  execFileSync("rpm", ["--query", "--package", option, file], { encoding: "utf8" }).trim().split("\n");

/** Builds a package that stands for one of the distribution's, and copies it to a machine's /tmp. */
function providePackage(host: MachineCopy, name: string, lines: readonly string[], body = "%files"): void {
  const spec = join(folder, `${name}.spec`);
  const header = [
    `Name: ${name}`,
    "Version: 3.1.7",
    "Release: 1",
    "Summary: x",
    "License: MIT",
    "AutoReqProv: no",
  ];
  writeFileSync(spec, [...header, ...lines, "%description", body, ""].join("\n"));
  const macros = [`_topdir ${folder}`, `_build_name_fmt ${name}.rpm`, "__os_install_post %{nil}"];
  execFileSync("rpmbuild", ["-bb", "--quiet", ...macros.flatMap((macro) => ["--define", macro]), spec], {
    stdio: "pipe",
  });
  host.run(["sh", "-c", `cat >/tmp/${name}.rpm`], readFileSync(join(folder, `RPMS/${name}.rpm`)));
}

/** Provides the packages `system`, `pacemaker` and `corosync`, the last with these sections of a spec file. */
function provideDistribution(host: MachineCopy, corosync?: string): void {
  const needs = query("--requires").filter((need) => !/^(rpmlib|config)\(/.test(need));
  providePackage(
    host,
    "system",
    needs.map((need) => `Provides: ${need}`),
  );
  providePackage(host, "corosync", [], corosync);
  providePackage(host, "pacemaker", ["Requires: corosync >= 2.0.0"]);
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
    provideDistribution(machine);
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
    sh("test ! -e /usr/lib/corosync-js; test ! -e /usr/sbin/corosync; test -e /etc/corosync/authkey");
  });
});

const OPTIONS = "/etc/sysconfig/corosync";
/** Debian's C daemon, with scripts that treat its unit as those of Red Hat and SUSE do. */
const C_PACKAGE = `%install
cp --parents /usr/sbin/corosync /usr/sbin/corosync-cfgtool /usr/lib/systemd/system/corosync.service %{buildroot}
install -D -m 644 /dev/null %{buildroot}${OPTIONS}
%post
systemctl --no-reload disable corosync.service
%preun
systemctl --no-reload disable --now corosync.service
%files
/usr/sbin/*
/usr/lib/systemd/system/*
`;

it.each([
  { tool: "dnf", flags: "--assumeyes --releasever 9", options: `%config(noreplace) ${OPTIONS}` },
  // SUSE's package does not own the file, and deletes it when it is erased.
  { tool: "zypper", flags: "--non-interactive", options: `%exclude ${OPTIONS}\n%postun\nrm -f ${OPTIONS}` },
])(
  "the migration guide's commands for $tool swap the daemon both ways, and keep its settings",
  { timeout: 600_000 },
  async ({ tool, flags, options }) => {
    const guide = readFileSync(new URL("../../../docs/administrators/migration.md", import.meta.url), "utf8");
    const block = (heading: string) => /```sh\n(.*?)```/s.exec(guide.slice(guide.indexOf(heading)))![1]!;
    const host = await MachineCopy.startWithSystemd("alpha");
    onTestFinished(() => host.end());
    const run = (script: string) =>
      host.run(["sh", "-ec", `cd /srv; ${tool}() { command ${tool} ${flags} "$@"; }\n${script}`]).trim();
    provideDistribution(host, C_PACKAGE + options);
    host.run(["sh", "-c", `cat >/srv/${basename(file)}`], readFileSync(file));
    run(`echo '%_dbpath /var/lib/rpm' >~/.rpmmacros; createrepo_c /tmp
    mkdir -p /etc/yum.repos.d /etc/zypp/repos.d /etc/sysconfig
    printf '[ha]\nbaseurl=file:///tmp\ngpgcheck=0\n' | tee /etc/zypp/repos.d/ha.repo /etc/yum.repos.d/ha.repo
    ${tool} install system pacemaker
    echo '# Edited' | tee --append ${OPTIONS} /etc/corosync/corosync.conf; systemctl start corosync`);

    for (const verb of ["enable", "disable"]) {
      run(`systemctl ${verb} corosync`);
      for (const [name, program] of [
        [`./${basename(file)}`, "/usr/lib/corosync-js/runtime/node"],
        ["corosync", "/usr/sbin/corosync"],
      ] as const) {
        run(block("### 2. ") + block(`### With ${tool}`).replace(/\S+\.rpm/, name));
        expect(run("readlink /proc/$(systemctl show -P MainPID corosync)/exe")).toBe(program);
        expect(run("systemctl is-enabled corosync || true"), name).toBe(`${verb}d`);
        expect(run(`tail -qn1 ${OPTIONS} /etc/corosync/corosync.conf`), name).toBe("# Edited\n# Edited");
        run("rpm --query pacemaker");
      }
    }
  },
);
