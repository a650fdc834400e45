import { readFileSync, writeFileSync } from "node:fs";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { createClusterFolder } from "./cluster-folder.ts";
import { LocalCluster } from "./local-cluster.ts";

/** Starts one node, whose daemon only writes this log. `shown` collects what the user is told about the ring. */
async function startCluster(log: readonly string[] = []) {
  const folder = await createClusterFolder(1, false);
  onTestFinished(() => folder.remove());
  const daemonEntryPath = `${folder.nodes[0]!.configPath}.mjs`;
  const script = `console.error(${JSON.stringify(log.join("\n"))}); process.on("message", () => {}).send({ ready: true });`;
  writeFileSync(daemonEntryPath, script);
  const shown: string[] = [];
  const ignore = async () => undefined;
  const cluster = new LocalCluster({
    layouts: folder.nodes,
    daemonEntryPath,
    hasServices: true,
    join: async () => ({ say: ignore, close: ignore }),
    event: (_node, kind, text) => kind === "ring" && shown.push(text),
    delivered: ignore,
    groupChanged: ignore,
    started: ignore,
    ended: ignore,
  });
  onTestFinished(() => cluster.close());
  await cluster.start();
  return { cluster, shown };
}

it("shows the beginning and the end of a quarantine, and nothing else of a daemon's log", {
  tags: "slow",
}, async () => {
  const wanted = ["This node is quarantined by the majority.", "Node 3 is no longer quarantined."];
  const log = ["left: node 3 (quarantined until it is stable)", ...wanted].map(
    (text) => `notice [TOTEM ] ${text}`,
  );
  const { shown } = await startCluster(log);
  await waitFor(() => expect(shown).toEqual(wanted));
});

it("leaves no daemon running when it is closed during a restart", { tags: "slow" }, async () => {
  const { cluster } = await startCluster();
  await Promise.all([cluster.restart(1), cluster.close()]);
  expect(cluster.describe()).toEqual([expect.stringContaining("not running")]);
});

it("survives changes of the network before it has noticed that a daemon is dead", { tags: "slow" }, async ({
  task,
}) => {
  const { cluster } = await startCluster();
  const pid = /process (\d+)/.exec(cluster.describe()[0]!)![1];
  const isDead = () => /State:\tZ.*Threads:\t1\n/s.test(readFileSync(`/proc/${pid}/status`, "latin1"));
  cluster.killNow();
  // Waiting in the event loop would let the cluster notice. Outside it, vitest cannot apply the time limit.
  const deadlineMs = performance.now() + task.timeout;
  while (!isDead()) expect(performance.now(), "the daemon is still running").toBeLessThan(deadlineMs);
  cluster.setLink(1, false);
  cluster.heal();
  expect(await cluster.broken).toBe("the daemon of node 1 was killed by SIGKILL");
});
