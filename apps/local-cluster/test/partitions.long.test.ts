import { daemonEntryPath } from "@corosync/daemon";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { joinChat } from "../src/chat.ts";
import { type ClusterFolder, createClusterFolder } from "../src/cluster-folder.ts";
import { LocalCluster } from "../src/local-cluster.ts";

let folder: ClusterFolder;
let cluster: LocalCluster;
let events: string[];
let delivered: string[];
beforeEach(async () => {
  folder = await createClusterFolder(3, false);
  events = [];
  delivered = [];
  cluster = new LocalCluster({
    layouts: folder.nodes,
    daemonEntryPath,
    join: joinChat,
    event: (node, kind, text) => events.push(`${node} ${kind} ${text}`),
    delivered: (node, from, text) => delivered.push(`${node}<${from} ${text}`),
    groupChanged: () => undefined,
    started: () => undefined,
    ended: () => undefined,
  });
});
afterEach(async () => {
  await cluster.close();
  folder.remove();
});

/** Waits until each node sees the given members, one string per node. "-" means that the node is not running. */
function sees(...members: readonly string[]): Promise<void> {
  return waitFor(() => {
    const found = cluster.describe().map((line) => {
      return /members: ([\d ]*?) {2}group: ([\d ]*)$/.exec(line)?.slice(1).join(" / ") ?? "-";
    });
    expect(found).toEqual(members.map((one) => (one === "-" ? one : `${one} / ${one}`)));
  });
}

describe("a cluster under partitions and crashes", () => {
  it("delivers messages within each partition, and to all nodes after healing", async () => {
    await cluster.start();
    await sees("1 2 3", "1 2 3", "1 2 3");

    cluster.partition([[1, 2], [3]]);
    await sees("1 2", "1 2", "3");
    await cluster.say(2, "here");
    await cluster.say(3, "there");
    await waitFor(() => {
      expect([...delivered].sort()).toEqual(["1<2 here", "2<2 here", "3<3 there"]);
    });

    cluster.heal();
    await sees("1 2 3", "1 2 3", "1 2 3");
    await cluster.say(1, "again");
    await waitFor(() => {
      expect(delivered.slice(3).sort()).toEqual(["1<1 again", "2<1 again", "3<1 again"]);
    });
  });

  it("continues without a killed or stopped node, and lets it rejoin", async () => {
    await cluster.start();
    await sees("1 2 3", "1 2 3", "1 2 3");

    await cluster.kill(3);
    expect(events).toContainEqual(expect.stringMatching(/^1 ring the ring stalled for \d{3,} ms$/));
    await sees("1 2", "1 2", "-");
    await expect(cluster.say(3, "x")).rejects.toThrow("node 3 is not running");
    await expect(cluster.kill(3)).rejects.toThrow("node 3 is not running");
    await cluster.restart(3);
    await sees("1 2 3", "1 2 3", "1 2 3");

    await cluster.stop(1);
    await sees("-", "2 3", "2 3");
    expect(events).toContain("1 stop the daemon exited with code 0");
    expect(events.filter((event) => event.split(" ")[1] === "error")).toEqual([]);
  });
});
