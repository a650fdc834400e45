import { waitFor } from "@corosync/lab-process";
import { Registry } from "prom-client";
import { expect, it, onTestFinished, vi } from "vitest";
import { connectNode } from "../src/embedded-cluster.ts";
import { startNode } from "../src/start-node.ts";
import { memoryRing } from "./memory-ring.ts";

const patiently = { timeoutMs: 20_000 };

/** Starts a node. `publish` sets keys as the engine of a service "jobs" does. */
async function start() {
  const { options } = memoryRing(1);
  const warnings: string[] = [];
  const { map, open, leave } = await startNode(
    { ...options, nodeId: 1 },
    { warn: (text) => warnings.push(text) },
  );
  const cluster = await connectNode({ open }, { end: leave, stateDirectory: options.ringIdDirectory });
  onTestFinished(() => cluster.close());
  await waitFor(() => cluster.quorum.isQuorate());
  const publish = (fields: Record<string, string | number>) => {
    for (const [field, value] of Object.entries(fields)) {
      const key = `runtime.defined_services.jobs.${field}`;
      if (typeof value === "string") map.setString(key, value);
      else map.setNumber(key, "u32", value);
    }
  };
  publish({ state: "serving", version: 2, declared_version: 3, bytes: 400, errors: 5 });
  return { cluster, publish, warnings };
}

it.each(["serving", "synchronizing"])(
  "is ready while a service is %s, even with a problem",
  async (state) => {
    const { cluster, publish } = await start();
    const problem = "The nodes differed.";
    publish({ state, problem });
    expect(await cluster.health(patiently)).toEqual({
      live: true,
      ready: true,
      reasons: [],
      services: [
        { name: "jobs", state, version: 2, declaredVersion: 3, bytes: 400, errors: 5, reason: null, problem },
      ],
    });
  },
);

it.each(["joining", "waiting", "stopped"])("is live but not ready while a service is %s", async (state) => {
  const { cluster, publish } = await start();
  publish({ reason: "Start node 2.", state });
  expect(await cluster.health(patiently)).toMatchObject({
    live: true,
    ready: false,
    reasons: [`the service "jobs" is ${state}: Start node 2.`],
  });
});

it("is ready with a warning while a service is inactive", async () => {
  const { cluster, publish } = await start();
  publish({ reason: "Load it on more nodes.", state: "inactive" });
  expect(await cluster.health(patiently)).toMatchObject({
    ready: true,
    warnings: ['the service "jobs" is inactive: Load it on more nodes.'],
  });
});

it("is not ready if the services cannot be read", async () => {
  const { cluster } = await start();
  vi.spyOn(cluster.cmap, "find").mockRejectedValue(new Error("refused"));
  expect(await cluster.health(patiently)).toMatchObject({
    ready: false,
    reasons: ["the status of the services could not be read: refused"],
  });
});

it("has metrics for each service", async () => {
  const { cluster, publish } = await start();
  publish({ problem: "The nodes differed." });
  const registry = new Registry();
  cluster.registerMetrics(registry);
  expect((await registry.metrics()).match(/^corosync_service_.*/gm)).toEqual([
    'corosync_service_state{service_name="jobs",state="serving"} 1',
    'corosync_service_state{service_name="jobs",state="synchronizing"} 0',
    'corosync_service_state{service_name="jobs",state="joining"} 0',
    'corosync_service_state{service_name="jobs",state="waiting"} 0',
    'corosync_service_state{service_name="jobs",state="inactive"} 0',
    'corosync_service_state{service_name="jobs",state="stopped"} 0',
    'corosync_service_version{service_name="jobs"} 2',
    'corosync_service_declared_version{service_name="jobs"} 3',
    'corosync_service_size_bytes{service_name="jobs"} 400',
    'corosync_service_problem{service_name="jobs"} 1',
    'corosync_service_errors_total{service_name="jobs"} 5',
  ]);
});

it("warns once of each problem of a service, and of its stop", async () => {
  const { publish, warnings } = await start();
  publish({ problem: "First.", reason: "Start node 2.", state: "waiting" });
  publish({ problem: "First." });
  publish({ problem: "Second.", reason: "It hung.", state: "stopped" });
  publish({ state: "stopped", bytes: 0 });
  expect(warnings).toEqual([
    'The service "jobs" on node 1 has a problem: First.',
    'The service "jobs" on node 1 has a problem: Second.',
    'The service "jobs" on node 1 has stopped: It hung.',
  ]);
});

it("lets clients force a service, but not change its status", async () => {
  const { cmap } = (await start()).cluster;
  await cmap.set("runtime.force_service.jobs", "u8", 1);
  await expect(cmap.set("runtime.defined_services.jobs.state", "str", "stopped")).rejects.toThrow(
    "CS_ERR_ACCESS",
  );
});
