import { expect } from "vitest";
import type { ServiceStorage } from "../src/index.ts";
import type { JournalRing } from "./journal-ring.ts";

export function force(ring: JournalRing, nodeId: number): void {
  ring.node(nodeId).map.setString("runtime.force_service.journal", "yes");
  ring.settle();
}

/** Starts nodes again, and waits until their ring has decided. */
export async function startAgain(ring: JournalRing, nodeIds: number[], state = "serving"): Promise<void> {
  for (const nodeId of nodeIds) ring.start(nodeId);
  await restored(ring, nodeIds);
  ring.form(...nodeIds);
  expect(nodeIds.map((nodeId) => ring.status(nodeId, "state"))).toEqual(nodeIds.map(() => state));
}

/** A node that has read its saved copy sends `rejoin`. */
export async function restored(ring: JournalRing, nodeIds: number[]): Promise<void> {
  const isDone = (nodeId: number) => {
    const node = ring.node(nodeId);
    node.pass(0);
    return node.sent.length > 0 || !node.storage("journal").load()?.includes("snapshotId");
  };
  while (!nodeIds.every(isDone)) await new Promise(setImmediate);
}

/** Restarts a node with some methods of its storage replaced. */
export function changeStorage(
  ring: JournalRing,
  nodeId: number,
  change: (real: ServiceStorage) => Partial<ServiceStorage>,
) {
  const real = ring.node(nodeId).storage("journal");
  ring.node(nodeId).storage = () => ({ ...real, ...change(real) });
  ring.start(nodeId);
  ring.form(...ring.nodeIds);
}
