import { rmSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { install } from "./apt.ts";
import { buildDistribution } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";

const WAIT = { timeout: 30_000 };

it("under systemd and without real-time scheduling, the daemon starts, logs, and replaces corosync.conf", {
  timeout: 300_000,
}, async () => {
  const { folder, debianPackage } = await buildDistribution(true);
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const machine = await MachineCopy.startWithSystemd("alpha");
  onTestFinished(() => machine.end());
  await expect
    .poll(() => machine.run(["systemctl", "is-active", "multi-user.target"]), WAIT)
    .toBe("active\n");
  machine.run(["ip", "address", "add", "192.0.2.1/24", "dev", "lo"]);
  install(machine, debianPackage!);

  machine.run(["corosync-cluster", "init", "shop", "--link", "192.0.2.1", "--no-invite"]);
  expect(machine.run(["systemctl", "is-active", "corosync"])).toBe("active\n");
  expect(machine.run(["systemctl", "is-enabled", "corosync"])).toBe("enabled\n");

  const read = () => machine.run(["cat", "/etc/corosync/corosync.conf"]);
  machine.run(["tee", "/tmp/new.conf"], read().replace("totem {", "totem {\n\ttoken: 5000"));
  machine.run(["corosync-cluster", "apply", "/tmp/new.conf", "--yes"]);
  expect(read()).toContain("token: 5000");
  await expect
    .poll(() => machine.run(["journalctl", "--unit", "corosync"]), WAIT)
    .toContain("Installed /etc/corosync/corosync.conf with config_version 2");

  machine.run(["systemctl", "stop", "corosync"]);
  expect(machine.run(["systemctl", "show", "--property=Result", "corosync"])).toBe("Result=success\n");
});
