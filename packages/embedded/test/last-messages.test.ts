import { setImmediate as nextTurn } from "node:timers/promises";
import { createMemoryNetwork } from "@corosync/totem";
import { expect, it, onTestFinished, vi } from "vitest";
import { connectNode } from "../src/embedded-cluster.ts";
import { startNode } from "../src/start-node.ts";
import { temporaryDirectory } from "./memory-ring.ts";

const STEP_MS = 20;
const PAID = Buffer.from("paid");
/** Without the failure detector, a membership change takes 6.6 s, and `close` waits for twice that time. */
const SETTINGS = { tokenTimeoutMs: 3000 };
const CLOSE_LIMIT_MS = 13_200;

/** Advances the clock until the promise settles. */
async function during<T>(promise: Promise<T>): Promise<T> {
  while ((await Promise.race([promise, nextTurn("waiting")])) === "waiting") vi.advanceTimersByTime(STEP_MS);
  return await promise;
}

async function until(isDone: () => boolean): Promise<void> {
  for (; !isDone(); await nextTurn()) vi.advanceTimersByTime(STEP_MS);
}

/** Opens three nodes in virtual time, whose programs are members of one group. */
async function openThree() {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const members = [1, 2, 3].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }));
  const { transport } = createMemoryNetwork();
  const ringIdDirectory = temporaryDirectory();
  const open = async (nodeId: number) => {
    const disk = { isStalled: false };
    const store = () => (disk.isStalled ? new Promise<void>(() => undefined) : undefined);
    const { node, open, leave } = await startNode(
      { nodeId, members, transport, ringIdDirectory, settings: SETTINGS },
      { platform: { ringIds: () => ({ load: () => 0, store }) } },
    );
    onTestFinished(() => during(node.close()));
    await node.executive.ready;
    const cluster = await connectNode({ open }, { end: leave });
    const group = await cluster.cpg.join("orders");
    const seen = { texts: [] as string[], memberCount: 0 };
    group.on("error", () => undefined);
    group.on("message", ({ data }) => seen.texts.push(`${Buffer.from(data)}`));
    group.on("membership", (event) => {
      seen.memberCount = event.members.length;
    });
    return { node, disk, cluster, group, seen };
  };
  const [sender, receiver, third] = await during(Promise.all([open(1), open(2), open(3)]));
  await until(() => [sender, receiver, third].every(({ seen }) => seen.memberCount === 3));
  return { sender, receiver, third };
}

it("close sends an awaited message although a member has just died", async () => {
  const { sender, receiver, third } = await openThree();
  await third.node.close();
  const startMs = performance.now();
  await sender.group.multicast(PAID);
  await during(sender.cluster.close());
  expect(performance.now() - startMs).toBeGreaterThan(5000);
  expect(receiver.seen.texts).toEqual(["paid"]);
});

it("close rejects if the ring stays stalled with a message", async () => {
  const { sender, third } = await openThree();
  sender.disk.isStalled = true;
  await third.node.close();
  await sender.group.multicast(PAID);
  await expect(during(sender.cluster.close())).rejects.toThrow(/messages may be lost.* 13200 ms/);
});

it("close rejects if a message is still waiting for room on the ring", async () => {
  const { sender } = await openThree();
  // The services never finish their synchronization, so the request stays in its connection.
  vi.spyOn(sender.node.cpg.sync!, "process").mockReturnValue(false);
  sender.node.ring.totem.forceGather();
  await until(() => sender.node.executive.synchronizing);
  await sender.group.multicast(PAID);
  await expect(during(sender.cluster.close())).rejects.toThrow("messages may be lost");
});

it("close of a stalled node waits neither for delivered messages nor for health probes", async () => {
  const { sender, receiver, third } = await openThree();
  const probe = await during(sender.cluster.cpg.join("health:7"));
  await sender.group.multicast(PAID);
  const sentMs = performance.now();
  await until(() => receiver.seen.texts.length > 0 && performance.now() > sentMs + 1000);
  sender.disk.isStalled = true;
  await third.node.close();
  await probe.multicast(PAID);
  const startMs = performance.now();
  await during(sender.cluster.close());
  expect(performance.now() - startMs).toBeLessThan(CLOSE_LIMIT_MS);
});

it("a program joins a group directly after its leave, although a member has just died", async () => {
  const { sender, third } = await openThree();
  await third.node.close();
  await during(sender.group.leave());
  const again = await during(sender.cluster.cpg.join("orders"));
  again.on("error", () => undefined);
  const members = await during(sender.cluster.cpg.membership("orders"));
  expect(members.map(({ nodeId }) => nodeId)).toEqual([1, 2]);
});
