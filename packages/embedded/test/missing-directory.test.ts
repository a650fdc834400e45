/** No way of starting a node lets a service with `requireQuorum` forget its data unless the program has asked for that. */
import { join } from "node:path";
import { createExecutive, LocalRing, startExecutive } from "@corosync/executive";
import { defineService } from "@corosync/service";
import { createRing } from "@corosync/totem";
import { afterEach, describe, expect, it, vi } from "vitest";
import { openCluster } from "../src/index.ts";
import { openTestCluster } from "../src/testing.ts";
import { memoryRing, temporaryDirectory } from "./memory-ring.ts";

const COUNTER = {
  name: "counter",
  id: 20,
  initial: () => ({ last: 0 }),
  commands: { next: (state) => ++state.last },
};
const service = defineService({ ...COUNTER, requireQuorum: true });
const merging = defineService({ ...COUNTER, merge: ([first]) => first.state });
const refusal = (advice: string) =>
  new RegExp(`^The service counter would lose acknowledged commands when this node restarts\\. .*${advice}`);

afterEach(() => vi.unstubAllEnvs());

describe("a cluster of one without a directory", () => {
  it("refuses the service in production", async () => {
    vi.stubEnv("NODE_ENV", "production");
    await expect(openCluster({ services: [service] })).rejects.toThrow(refusal("stateDirectory: false"));
  });

  it.each([
    ["outside production", "development", { services: [service] }],
    ["if stateDirectory is false", "production", { services: [service], stateDirectory: false }],
    ["if the service has no requireQuorum", "production", { services: [merging] }],
  ])("runs the service %s", async (_, environment, options) => {
    vi.stubEnv("NODE_ENV", environment);
    await using cluster = await openCluster(options);
    expect(await cluster.service(service).next()).toBe(1);
  });
});

it("a test cluster runs the service in production too", async () => {
  vi.stubEnv("NODE_ENV", "production");
  await using cluster = await openTestCluster(1, { services: [service] });
  expect(await cluster.nodes[0]!.service(service).next()).toBe(1);
});

it.each([undefined, ""])("a node with members refuses the directory %j", async (ringIdDirectory) => {
  const options = { nodeId: 1, ...memoryRing(1).options, ringIdDirectory, services: [service] };
  await expect(openCluster(options)).rejects.toThrow("ringIdDirectory: is missing. Name a directory");
});

it("a node with peers refuses stateDirectory: false", async () => {
  const options = { self: "localhost", peers: ["localhost"], insecure: true, stateDirectory: false };
  await expect(openCluster(options)).rejects.toThrow("stateDirectory: may be false only in a cluster of one");
});

describe("startExecutive", () => {
  async function start(ringIdDirectory: false | undefined, { createEngine }) {
    const ring = await createRing({
      nodeId: 1,
      ...memoryRing(1).options,
      ringIdDirectory,
      forExecutive: true,
    });
    const socketDirectory = join(temporaryDirectory(), "sockets");
    return { ring, started: startExecutive({ ring, services: [createEngine(new Map())], socketDirectory }) };
  }

  it("refuses the service on a ring without a directory, and closes the ring", async () => {
    const { ring, started } = await start(undefined, service);
    await expect(started).rejects.toThrow(refusal("ringIdDirectory: false"));
    expect(await ring.closed).toBeNull();
  });

  it.each([
    ["if ringIdDirectory is false", false, service],
    ["if the service has no requireQuorum", undefined, merging],
  ])("runs the service %s", async (_, ringIdDirectory, each) => {
    await using executive = await (await start(ringIdDirectory, each)).started;
    expect(executive.map.has("runtime.defined_services.counter.state")).toBe(true);
  });
});

it("createExecutive needs the option storage for the service", async () => {
  const create = (options = {}) =>
    createExecutive({
      totem: new LocalRing({ nodeId: 1, schedule: () => undefined }),
      services: [service.createEngine(new Map())],
      log: () => undefined,
      random: () => 0,
      nowMs: () => 0,
      setTimer: () => () => undefined,
      ...options,
    });
  expect(create).toThrow(refusal("storage: false"));
  const executive = create({ storage: false });
  expect(executive.serviceStatus()).toMatchObject([{ name: "counter" }]);
  await executive.close(AbortSignal.abort());
});
