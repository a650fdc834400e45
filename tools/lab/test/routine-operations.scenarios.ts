import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setValue } from "@corosync/config";
import { waitFor } from "@corosync/lab-process";
import { beforeAll, describe, expect, it } from "vitest";
import { CommandError, type ConfigOptions, type Host } from "../src/index.ts";
import { etc } from "./cluster-command.ts";
import { sharedCluster, withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const CRYPTO = { cipher: "aes256", hash: "sha256" };
/** The warnings that C logs too, at every start and whenever a node is absent. */
const TRUE_WARNINGS = /No watchdog is used|Resource \w+ has no recovery key|host: \d has no active links/;

/** Runs one of our tools, and returns what it prints. If it fails, that follows the word "failed". */
function tool(host: Host, name: string, ...args: string[]): Promise<string> {
  return host
    .run([...toolCommand("ts", `corosync-${name}`), ...args], { timeoutMs: 90_000 })
    .catch((error) => {
      if (!(error instanceof CommandError)) throw error;
      return `failed ${error.message}\n${error.stdout}`;
    });
}

describe("no false warning is logged, and the doctor finds the cluster healthy, after", {
  timeout: 180_000,
}, () => {
  let config: ConfigOptions = {
    transport: "knet",
    crypto: CRYPTO,
    votequorum: true,
    system: { accept_remote_config: "yes" },
  };
  const cluster = sharedCluster(["ts", "ts", "ts", "ts"], config);
  const hosts = () => cluster().lab.hosts;
  const run = async (name: string, ...args: string[]) =>
    expect(await tool(hosts()[0]!, name, ...args)).not.toMatch(/^failed/);
  const reload = (change: ConfigOptions = {}) => {
    config = { ...config, ...change };
    cluster().lab.writeConfig(config);
    return run("cfgtool", "-R");
  };
  const restart = async (number: number) => {
    await tool(cluster().lab.host(number), "cfgtool", "-H");
    await cluster().node(number).process.exited;
    cluster().start(number);
    await cluster().waitForRing(cluster().numbers);
  };
  beforeAll(() => cluster().lab.addLink(1));

  const OPERATIONS: Record<string, () => Promise<unknown>> = {
    "the start": () => cluster().startAll(),
    "changes of token": async () => {
      for (const tokenTimeoutMs of [8000, 4000, 8000, 4000, 8000, 5000]) await reload({ tokenTimeoutMs });
    },
    "changes of failure_timeout": async () => {
      for (const ms of [3000, 4000, 0]) await reload({ totem: { failure_timeout: ms } });
    },
    "adding a link": () => reload({ links: 2 }),
    "preferring another link": () => reload({ preferredLink: 1 }),
    "a change of cipher": () => reload({ crypto: { cipher: "aes128", hash: "sha512" } }),
    "three restarts of one node": async () => {
      for (let i = 0; i < 3; i++) await restart(2);
    },
    "a rolling restart": async () => {
      for (const number of cluster().numbers) await restart(number);
    },
    "removing a node manually": async () => {
      await cluster().node(4).stop();
      await reload({ hosts: [1, 2, 3] });
    },
    "adding a node manually": async () => {
      await reload({ hosts: [1, 2, 3, 4] });
      cluster().start(4);
      await cluster().waitForRing(cluster().numbers);
    },
    "a manual change of key": () => {
      const key = randomBytes(256);
      for (const host of hosts()) host.writeEtc("authkey", key, 0o400);
      return run("cfgtool", "-R");
    },
    "log rotation, a dump and clearing the statistics": async () => {
      await run("cfgtool", "-L");
      await run("blackbox");
      await run("cmapctl", "-C", "all");
    },
    "corosync-cluster apply": () => {
      hosts()[0]!.writeEtc(
        "new.conf",
        etc(hosts()[0]!, "corosync.conf").replace("token: 5000", "token: 9000"),
      );
      return run("cluster", "apply", "/etc/corosync/new.conf", "--yes");
    },
    "corosync-cluster rotate-key": () => run("cluster", "rotate-key", "--yes"),
    "corosync-cluster remove": () => run("cluster", "remove", `${cluster().lab.name}4`, "--yes"),
  };

  it.each(Object.entries(OPERATIONS))("%s", async (_title, operation) => {
    const nodes = () => hosts().flatMap((host) => host.nodes);
    const before = new Map(nodes().map((node) => [node, node.log.lines.length]));
    await operation();
    expect(await tool(hosts()[0]!, "doctor")).not.toMatch(/^failed/);
    const lines = nodes().flatMap((node) => node.log.lines.slice(before.get(node)));
    expect(
      lines.filter((line) => / (warning|error|crit|alert) +\[/.test(line) && !TRUE_WARNINGS.test(line)),
    ).toEqual([]);
  });
});

it("encryption is not reported until every node has the key", { timeout: 120_000 }, () =>
  withCluster(["ts", "ts"], { transport: "knet" }, async (cluster) => {
    const { lab } = cluster;
    const host = lab.host(1);
    const cipher = () => tool(host, "cmapctl", "-g", "totem.crypto_cipher");
    await cluster.startAll();
    lab.writeConfig({ transport: "knet", crypto: CRYPTO });
    rmSync(join(lab.host(2).directory, "etc/authkey"));
    expect(await tool(host, "cfgtool", "-R")).toMatch(/^failed.*still not encrypted.*by node 2/s);
    expect(await cipher()).toContain("= none");
    const diagnosis = await tool(host, "doctor");
    expect(diagnosis).toMatch(/^Cause: .*is not encrypted.*by node 2/m);
    expect(diagnosis).not.toMatch(/disk of this node|differs from \S+ on this node/);
    expect(await tool(lab.host(2), "doctor")).toMatch(/^Cause: .*is not encrypted.*by this node/m);
    const exporter = host.spawn([...toolCommand("ts", "corosync-exporter"), "--listen", "127.0.0.1:9665"]);
    const metrics = () =>
      host.run([
        process.execPath,
        "-e",
        'fetch("http://127.0.0.1:9665/metrics").then((r) => r.text()).then(console.log)',
      ]);
    await waitFor(async () =>
      expect(await metrics()).toMatch(/^corosync_crypto_change_blocked\{.*"2".*in_use="none\/none"\} 1$/m),
    );
    await exporter.kill("SIGTERM");

    lab.writeConfig({ transport: "knet", crypto: CRYPTO });
    expect(await tool(host, "cfgtool", "-R")).toBe("Reloading corosync.conf...\nDone\n");
    expect(await cipher()).toContain("= aes256");
    expect(await tool(host, "cmapctl")).not.toContain("runtime.crypto.");
  }),
);

it(
  "a pair that follows the advice on its quorum device has one quorate side after a cut",
  { timeout: 240_000 },
  () =>
    withCluster(
      ["ts", "ts", "ts"],
      { transport: "knet", crypto: CRYPTO, votequorum: true, hosts: [1, 2] },
      async (cluster) => {
        const { lab } = cluster;
        const [first, arbiter] = [lab.host(1), lab.host(3)];
        const pair = [first, lab.host(2)];
        const configure = (settings: Record<string, string | number>) => {
          let text = etc(first, "corosync.conf");
          for (const [key, value] of Object.entries(settings))
            text = setValue(text, `quorum.device.${key}`, value);
          for (const host of pair) host.writeEtc("corosync.conf", text);
          return first.run(["sh", "-c", '"$@" 2>&1', "sh", ...toolCommand("ts", "corosync-cfgtool"), "-R"]);
        };
        const shows = (host: Host, text: RegExp) =>
          waitFor(async () => expect(await tool(host, "quorumtool", "-s")).toMatch(text));
        const startDevices = async () => {
          const devices = pair.map((host) => host.spawn(["corosync-qdevice", "-f"]));
          for (const host of pair) await shows(host, /Total votes: +3/);
          return devices;
        };
        for (const port of ["5403", "5404"])
          arbiter.spawn([
            "corosync-qnetd",
            "-f",
            "-s",
            "off",
            "-p",
            port,
            "-S",
            `lock_file=/run/${port}.pid,local_socket_file=/run/${port}`,
          ]);
        for (const host of pair) {
          await host.run(["mkdir", "/run/corosync-qdevice"]);
          cluster.start(host.number);
        }
        await cluster.waitForRing([1, 2]);
        expect(await tool(first, "doctor")).toContain("A quorum device on a third host");

        // The doctor asks for these timeouts if the machine has sbd.
        await configure({
          model: "net",
          votes: 1,
          timeout: 3000,
          sync_timeout: 4000,
          "net.host": arbiter.address,
          "net.tls": "off",
        });
        const devices = await startDevices();
        expect(await configure({ "net.port": 5404 })).toMatch(
          /net.port .* stop it everywhere before you start it/,
        );
        expect(await tool(first, "doctor")).toMatch(/^Cause: .*:5403, but corosync.conf names .*:5404/m);

        for (const device of devices) await device.kill("SIGTERM");
        await startDevices();
        expect(await tool(first, "doctor")).toContain("The cluster is healthy.");
        await first.run(["ip", "route", "add", "blackhole", lab.host(2).address]);
        await shows(lab.host(2), /Nodes: +1.*Quorate: +No/s);
        await shows(first, /Nodes: +1.*Quorate: +Yes/s);
      },
    ),
);
