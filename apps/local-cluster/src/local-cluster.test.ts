import { writeFileSync } from "node:fs";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { createClusterFolder } from "./cluster-folder.ts";
import { LocalCluster } from "./local-cluster.ts";

it("shows the beginning and the end of a quarantine, and nothing else of a daemon's log", async () => {
  const wanted = ["This node is quarantined by the majority.", "Node 3 is no longer quarantined."];
  const log = ["left: node 3 (quarantined until it is stable)", ...wanted].map(
    (text) => `notice [TOTEM ] ${text}`,
  );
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
    join: async () => ({ say: ignore, close: ignore }),
    event: (_node, kind, text) => kind === "ring" && shown.push(text),
    delivered: ignore,
    groupChanged: ignore,
    started: ignore,
    ended: ignore,
  });
  onTestFinished(() => cluster.close());
  await cluster.start();
  await waitFor(() => expect(shown).toEqual(wanted));
});
