/** The administrator's tools, and `health`, on nodes that were opened with `self` and `peers`. */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, expect, it } from "vitest";
import { freePeers } from "./free-ports.ts";
import { INSTANCE, Instance } from "./start-instance.ts";

const folder = mkdtempSync(join(tmpdir(), "embedded-tools-"));
const env = { PATH: process.env["PATH"], COROSYNC_SOCKET_DIR: join(folder, "0/sockets") };
const instances: Instance[] = [];
let peers: string[];

const program = (name: string) =>
  join(import.meta.dirname, `../../../../apps/tools/bin/corosync-${name}.cjs`);

async function tool(name: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [program(name), ...args], { env })).stdout;
}

function start(list: readonly string[], i: number, name: string, secret: string): Instance {
  const stateDirectory = join(folder, name);
  const env = { CLUSTER_SECRET: secret.repeat(32), COROSYNC_SOCKET_DIR: join(stateDirectory, "sockets") };
  const instance = new Instance([process.execPath, INSTANCE], {
    self: list[i]!,
    peers: list,
    stateDirectory,
    env,
  });
  instances.push(instance);
  return instance;
}

const expectHealth = (instance: Instance, health: object) =>
  waitFor(async () => expect(await instance.call("health")).toMatchObject(health));

beforeAll(async () => {
  peers = await freePeers(2);
  await Promise.all(peers.map((_, i) => expectHealth(start(peers, i, `${i}`, "a"), { ready: true })));
});
afterAll(async () => {
  await Promise.all(instances.map((instance) => instance.kill()));
  rmSync(folder, { recursive: true });
});

it("shows the cluster in corosync-quorumtool, corosync-cfgtool and corosync-cmapctl", async () => {
  const [quorum, status, keys] = await Promise.all([
    tool("quorumtool"),
    tool("cfgtool", "-s"),
    tool("cmapctl", "nodelist."),
  ]);
  expect(quorum).toMatch(/^Nodes: +2\n(.*\n)*Quorate: +Yes$/m);
  expect(status).toContain("transport udpu");
  for (const peer of peers) expect(keys).toContain(`.name (str) = ${peer}\n`);
});

it("is examined by corosync-doctor, which looks for no corosync.conf", async () => {
  // On a busy machine the doctor may rightly find a problem, and exit with 1.
  const report: string = await tool("doctor", "--all").catch(({ stdout }) => stdout);
  expect(report).toContain("2 of 2 nodes");
  expect(report).not.toContain("/etc/corosync");
});

it("shows the cluster on the page of corosync-exporter, and in its metrics", async () => {
  const args = ["--ui", "--json", "--listen", "127.0.0.1:0"];
  await using exporter = new LabProcess([process.execPath, program("exporter"), ...args], { env });
  const line = await exporter.waitForLog(/^/);
  const { metricsUrl, pageUrl } = JSON.parse(line);
  expect(await (await fetch(metricsUrl)).text()).toContain(`node="${peers[1]}"} 1\n`);
  let feed = "";
  for await (const chunk of (await fetch(`${pageUrl}live`)).body!) {
    feed += Buffer.from(chunk);
    if (peers.every((peer) => feed.includes(peer))) break;
  }
  expect(feed).toContain('"quorate":true');
});

it("names the absent peer and the wrong secret in health, until the node's thread ends", async () => {
  const pair = await freePeers(2);
  const one = start(pair, 0, "b", "b");
  start(pair, 1, "c", "c");
  const reasons = [`there is no quorum; waiting for ${pair[1]}`, expect.stringMatching(/^secret: /)];
  await expectHealth(one, { live: true, ready: false, reasons: expect.arrayContaining(reasons) });
  await one.call("kill");
  await expectHealth(one, { live: false, ready: false });
});
