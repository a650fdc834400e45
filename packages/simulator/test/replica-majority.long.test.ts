import { soleConnection } from "@corosync/engine";
import { QuorumDevice } from "@corosync/votequorum/internal";
import { expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import type { Fault } from "../src/index.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";
import { PLAIN_QUORUM, type QuorumSettings, type QuorumSwitch } from "../src/node/quorum-settings.ts";
import { ReplicaWorkload } from "../src/workloads/replica-workload.ts";

const SPLIT_MS = 3000;
const LOOK_MS = 8000;
const END_MS = 10_000;

/** Notes which nodes are quorate and which replicas are writable, well after the network has split. */
class WatchedWorkload extends ReplicaWorkload {
  lookMs = LOOK_MS;
  seen = {};
  quorateRings = 0;

  override start(cluster: Cluster): void {
    super.start(cluster);
    const { scheduler, settings } = cluster.context;
    if (settings.quorum.deviceVotes !== undefined)
      for (const nodeId of cluster.ids) runDevice(cluster, nodeId).catch((error) => this.failed(error));
    scheduler.queue.after(this.lookMs, () => {
      const quorate = cluster.ids.filter((id) => cluster.node(id).executive.quorum.quorate);
      this.quorateRings = new Set(quorate.map((id) => cluster.node(id).executive.quorum.view.join())).size;
      this.seen = { quorate, writable: this.writableNodes };
    });
  }
}

/** A quorum device that gives its votes to the side of node 1. */
async function runDevice(cluster: Cluster, nodeId: number): Promise<void> {
  const { scheduler } = cluster.context;
  const node = cluster.node(nodeId);
  const pause = (ms: number) =>
    new Promise<void>((resolve) => {
      scheduler.queue.after(ms, () => {
        scheduler.settlePromises();
        resolve();
      });
    });
  await pause(SPLIT_MS / 2);
  const device = await QuorumDevice.register(soleConnection(await node.open("votequorum")), "arbiter");
  for await (const event of device.events)
    if (event.type === "members") await device.poll(event.members.includes(1), event.ringId);
}

it.each<[string, number, Partial<QuorumSettings>, number[], number[]]>([
  ["three nodes", 3, {}, [2, 3], [2, 3]],
  ["two nodes with two_node", 2, { switches: new Set(["two_node"]) }, [1, 2], []],
  ["two nodes with a quorum device", 2, { deviceVotes: 1 }, [1], []],
  ["three nodes with a quorum device that prefers the minority", 3, { deviceVotes: 2 }, [1], [2, 3]],
])(
  "counts nodes and not the votes of the quorum when node 1 is cut off: %s",
  async (_, nodeCount, settings, quorate, writable) => {
    const workload = new WatchedWorkload(1, 30, { deaths: 0 });
    const split: Fault = { kind: "partition", atMs: SPLIT_MS, sides: [[1]], forMs: LOOK_MS + 500 - SPLIT_MS };
    const { violation } = await runSimulation({
      seed: 1,
      nodeCount,
      durationMs: END_MS,
      profile: { ...PROFILES.calm, tokenTimeoutMs: 1000 },
      quorum: { ...PLAIN_QUORUM, ...settings },
      faults: [split],
      workload,
    });
    expect(violation).toBeNull();
    expect(workload.seen).toEqual({ quorate, writable });
    expect(workload.checker.acknowledged).toBeGreaterThan(100);
    expect(workload.checker.excused).toBe(0);
  },
);

it.each<[string, number, QuorumSwitch[], string | null, number[][][], number[]]>([
  ["last_man_standing", 5, ["last_man_standing"], null, [[[4, 5]], [[3], [4, 5]], [[1, 2]]], [3, 4, 5]],
  ["a list of tie breakers", 4, ["auto_tie_breaker"], "1 3", [[[3], [4]], [[1, 2]]], []],
  [
    "a tie breaker with wait_for_all",
    5,
    ["auto_tie_breaker", "wait_for_all"],
    null,
    [[[3]], [[1, 3]]],
    [2, 4, 5],
  ],
])(
  "stays safe while two rings are quorate through %s",
  async (_, nodeCount, switches, tieBreakerNode, splits, writable) => {
    const stepMs = LOOK_MS - SPLIT_MS;
    const workload = new WatchedWorkload(1, 30, { deaths: 0 });
    workload.lookMs = SPLIT_MS + splits.length * stepMs - 1;
    const { violation } = await runSimulation({
      seed: 1,
      nodeCount,
      durationMs: workload.lookMs + END_MS - LOOK_MS,
      profile: { ...PROFILES.calm, tokenTimeoutMs: 1000 },
      quorum: { ...PLAIN_QUORUM, switches: new Set(switches), tieBreakerNode },
      faults: splits.map((sides, i) => ({
        kind: "partition",
        atMs: SPLIT_MS + i * stepMs,
        sides,
        forMs: stepMs,
      })),
      workload,
    });
    expect(violation).toBeNull();
    expect(workload.seen).toMatchObject({ writable });
    expect(workload.quorateRings).toBe(2);
    expect(workload.checker.acknowledged).toBeGreaterThan(100);
    expect(workload.checker.excused).toBe(0);
  },
);
