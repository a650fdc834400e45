import { expect } from "vitest";
import type { OtherFile, ServiceStorage } from "../src/index.ts";
import { memoryStorage } from "../src/internal.ts";
import type { JournalRing } from "./journal-ring.ts";

export function force(ring: JournalRing, nodeId: number): void {
  ring.node(nodeId).map.setString("runtime.force_service.journal", "yes");
  ring.settle();
}

/** Starts nodes again, and waits until their ring has decided. */
export async function startAgain(ring: JournalRing, nodeIds: number[], state = "serving"): Promise<void> {
  for (const nodeId of nodeIds) ring.start(nodeId);
  await ring.formWithDisks(...nodeIds);
  expect(nodeIds.map((nodeId) => ring.status(nodeId, "state"))).toEqual(nodeIds.map(() => state));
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

/** Returns a disk with a file that the service does not use. @param real the other files; by default there are none */
export function diskWith(file: OtherFile, real = memoryStorage()("journal")): () => ServiceStorage {
  return () => ({ ...real, inspect: () => ({ ...real.inspect(), otherFiles: [file] }) });
}

/** Returns the disk of a host that has been this node in the cluster "staging". */
export function movedDisk(nodeId: number): () => ServiceStorage {
  const name = `service_journal_${nodeId}@staging.snapshot`;
  return diskWith({ name, nodeId, isForeign: true, isSnapshot: true });
}

/** Stands for `readSnapshot` on a failing disk. */
export async function* unreadable(): AsyncGenerator<string> {
  yield await Promise.reject<string>(new Error("EIO"));
}
