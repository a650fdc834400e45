import { CmapClient } from "@corosync/cmap";
import { soleConnection } from "@corosync/engine";
import { startLoad } from "@corosync/pload/internal";
import { expect, it } from "vitest";
import { PROFILES, runSimulation, type SimulationOptions } from "../src/internal.ts";

type Workload = NonNullable<SimulationOptions["workload"]>;

const SERVICES = ["cfg", "cmap", "cpg", "mon", "pload", "quorum", "votequorum", "wd"];
const LOAD = 200;

it("all services of the daemon run on the nodes, and do their work in virtual time", async () => {
  const seen: string[] = [];
  const workload: Workload = {
    engines: () => [],
    start: () => undefined,
    end: () => undefined,
    settled: async (cluster) => {
      const { ids } = cluster;
      const { scheduler } = cluster.context;
      const pass = (ms: number) => scheduler.runUntil(scheduler.nowMs + ms);
      for (const id of ids) {
        const keys = [...cluster.node(id).executive.map.keys("runtime.services.")];
        const names = keys.filter((key) => key.endsWith(".service_id")).map((key) => key.split(".")[2]);
        expect(names.sort()).toEqual(SERVICES);
      }
      /** Advances virtual time until a client call of at most three requests has its result. */
      const answer = async <T>(asked: Promise<T>): Promise<T> => {
        for (let request = 0; request < 3; request++) {
          scheduler.settlePromises();
          await pass(50);
        }
        return asked;
      };
      const cmap = new CmapClient(soleConnection(await answer(cluster.node(1).open("cmap"))));
      const tracking = await answer(cmap.track("resources.system.load_15min.state"));
      tracking.on("modify", ({ value }) => seen.push(String(value?.value)));
      // The simulated machines have a load of 0.5.
      await answer(cmap.set("resources.system.load_15min.max", "str", "0.4"));
      const { map } = cluster.node(2).executive;
      map.setString("resources.system.load_15min.recovery", "reboot");
      map.setString("resources.system.load_15min.max", "0.4");
      await answer(startLoad(cmap, { count: LOAD, bytes: 500 }));
      await pass(2000);
      for (const id of ids.slice(1)) {
        const received = cluster.node(id).executive.map.u64("runtime.services.pload.1.rx");
        // More messages may have been under way when the load ended.
        expect(received).toBeGreaterThanOrEqual(BigInt(LOAD));
      }
      // The watchdog service polls every 6 seconds.
      await pass(12_000);
    },
  };
  const { violation, counts } = await runSimulation({
    seed: 3,
    nodeCount: 3,
    durationMs: 2000,
    profile: PROFILES.calm,
    workload,
  });
  expect(violation).toBeNull();
  expect(seen).toEqual(["running", "failed"]);
  // As in C, pload ends the node that started the load. The watchdog service ends the overloaded node.
  expect(counts.restarts).toBe(2);
});
