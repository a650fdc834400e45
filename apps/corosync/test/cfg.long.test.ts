import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { type Cluster, connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { afterEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, type Sandbox, twoNodes } from "./daemon-process.ts";

const sandboxes: Sandbox[] = [];
const daemons: DaemonProcess[] = [];
const clusters: Cluster[] = [];
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.close();
  for (const daemon of daemons.splice(0)) {
    await daemon.kill("SIGKILL");
  }
  for (const sandbox of sandboxes.splice(0)) sandbox.remove();
});

async function start(sandbox: Sandbox): Promise<DaemonProcess> {
  sandboxes.push(sandbox);
  const daemon = new DaemonProcess(["-f", ...sandbox.args]);
  daemons.push(daemon);
  await daemon.logged(READY);
  return daemon;
}

async function clientOf(sandbox: Sandbox): Promise<Cluster> {
  const cluster = await connect({ socketDirectory: sandbox.path });
  clusters.push(cluster);
  return cluster;
}

const TOTEM = "transport: udpu\ntoken: 1000";

/** Two nodes that see each other. */
async function pair(
  totem: (node: Sandbox) => string = () => TOTEM,
): Promise<{ nodes: readonly [Sandbox, Sandbox]; daemons: DaemonProcess[] }> {
  const nodes = twoNodes(totem, "to_stderr: yes");
  return { nodes, daemons: await startRing(nodes) };
}

/** Starts both nodes. Resolves when each has synchronized with the other. */
async function startRing(nodes: readonly Sandbox[]): Promise<DaemonProcess[]> {
  const started = await Promise.all(nodes.map(start));
  await Promise.all(
    started.map((daemon) =>
      daemon.logged(/Sync members\[2\]: 1 2\n(?:.*\n)*.*Completed service synchronization/),
    ),
  );
  return started;
}

/** Changes a line of a node's file. */
function edit(sandbox: Sandbox, from: string, to: string): void {
  const text = readFileSync(sandbox.configPath, "utf8");
  if (!text.includes(from)) throw new Error(`no ${from} in ${text}`);
  writeFileSync(sandbox.configPath, text.replace(from, to));
}

function writeKey(node: Sandbox, key: Uint8Array): void {
  rmSync(node.keyPath, { force: true });
  writeFileSync(node.keyPath, key, { mode: 0o400 });
}

describe("cfg in the daemon", () => {
  it("refuses a reload with an unknown user, and accepts the next with a known one", async () => {
    const [node, unused] = twoNodes(() => TOTEM, "to_stderr: yes");
    sandboxes.push(unused);
    const daemon = await start(node);
    const { cfg, cmap } = await clientOf(node);
    edit(node, "totem {", "uidgid {\nuid: no-such-user\n}\ntotem {");
    await expect(cfg.reload()).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    await daemon.logged(/The file was not reloaded: .*has no user 'no-such-user'/);
    edit(node, "no-such-user", "root");
    await cfg.reload();
    expect(await cmap.get("uidgid.config.uid.0")).toMatchObject({ value: 1 });
  });

  it("reports links, nodes and addresses", async () => {
    const { nodes } = await pair();
    const { cfg } = await clientOf(nodes[0]);
    const network = nodes[0].address.replace(/\d+$/, "");
    expect(await cfg.localNodeId()).toBe(1);
    expect(await cfg.ringStatus()).toEqual([{ name: `0 ${network}1`, status: "OK" }]);
    const { links, ...node } = await cfg.nodeStatus(2);
    expect(node).toMatchObject({ nodeId: 2, reachable: true, remote: false, external: false });
    expect(links[0]).toEqual({
      enabled: true,
      connected: true,
      dynamicallyConnected: false,
      mtuBytes: 1410,
      source: `${network}2`,
      destination: "",
    });
    expect(await cfg.nodeStatus(9)).toMatchObject({ nodeId: 9, reachable: false });
    expect(await cfg.nodeAddresses(2)).toEqual([`${network}2`]);
    await expect(cfg.nodeAddresses(9)).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
  });

  it("reloads on every node, including logging, and reports what needs a restart", async () => {
    const { nodes, daemons } = await pair();
    for (const node of nodes) {
      edit(node, "token: 1000", "token: 1500\nnetmtu: 1400");
      edit(node, "to_stderr: yes", "to_stderr: yes\nfileline: on");
    }
    const { cfg } = await clientOf(nodes[0]);
    await cfg.reload();
    for (const daemon of daemons) {
      await daemon.logged("Config reload requested by node 1");
      await daemon.logged("The change of totem.netmtu needs a restart");
      await daemon.logged("Configuring link 0");
    }
    await cfg.reload();
    for (const daemon of daemons) await daemon.logged(/\S+\.[jt]s:\d+ .*Config reload requested by node 1/);
  });

  it("warns at a reload and at the start that two_node with three nodes allows two quorate parts", async () => {
    const { nodes, daemons } = await pair();
    const quorum = "quorum {\nprovider: corosync_votequorum\ntwo_node: 1\n}\n";
    const third = "node {\nnodeid: 3\nring0_addr: 127.255.255.3\n}";
    const warning = "two parts of the cluster can be quorate at once";
    for (const node of nodes) edit(node, "nodelist {", `${quorum}nodelist {\n${third}`);
    await daemons[0]!.kill("SIGTERM");
    const again = await start(nodes[0]);
    await again.logged(new RegExp(`MAIN.*${warning}`));
    await (await clientOf(nodes[0])).cfg.reload();
    await again.logged(new RegExp(`CFG.*${warning}`));
  });

  it("reports after a reload what a start with the file would report", async () => {
    const [node, unused] = twoNodes(() => TOTEM, "to_stderr: yes");
    sandboxes.push(unused);
    const daemon = await start(node);
    const { cfg, cmap } = await clientOf(node);
    for (const [from, to] of [
      ["version: 2", "version: 3"],
      ["token:", "ip_version: ipv6\ntoken:"],
      ["nodelist {", "quorum {\nprovider: votequorum\n}\nnodelist {"],
    ] as const) {
      edit(node, from, to);
      await cfg.reload();
      expect((await cmap.get("config.reload_warning")).value).toContain("The daemon will not start");
      expect(await cmap.find("config.reload_restart_keys")).toBeUndefined();
      edit(node, to, from);
    }
    edit(node, "token:", "tokn:");
    await cfg.reload();
    expect(await cmap.find("config.reload_warning")).toBeUndefined();
    await daemon.logged(/CFG.*will not start.*CFG.*totem\.tokn/s);
  });

  it("reports votequorum and service keys that are read only at startup", async () => {
    const { nodes, daemons } = await pair();
    const QUORUM = "quorum {\nprovider: corosync_votequorum\nwait_for_all: 1\n}\n";
    for (const node of nodes) edit(node, "nodelist {", `${QUORUM}nodelist {`);
    for (const daemon of daemons) {
      await daemon.kill("SIGTERM");
    }
    const again = await startRing(nodes);
    const { cfg, cmap } = await clientOf(nodes[0]);
    const changed = "wait_for_all: 0\nlast_man_standing: 1\nallow_downscale: 0\nexpected_votes: 2\n";
    for (const node of nodes) {
      edit(node, "wait_for_all: 1\n", changed);
      edit(node, "nodelist {", "service {\nname: @corosync/lock\n}\nnodelist {");
    }
    await cfg.reload();
    expect((await cmap.get("config.reload_restart_keys")).value).toBe(
      "quorum.wait_for_all quorum.last_man_standing service",
    );
    for (const daemon of again) {
      for (const key of ["quorum.wait_for_all", "quorum.last_man_standing", "service"]) {
        await daemon.logged(`The change of ${key} takes effect at the next start`);
      }
    }
    for (const node of nodes) {
      edit(node, changed, "wait_for_all: 1\n");
      edit(node, "service {\nname: @corosync/lock\n}\n", "");
    }
    await cfg.reload();
    expect(await cmap.find("config.reload_restart_keys")).toBeUndefined();
  });

  it("keeps everything when the file of this node is wrong, and reports the error to the requesting client", async () => {
    const { nodes, daemons } = await pair();
    edit(nodes[0], "token: 1000", "token: 20");
    const { cfg, cmap } = await clientOf(nodes[0]);
    await expect(cfg.reload()).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    const reason =
      "The new configuration was refused: parse error in config: token must be at least 30 ms, but is 20 ms";
    await daemons[0]!.logged(reason);
    expect((await cmap.get("config.reload_error_message")).value).toBe(reason);
    await daemons[1]!.logged("Configuring link 0");
    edit(nodes[0], "token: 20", "junk");
    await expect(cfg.reload()).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    await daemons[0]!.logged(/The file was not reloaded: parser error: \S+:\d+: /);
  });

  it("changes key, cipher and hash on all nodes without losing the ring", async () => {
    const oldKey = randomBytes(256);
    const { nodes, daemons } = await pair((node) => {
      writeKey(node, oldKey);
      return `${TOTEM}\ncrypto_cipher: aes256\ncrypto_hash: sha256\nkeyfile: ${node.keyPath}`;
    });
    const formations = () => daemons.map(({ errors }) => errors.text.split("A new membership").length);
    const before = formations();
    for (const node of nodes) {
      edit(node, "crypto_cipher: aes256", "crypto_cipher: aes128");
      edit(node, "crypto_hash: sha256", "crypto_hash: sha512");
    }
    const newKey = randomBytes(256);
    for (const node of nodes) writeKey(node, newKey);
    const { cfg } = await clientOf(nodes[1]);
    await cfg.reload();
    for (const daemon of daemons) await daemon.logged("crypto reconfigured: aes128/sha512");
    await cfg.reload();
    expect((await cfg.nodeStatus(1)).reachable).toBe(true);
    expect(formations()).toEqual(before);
    // Running nodes would agree on the old suite as well; one that starts from the new files would not.
    await daemons[0]!.kill("SIGTERM");
    await (await start(nodes[0])).logged("Sync members[2]: 1 2");
  });

  it("ends a node at once with status 255, and records which node asked for it", async () => {
    const { nodes, daemons } = await pair();
    const { cfg } = await clientOf(nodes[0]);
    await cfg.kill(2, "test of kill");
    const { code, stderr } = await daemons[1]!.outcome;
    expect(code).toBe(255);
    expect(stderr).toMatch(/notice {2}\[CFG {3}\] Killed by node 1 : test of kill\n/);
    expect(stderr).not.toContain("Unloading all Corosync service engines");
    await expect(cfg.kill(9, "nobody")).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });

    await start(nodes[1]);
    const restarted = await clientOf(nodes[1]);
    await waitFor(async () =>
      expect((await restarted.membershipHistory())?.flatMap((one) => one.observations ?? [])).toContainEqual(
        expect.objectContaining({ kind: "previousExit", code: 255, killedBy: 1 }),
      ),
    );
  });

  it("shuts a node down with status 0, and notifies the others", async () => {
    const { nodes, daemons } = await pair();
    const { cfg } = await clientOf(nodes[1]);
    const tracking = await (await clientOf(nodes[1])).cfg.trackShutdown();
    let agree = false;
    tracking.on("shutdownTest", (test) => void test.reply(agree));
    await expect(cfg.tryShutdown()).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
    agree = true;
    const failure = new Promise((resolve) => tracking.on("error", resolve));
    await cfg.tryShutdown();
    expect(await failure).toMatchObject({ code: "CS_ERR_LIBRARY" });
    const { code, stderr } = await daemons[1]!.outcome;
    expect(code).toBe(0);
    const end = stderr.slice(stderr.indexOf("is stopping at an administrator's request"));
    expect(end).toMatch(
      /Unloading all Corosync service engines\.\n(?:.*\n)*.*Corosync Cluster Engine exiting normally\n$/,
    );
    await daemons[0]!.logged("notice  [CFG   ] Node 2 is stopping at an administrator's request");
  });

  it("adds and removes nodes of a live ring", async () => {
    const { nodes, daemons } = await pair();
    const text = readFileSync(nodes[0].configPath, "utf8");
    const second = /node \{\nnodeid: 2\n[^}]*\}\n/.exec(text)![0];
    writeFileSync(nodes[0].configPath, text.replace(second, ""));
    const { cfg } = await clientOf(nodes[0]);
    await cfg.reload();
    await daemons[0]!.logged(/Removed the udpu peer \S+\.2/);
    await daemons[0]!.logged("Sync left[1]: 2");
    await expect(cfg.nodeAddresses(2)).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
    writeFileSync(nodes[0].configPath, text);
    await cfg.reload();
    await waitFor(async () => expect((await cfg.nodeStatus(2)).reachable).toBe(true));
  });
});
