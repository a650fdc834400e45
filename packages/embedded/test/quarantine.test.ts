import { createRing, type OpenTransport, type Transport } from "@corosync/totem";
import { RingIdFile } from "@corosync/totem/internal";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { connectNode } from "../src/embedded-cluster.ts";
import { startNode } from "../src/start-node.ts";
import { memoryRing } from "./memory-ring.ts";

const IDS = [1, 2, 3];
/** The quarantine outlasts the test, unless it is ended as the warning advises. */
const settings = { tokenTimeoutMs: 1000, quarantineMs: 3_600_000 };
const OF_THIRD = expect.stringMatching(/^node 3 is quarantined .* set totem\.quarantine_time to 0/);
const OF_ITSELF = expect.stringMatching(/^this node is quarantined /);
let warnings: string[];
let third: Transport;

beforeEach(() => {
  warnings = [];
  vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(`${text}`));
  // Nothing may take real time. Fake seconds would pass during a write, and a node whose disk stalls gives up quorum.
  vi.spyOn(RingIdFile.prototype, "store").mockResolvedValue();
  vi.useFakeTimers();
  // This runs after the nodes have been closed.
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
});

// Closing the nodes needs a running clock.
afterEach(() => void vi.setTimerTickMode("nextTimerAsync"));

function keepingThird(open: OpenTransport): OpenTransport {
  return async (input) => {
    const transport = await open(input);
    if (input.nodeId === 3) third = transport;
    return transport;
  };
}

/** Lets up to a minute of fake time pass. */
async function advanceUntil(isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (let ms = 0; !(await isDone()); ms += 10) {
    expect(ms).toBeLessThan(60_000);
    await vi.advanceTimersByTimeAsync(10);
  }
}

/** Lets fake time pass until the promise settles. */
async function settled<T>(promise: Promise<T>): Promise<T> {
  const onSettled = vi.fn();
  promise.then(onSettled, onSettled);
  await advanceUntil(() => onSettled.mock.calls.length > 0);
  return await promise;
}

/** Node 3 loses all but its multicasts, so it takes part in every attempt to form a ring, and none succeeds. */
async function destabilizeThird(): Promise<void> {
  const fault = vi.spyOn(third, "sendToken").mockReturnValue(true);
  await advanceUntil(() => warnings.filter((text) => text.includes("is quarantined")).length === IDS.length);
  fault.mockRestore();
}

it("createRing warns of a quarantine on both sides, and reconfigure ends it", { tags: "slow" }, async () => {
  const { members, transport } = memoryRing(3).options;
  const rings = await settled(
    Promise.all(
      IDS.map((nodeId) => createRing({ nodeId, members, transport: keepingThird(transport), settings })),
    ),
  );
  for (const ring of rings) onTestFinished(() => ring.close());
  const isWhole = () => rings.every((ring) => ring.members.length === 3);
  await advanceUntil(isWhole);
  await destabilizeThird();
  await advanceUntil(() => rings.every((ring) => ring.members.length < 3));
  expect(warnings).toEqual(expect.arrayContaining([OF_THIRD, OF_ITSELF]));

  for (const quarantineMs of [0, settings.quarantineMs])
    for (const ring of rings) ring.reconfigure({ quarantineMs });
  await advanceUntil(isWhole);
});

it("health names a quarantine on both sides, and cmap.set ends it", { tags: "slow" }, async () => {
  const { options } = memoryRing(3);
  // `openCluster` would load modules, which takes real time.
  const openNode = async (nodeId: number) => {
    const transport = keepingThird(options.transport);
    const { open, leave } = await startNode({ ...options, nodeId, transport, settings });
    const cluster = await connectNode({ open }, { end: leave });
    onTestFinished(() => cluster.close());
    return cluster;
  };
  const nodes = await settled(Promise.all(IDS.map(openNode)));
  const healthOf = (id: number) => settled(nodes[id - 1]!.health({ timeoutMs: 20_000 }));
  const isThirdQuorate = () => settled(nodes[2]!.quorum.isQuorate());
  for (const { quorum } of nodes) await advanceUntil(() => settled(quorum.isQuorate()));
  await destabilizeThird();
  await advanceUntil(async () => !(await isThirdQuorate()));
  expect(await healthOf(1)).toMatchObject({ ready: true, warnings: [OF_THIRD] });
  expect((await healthOf(3)).reasons).toContainEqual(OF_ITSELF);

  for (const value of [0, settings.quarantineMs])
    for (const { cmap } of nodes) await settled(cmap.set("totem.quarantine_time", "u32", value));
  await advanceUntil(isThirdQuorate);
  expect(await healthOf(1)).not.toHaveProperty("warnings");
});
