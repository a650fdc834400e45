import { execFile } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, it } from "vitest";
import type { Diagnosis } from "../src/doctor/diagnose.ts";
import { daemonPair, type PairedDaemon } from "./daemon-pair.ts";

const DOCTOR = fileURLToPath(new URL("../bin/corosync-doctor.cjs", import.meta.url));
const CFGTOOL = fileURLToPath(new URL("../bin/corosync-cfgtool.cjs", import.meta.url));

function doctor(socketDirectory: string, ...args: string[]): Promise<Diagnosis> {
  const env = { ...process.env, COROSYNC_SOCKET_DIR: socketDirectory };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [DOCTOR, "--json", ...args], { env }, (error, stdout) =>
      stdout === "" ? reject(error) : resolve(JSON.parse(stdout)),
    );
  });
}

const fileOf = (daemon: PairedDaemon) => join(daemon.socketDirectory, "corosync.conf");

function setInTotem(daemon: PairedDaemon, line: string): void {
  writeFileSync(
    fileOf(daemon),
    readFileSync(fileOf(daemon), "utf8").replace("totem {\n", `totem {\n${line}\n`),
  );
}

describe.concurrent("corosync-doctor with running nodes", { timeout: 120_000 }, () => {
  it("learns another daemon's settings, its changed file and its last exit", async ({
    expect,
    onTestFinished,
  }) => {
    const [one, two] = daemonPair();
    for (const daemon of [one, two]) onTestFinished(() => daemon.remove());
    setInTotem(two, "token: 5000\ntrust_port_unreachable: yes");
    await Promise.all([one.start(), two.start()]);
    await two.stop("SIGKILL");
    await two.start();
    await two.logged("Members[2]");
    setInTotem(two, "join: 60");
    const { causes } = await doctor(one.socketDirectory);
    const textOf = (name: string) => causes.find((cause) => cause.name === name)?.text;
    expect(textOf("settings-mismatch")).toMatch(/totem\.token is 3000 on this node, but 5000 on node 2/);
    expect(causes.find(({ name }) => name === "settings-mismatch")?.evidence.join()).toContain(
      "totem.trust_port_unreachable is no on this node, but yes on node 2",
    );
    expect(textOf("not-loaded")).toContain(`${fileOf(two)} on node 2`);
    expect(causes.find(({ name }) => name === "daemon-restarted")?.evidence.join()).toContain("was killed");
  });

  it("names the keys that a reload has left for the next start", async ({ expect, onTestFinished }) => {
    const [one, two] = daemonPair();
    for (const daemon of [one, two]) onTestFinished(() => daemon.remove());
    setInTotem(two, "netmtu: 1400");
    await Promise.all([one.start(), two.start()]);
    await two.logged("Members[2]");
    writeFileSync(fileOf(two), readFileSync(fileOf(two), "utf8").replace("netmtu: 1400\n", ""));
    setInTotem(two, "interface {\nlinknumber: 0\nmcastport: 5500\n}");
    appendFileSync(fileOf(two), "resources {\nwatchdog_device: /dev/null\n}\n");
    const env = { ...process.env, COROSYNC_SOCKET_DIR: two.socketDirectory };
    await new Promise((resolve) => execFile(process.execPath, [CFGTOOL, "-R"], { env }, resolve));
    await two.logged("resources.watchdog_device");
    const { causes } = await doctor(one.socketDirectory);
    expect(causes.find(({ name }) => name === "not-loaded")?.evidence).toEqual([
      "These configuration keys differ: totem.interface.0.mcastport, totem.netmtu, resources.watchdog_device.",
      expect.stringContaining("stop all nodes before you start any"),
    ]);
  });

  it("names the old config_version for which a daemon has exited", async ({ expect, onTestFinished }) => {
    const [one, two] = daemonPair();
    for (const daemon of [one, two]) onTestFinished(() => daemon.remove());
    setInTotem(one, "config_version: 2");
    setInTotem(two, "config_version: 1");
    await one.start();
    // It may exit before it is ready.
    await two.start().catch(() => undefined);
    await two.logged("Received config version (2)");
    await two.ended();
    const found = await Promise.all([
      doctor(one.socketDirectory),
      doctor(two.socketDirectory, "-c", fileOf(two)),
    ]);
    expect(found.map(({ causes }) => causes[0]?.name)).toEqual(["clean-shutdown", "outdated-file"]);
    expect(found[0].causes[0]?.evidence).toContain(
      "Node 2 last ran with config_version 1, and the cluster has 2.",
    );
  });
});
