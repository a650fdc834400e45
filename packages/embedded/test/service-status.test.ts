import { waitFor } from "@corosync/lab-process";
import { defineService } from "@corosync/service";
import { Registry } from "@prometheus-io/client";
import { expect, it, onTestFinished, vi } from "vitest";
import { connectNode } from "../src/embedded-cluster.ts";
import { startNode } from "../src/start-node.ts";
import { memoryRing } from "./memory-ring.ts";

const patiently = { timeoutMs: 20_000 };

const jobs = defineService({
  name: "jobs",
  id: 20,
  requireQuorum: true,
  initial: () => ({ count: 0 }),
  commands: {
    add: (state) => ++state.count,
    failLater: (_state, _argument, { timers }) => timers.set("key", 0, "fail", undefined),
  },
  timerCommands: {
    fail() {
      throw new Error("no room");
    },
  },
  queries: { count: (state) => state.count },
});

/** Starts a node with the service "jobs". `publish` overrides fields of the service's status. */
async function start() {
  const { options } = memoryRing(1);
  const warnings: string[] = [];
  const { node, open, leave } = await startNode(
    { ...options, nodeId: 1, services: [jobs] },
    { warn: (text) => warnings.push(text) },
  );
  const cluster = await connectNode({ open }, { end: leave, stateDirectory: options.ringIdDirectory });
  onTestFinished(() => cluster.close());
  await waitFor(async () => expect(await cluster.serviceStatus()).toMatchObject([{ state: "serving" }]));
  const status = node.executive.serviceStatus()[0]!;
  const publish = (fields: object) =>
    vi
      .spyOn(node.executive, "serviceStatus")
      .mockReturnValue([{ ...status, version: 2, declaredVersion: 3, bytes: 400, errors: 5, ...fields }]);
  return { cluster, publish, warnings };
}

it("reports the status of a service to a client, with the calls that the client has made", async () => {
  const { cluster } = await start();
  await cluster.service(jobs).add();
  expect(await cluster.serviceStatus()).toMatchObject([
    {
      ...{ name: "jobs", id: 20, state: "serving", applied: 2, members: [{ nodeId: 1, stored: 2 }] },
      operations: [
        { name: "add", kind: "command", calls: 1, errors: 0, latency: { count: 1 } },
        { name: "failLater", kind: "command", calls: 0 },
        { name: "count", kind: "query", calls: 0 },
      ],
    },
  ]);
});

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
  const { cluster, publish } = await start();
  publish({ version: "malformed" });
  expect(await cluster.health(patiently)).toMatchObject({
    ready: false,
    reasons: [expect.stringMatching(/^the status of the services could not be read: .*CS_ERR_MESSAGE_ERROR/)],
  });
});

it("has metrics for each service", async () => {
  const { cluster, publish } = await start();
  publish({ problem: "The nodes differed." });
  const registry = new Registry();
  cluster.registerMetrics(registry);
  expect((await registry.metrics()).match(/^corosync_service_.*/gm)).toEqual(
    expect.arrayContaining([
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
      'corosync_service_calls_total{service_name="jobs",operation="add"} 0',
      'corosync_service_call_duration_seconds_bucket{service_name="jobs",operation="add",le="+Inf"} 0',
    ]),
  );
});

it("warns of a service's problem", async () => {
  const { cluster, warnings } = await start();
  await cluster.service(jobs).failLater();
  await waitFor(() =>
    expect(warnings).toEqual([
      expect.stringMatching(/^The service "jobs" on node 1 has a problem: .*no room/),
    ]),
  );
});

it("lets clients force a service, but not change its status", async () => {
  const { cmap } = (await start()).cluster;
  await cmap.set("runtime.force_service.jobs", "u8", 1);
  await expect(cmap.set("runtime.defined_services.jobs.state", "str", "stopped")).rejects.toThrow(
    "CS_ERR_ACCESS",
  );
});
