import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CpgEvent, createCpgEngine, joinGroup } from "@corosync/cpg";
import { nextUncaught, waitFor } from "@corosync/lab-process";
import { defineService } from "@corosync/service";
import { type CreateRingOptions, createMemoryNetwork, createRing, type MemoryNetwork } from "@corosync/totem";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { AddressInUseError, RingError, ServiceLoadError, startExecutive } from "../src/index.ts";

const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }));
let network: MemoryNetwork;
let folder: string;

beforeEach(() => {
  network = createMemoryNetwork();
  folder = mkdtempSync(join(tmpdir(), "executive-"));
  return () => rmSync(folder, { recursive: true });
});

async function openRing(nodeId: number, options: Partial<CreateRingOptions> = {}) {
  // With this token timeout, only a leave message can remove a member during a test.
  const settings = { tokenTimeoutMs: 600_000, tokenRetransmitMs: 200 };
  const ring = await createRing({
    nodeId,
    members,
    settings,
    transport: network.transport,
    forExecutive: true,
    ...options,
  });
  onTestFinished(() => ring.close());
  return ring;
}

async function startNode(nodeId: number) {
  const ring = await openRing(nodeId);
  const socketDirectory = join(folder, String(nodeId));
  const executive = await startExecutive({ ring, services: [createCpgEngine()], socketDirectory });
  const group = await joinGroup("orders", { socketDirectory });
  const events: CpgEvent[] = [];
  group.on("membership", (event) => events.push(event));
  group.on("message", (event) => events.push(event));
  const failure = new Promise((resolve) => group.on("error", resolve));
  return { ring, executive, socketDirectory, group, events, failure };
}

async function startPair() {
  const first = await startNode(1);
  const second = await startNode(2);
  for (const { events } of [first, second])
    await waitFor(() => expect(events.at(-1)).toMatchObject({ members: [{ nodeId: 1 }, { nodeId: 2 }] }));
  return { first, second };
}

it("carries a client's message to a node that started later", async () => {
  const { first, second } = await startPair();
  await first.group.multicast(Uint8Array.of(7));
  await waitFor(() => expect(second.events.at(-1)).toMatchObject({ nodeId: 1, data: Uint8Array.of(7) }));
});

it("takes its clients and its node out of the cluster with one call", async () => {
  const { first, second } = await startPair();
  await second.executive.close();
  expect(await second.executive.closed).toBeNull();
  expect(await second.failure).toMatchObject({ code: "CS_ERR_LIBRARY" });
  await waitFor(() => expect(first.ring.members).toEqual([1]));
  await waitFor(() =>
    expect(first.events.at(-1)).toMatchObject({ left: [{ nodeId: 2, reason: "procDown" }] }),
  );
});

it("stops serving clients when its ring fails", async () => {
  const { ring, executive, socketDirectory } = await startNode(1);
  const error = new RingError("CS_ERR_LIBRARY", "the disk is full");
  ring.fail(error);
  expect(await nextUncaught()).toBe(error);
  expect(await executive.closed).toBe(error);
  await expect(joinGroup("orders", { socketDirectory })).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
});

it("closes the ring when a service does not start", async () => {
  const ring = await openRing(1);
  const services = [createCpgEngine(), createCpgEngine()];
  await expect(startExecutive({ ring, services })).rejects.toThrow(ServiceLoadError);
  expect(await ring.closed).toBeNull();
});

it("closes the ring when a socket is in use", async () => {
  const { socketDirectory } = await startNode(1);
  const ring = await openRing(2);
  await expect(startExecutive({ ring, services: [createCpgEngine()], socketDirectory })).rejects.toThrow(
    AddressInUseError,
  );
  expect(await ring.closed).toBeNull();
});

it("refuses a ring that was not opened for it, and names the option", async () => {
  const ring = await openRing(1, { forExecutive: false });
  await expect(startExecutive({ ring, services: [] })).rejects.toThrow("forExecutive: true");
});

it("refuses a ring that has been closed", async () => {
  const ring = await openRing(1);
  await ring.close();
  await expect(startExecutive({ ring, services: [] })).rejects.toMatchObject({ code: "CS_ERR_BAD_HANDLE" });
});

it("refuses multicasts past the services", async () => {
  const { ring } = await startNode(1);
  await expect(ring.multicast(Uint8Array.of(1))).rejects.toThrow("only the messages of its services");
});

const service = defineService({
  name: "counter",
  id: 20,
  requireQuorum: true,
  initial: () => ({ count: 0 }),
  commands: { next: (state) => ++state.count },
});

it("counts a service's votes by the list that setMemberList has set", async () => {
  const ring = await openRing(1, { ringIdDirectory: false });
  const { map } = await startExecutive({
    ring,
    services: [service.createEngine(new Map())],
    socketDirectory: folder,
  });
  const status = (key: string) => map.string(`runtime.defined_services.counter.${key}`);
  await ring.setMemberList([...members, { nodeId: 3, addresses: ["127.0.0.3"] }]);
  await waitFor(() => expect(status("reason")).toContain("is waiting for nodes 2, 3"));
  await ring.setMemberList(members.slice(0, 1));
  await waitFor(() => expect(status("state")).toBe("serving"));
});

it("runs a service that requires quorum, with the ring's members as its nodes", async () => {
  const start = async (nodeId: number) =>
    startExecutive({
      ring: await openRing(nodeId, { ringIdDirectory: false }),
      services: [service.createEngine(new Map())],
      socketDirectory: join(folder, String(nodeId)),
    });
  const { map } = await start(1);
  await waitFor(() =>
    expect(map.string("runtime.defined_services.counter.reason")).toContain("is waiting for node 2"),
  );
  await start(2);
  await waitFor(() => expect(map.string("runtime.defined_services.counter.state")).toBe("serving"));
});
