import { execFileSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { install } from "./apt.ts";
import { buildDistribution } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";

it("under systemd and without real-time scheduling, the daemon starts, logs, and replaces corosync.conf", {
  timeout: 300_000,
}, async () => {
  const { folder, debianPackage } = await buildDistribution(true);
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const machine = await MachineCopy.startWithSystemd("alpha");
  onTestFinished(() => machine.end());
  await waitFor(() => expect(machine.run(["systemctl", "is-active", "multi-user.target"])).toBe("active\n"));
  machine.run(["ip", "address", "add", "192.0.2.1/24", "dev", "lo"]);
  install(machine, debianPackage!);

  machine.run(["corosync-cluster", "init", "shop", "--link", "192.0.2.1", "--no-invite"]);
  expect(machine.run(["systemctl", "is-active", "corosync"])).toBe("active\n");
  expect(machine.run(["systemctl", "is-enabled", "corosync"])).toBe("enabled\n");

  const read = () => machine.run(["cat", "/etc/corosync/corosync.conf"]);
  machine.run(["tee", "/tmp/new.conf"], read().replace("totem {", "totem {\n\ttoken: 5000"));
  machine.run(["corosync-cluster", "apply", "/tmp/new.conf", "--yes"]);
  expect(read()).toContain("token: 5000");
  await waitFor(() =>
    expect(machine.run(["journalctl", "--unit", "corosync"])).toContain(
      "Installed /etc/corosync/corosync.conf with config_version 2",
    ),
  );

  machine.run(["systemctl", "stop", "corosync"]);
  expect(machine.run(["systemctl", "show", "--property=Result", "corosync"])).toBe("Result=success\n");
});

it("the daemon runs after each change between Debian's corosync and this package, and after a purge of the other", {
  timeout: 600_000,
}, async () => {
  const { folder, debianPackage } = await buildDistribution(true);
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  execFileSync("apt-get", ["download", "corosync"], { cwd: folder, stdio: "pipe" });
  const original = join(folder, readdirSync(folder).find((name) => name.startsWith("corosync_"))!);
  const machine = await MachineCopy.startWithSystemd("alpha");
  onTestFinished(() => machine.end());
  const sh = (script: string) => machine.run(["sh", "-ec", script]).trim();
  await waitFor(() => expect(sh("systemctl is-active multi-user.target")).toBe("active"));
  sh("systemctl enable corosync; echo '# Edited' >>/etc/corosync/corosync.conf");
  const pid = () => sh("systemctl show -P MainPID corosync");
  const expectRunning = (program: string) => {
    expect(sh(`readlink /proc/${pid()}/exe || true`)).toBe(program);
    expect(sh("systemctl is-enabled corosync; tail -1 /etc/corosync/corosync.conf")).toBe(
      "enabled\n# Edited",
    );
  };
  const ours = "/usr/lib/corosync-js/runtime/node";

  const printed = install(machine, debianPackage!);
  expect(printed).toContain("Start it with: systemctl start dlm");
  expect(printed).not.toContain("systemctl start corosync");
  expectRunning(ours);
  install(machine, original);
  expectRunning("/usr/sbin/corosync");
  install(machine, debianPackage!);
  expectRunning(ours);

  const before = pid();
  sh("dpkg --purge corosync; corosync-cmapctl -s runtime.force_gather str yes");
  await waitFor(() => expect(sh("ls /var/lib/corosync")).toContain("ringid_1"));
  expect(pid()).toBe(before);
  sh("systemctl restart corosync");
  expectRunning(ours);

  // An upgrade leaves a daemon stopped and disabled.
  sh("systemctl disable --now corosync; dpkg --install /tmp/package.deb");
  expect([pid(), sh("systemctl is-enabled corosync || true")]).toEqual(["0", "disabled"]);
  sh("systemctl enable corosync; dpkg --force-depends --purge corosync-js");
  expect(sh("find /etc/systemd /var/lib/systemd -name 'corosync[.]*' -o -name 'corosync-js*'")).toBe("");
  expect(sh("dpkg-divert --list '*corosync*'")).toBe("");
});

it("says how to start the daemon when it replaces one that was disabled, as pcs leaves it", {
  timeout: 300_000,
}, async () => {
  const { folder, debianPackage } = await buildDistribution(true);
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const machine = await MachineCopy.startWithSystemd("alpha");
  onTestFinished(() => machine.end());
  const sh = (script: string) => machine.run(["sh", "-ec", script]).trim();
  await waitFor(() => expect(sh("systemctl is-active multi-user.target")).toBe("active"));
  sh("systemctl disable corosync");

  expect(install(machine, debianPackage!)).toContain("Start it with: systemctl start corosync");
  expect(sh("systemctl start corosync; systemctl is-enabled corosync || true")).toBe("disabled");
});
