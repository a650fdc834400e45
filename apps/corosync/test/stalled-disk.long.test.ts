import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { DaemonProcess, READY, Sandbox, twoNodes } from "./daemon-process.ts";

const PATH_KEY = "runtime.state_dir.stalled_path";
const SINCE_KEY = "runtime.state_dir.stalled_since";

/** Makes writes to a file hang, as on a stalled disk: opening a FIFO waits for a reader. Returns what ends that. */
function stall(path: string): () => void {
  rmSync(path, { force: true });
  execFileSync("mkfifo", [path]);
  return () => {
    renameSync(path, `${path}.fifo`);
    const reader = openSync(`${path}.fifo`, constants.O_RDONLY | constants.O_NONBLOCK);
    onTestFinished(() => closeSync(reader));
  };
}

async function start(sandbox: Sandbox) {
  const daemon = new DaemonProcess(["-f", ...sandbox.args]);
  onTestFinished(async () => {
    await daemon.kill("SIGKILL");
    sandbox.remove();
  });
  await daemon.logged(READY);
  return daemon;
}

it("answers, names the disk and is not quorate while the ring id cannot be written; then rejoins", async () => {
  const sandboxes = twoNodes(() => "transport: udpu\ntoken: 1000");
  const [first, second] = sandboxes;
  for (const { configPath } of sandboxes)
    appendFileSync(configPath, "quorum {\nprovider: corosync_votequorum\ntwo_node: 1\n}\n");
  const [healthy, stalled] = await Promise.all([start(first), start(second)]);
  await stalled.logged("Members[2]: 1 2");
  const path = join(second.stateDirectory, "ringid_2");
  const resume = stall(path);
  const beforeMs = Date.now();
  const other = await connect({ socketDirectory: first.path });
  onTestFinished(() => other.close());
  await other.cmap.set("runtime.force_gather", "str", "yes");

  await stalled.logged(`The state directory is stalled: a write to ${path} has not finished after `);
  expect(stalled.errors.text).toMatch(/ s\. Check \S+ \(\S+, mounted on \/\S*\)\. /);
  await healthy.logged("Members left: 2");
  const cluster = await connect({ socketDirectory: second.path });
  onTestFinished(() => cluster.close());
  expect(await cluster.cmap.get(PATH_KEY)).toMatchObject({ type: "str", value: path });
  expect((await cluster.cmap.get(SINCE_KEY)).value).toBeGreaterThanOrEqual(beforeMs);
  // With two_node each node alone would be quorate. Only the one that works may be.
  expect(await cluster.quorum.isQuorate()).toBe(false);
  expect((await cluster.votequorum.information()).quorate).toBe(false);
  expect(await other.quorum.isQuorate()).toBe(true);
  stalled.signal("SIGUSR2");
  await stalled.logged(
    `Can't write flight data: the disk of the state directory ${second.stateDirectory} is not responding`,
  );

  resume();
  await stalled.logged(`The stalled write to ${path} has ended after `);
  await waitFor(async () => expect(await cluster.quorum.isQuorate()).toBe(true));
  await healthy.logged(/Members left: 2[\s\S]*Members joined: 2/);
  expect([await cluster.cmap.find(PATH_KEY), await cluster.cmap.find(SINCE_KEY)]).toEqual([
    undefined,
    undefined,
  ]);
  expect(readFileSync(path).readBigUInt64LE()).toBeGreaterThan(0);

  // A signal ends the daemon although a thread of it is still waiting.
  stall(path);
  await other.cmap.set("runtime.force_gather", "str", "yes");
  await waitFor(async () => expect(await cluster.cmap.find(PATH_KEY)).toBeDefined());
  stalled.signal("SIGTERM");
  expect((await stalled.outcome).stderr).toContain("Corosync Cluster Engine exiting normally");
  expect([stalled.child.exitCode, existsSync(second.pidPath)]).toEqual([0, false]);
});

it("starts, forms rings and stops while the membership history hangs", async () => {
  const sandbox = new Sandbox();
  stall(join(sandbox.stateDirectory, "membership_history_1"));
  const daemon = await start(sandbox);
  const cluster = await connect({ socketDirectory: sandbox.path });
  onTestFinished(() => cluster.close());
  await cluster.cmap.set("runtime.force_gather", "str", "yes");
  await waitFor(async () => expect(await cluster.membershipHistory()).toHaveLength(2));
  daemon.signal("SIGTERM");
  expect((await daemon.outcome).stderr).toContain("Corosync Cluster Engine exiting normally");
});
