// @module-tag slow
import { CfgClient } from "@corosync/cfg";
import { soleConnection } from "@corosync/engine";
import { assert, expect, it, vi } from "vitest";
import { formed } from "../src/checkers/liveness-checker.ts";
import type { Cluster } from "../src/cluster.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";
import { type ClusterSettings, configurationText } from "../src/node/configuration-text.ts";
import { NodeKnet } from "../src/node/node-knet.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";

/** Runs three nodes on two encrypted links, and then the scenario. Returns the nodes' log lines. */
async function run(scenario: (cluster: Cluster) => Promise<void>): Promise<readonly string[]> {
  const log: string[] = [];
  const { violation } = await runSimulation({
    seed: 1,
    nodeCount: 3,
    durationMs: 500,
    profile: { ...PROFILES.calm, links: 2, encryption: 1, load: 0, tokenTimeoutMs: 1000 },
    workload: { engines: () => [], start: () => undefined, end: () => undefined, settled: scenario },
    check: ({ kind, nodeId, text }: TraceEvent) => {
      if (kind === "log") log.push(`${nodeId} ${text}`);
    },
  });
  expect(violation).toBeNull();
  return log;
}

async function pass({ context: { scheduler } }: Cluster, ms: number): Promise<void> {
  scheduler.settlePromises();
  await scheduler.runUntil(scheduler.nowMs + ms);
}

function write(cluster: Cluster, ids: readonly number[], change: Partial<ClusterSettings>): void {
  const text = configurationText({ ...cluster.context.settings, ...change });
  for (const id of ids) cluster.disk(id).configuration = text;
}

/** Asks node 1 for a reload, and checks that the ring does not change meanwhile. */
async function reload(cluster: Cluster): Promise<void> {
  const { configurations } = cluster.context.checks;
  const connecting = cluster.node(1).open("cfg");
  const reloading = connecting.then((connection) => new CfgClient(soleConnection(connection)).reload());
  for (let turn = 0; turn < 3; turn++) await pass(cluster, 500);
  await reloading;
  expect(cluster.context.checks.configurations).toBe(configurations);
}

it("runs the daemon's reload, which changes the ring and reports what needs a restart", async () => {
  await run(async (cluster) => {
    const quorum = { ...cluster.context.settings.quorum, switches: new Set(["allow_downscale"] as const) };
    write(cluster, cluster.ids, { tokenTimeoutMs: 1500, quorum });
    await reload(cluster);
    for (const { daemon, executive } of cluster.nodes) {
      expect(daemon.ringConfig.tokenTimeoutMs).toBe(1500);
      expect(executive.map.string("config.reload_restart_keys")).toBe("quorum.allow_downscale");
    }
  });
});

it("applies a knet_mtu that is written to the map, until it is deleted", async () => {
  await run(async (cluster) => {
    const { map } = cluster.node(1).executive;
    const { transport } = cluster.node(1).daemon.ring;
    assert(transport instanceof NodeKnet);
    const mtuBytes = () => transport.core.dataMtuBytes;
    await pass(cluster, 3000);
    const discovered = mtuBytes();
    expect(discovered).toBeGreaterThan(1200);
    map.setNumber("totem.knet_mtu", "u32", 1200);
    await pass(cluster, 3000);
    expect(mtuBytes()).toBeLessThan(1200);
    map.delete("totem.knet_mtu");
    await pass(cluster, 3000);
    expect(mtuBytes()).toBe(discovered);
  });
});

it("passes a reloaded block_unlisted_ips and downcheck to the transport", async () => {
  await run(async (cluster) => {
    const [setBlockUnlistedIps, setDowncheckMs] = [vi.fn(), vi.fn()];
    Object.assign(cluster.node(1).daemon.ring.transport, { setBlockUnlistedIps, setDowncheckMs });
    const text = configurationText(cluster.context.settings);
    cluster.disk(1).configuration = text.replace("totem {", "totem {\nblock_unlisted_ips: no\ndowncheck: 77");
    await reload(cluster);
    expect(setBlockUnlistedIps).toHaveBeenLastCalledWith(false);
    expect(setDowncheckMs).toHaveBeenLastCalledWith(77);
  });
});

it("warns once of keys that corosync-qdevice reads only at its start", async () => {
  await run(async (cluster) => {
    const warning = () => cluster.node(1).executive.map.string("config.reload_warning");
    write(cluster, cluster.ids, { quorum: { ...cluster.context.settings.quorum, deviceVotes: 1 } });
    await reload(cluster);
    expect(warning()).toContain("quorum.device.model to take effect, restart corosync-qdevice on all nodes");
    await reload(cluster);
    expect(warning()).toBeUndefined();
  });
});

it("runs the daemon's key change: the ring stays, and only the new key is accepted afterwards", async () => {
  const log = await run(async (cluster) => {
    const restart = async (keyVersion: number) => {
      cluster.node(3).crash();
      write(cluster, [3], { keyVersion });
      await cluster.start(3);
    };
    write(cluster, cluster.ids, { keyVersion: 1 });
    await reload(cluster);
    await restart(0);
    await pass(cluster, 6000);
    expect(cluster.nodes.map(({ totem }) => totem.members)).toEqual([[1, 2], [1, 2], [3]]);
    await restart(1);
    await formed(cluster, [cluster.ids]);
  });
  expect(log.filter((line) => line.includes("crypto reconfigured")).sort()).toEqual(
    [1, 2, 3].map((id) => `${id} crypto reconfigured: aes128/sha1`),
  );
});
