import type { OtherFile, ServiceStorage } from "@corosync/engine";
import { memoryStorage } from "@corosync/engine/internal";
import { TestClient } from "@corosync/engine/testing";
import { expect, onTestFinished, vi } from "vitest";
import { encodeCall } from "../src/client/call-codec.ts";
import { StateMachine, serialize } from "../src/internal.ts";
import { LOSS_NOTICE } from "../src/plan/round-facts.ts";
import { REQUEST } from "../src/protocol/requests.ts";
import { concatenate, type JournalRing, journal } from "./journal-ring.ts";

export const KINDS = [
  { kind: "with requireQuorum", service: journal() },
  { kind: "without requireQuorum", service: journal({ merge: concatenate }) },
];
/** The longest time after which a node tries again to join the service. */
export const LONGEST_DELAY_MS = 120_000;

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

/** Cuts the power of nodes. Their disks lose the waiting writes, and work again afterwards. */
export function crash(ring: JournalRing, ...nodeIds: number[]): void {
  for (const nodeId of nodeIds) {
    ring.start(nodeId);
    ring.disk(nodeId).resume();
  }
}

/** Sends a command from a new client without waiting. The client then collects the answer. */
export function sendLine(ring: JournalRing, nodeId: number, line: string): TestClient {
  const client = new TestClient(ring.node(nodeId).engines[0]!);
  client.ask(encodeCall(REQUEST.command, `\nadd ${serialize(line)}`, "add"));
  return client;
}

/** Returns the loss reports that any node has logged since its last start. */
export function lossReports(ring: JournalRing): string[] {
  return ring.nodeIds.flatMap((nodeId) => ring.errors(nodeId)).filter((line) => line.includes(LOSS_NOTICE));
}

/** Returns the cluster id in each node's record. */
export function clusterIds(ring: JournalRing): (string | undefined)[] {
  return ring.nodeIds.map((nodeId) => JSON.parse(ring.disk(nodeId).files.load() ?? "{}").clusterId);
}

/** Returns the names under which a node has kept files since its last start. */
export function keptFiles(ring: JournalRing, nodeId: number): string[] {
  return ring.node(nodeId).log.flatMap((line) => /is kept as (\S+)\./.exec(line)?.[1] ?? []);
}

/** Expects that the nodes serve, and that each of them answers a query with `lines`. */
export async function expectLines(
  ring: JournalRing,
  lines: unknown[],
  nodeIds = ring.nodeIds,
): Promise<void> {
  const states = nodeIds.map((nodeId) => ring.status(nodeId, "reason") ?? ring.status(nodeId, "state"));
  expect(states).toEqual(nodeIds.map(() => "serving"));
  for (const nodeId of nodeIds) expect(await ring.on(nodeId).all(), `node ${nodeId}`).toEqual(lines);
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
  const name = `service_journal_${nodeId}@staging.journal`;
  return diskWith({ name, nodeId, isForeign: true, isSnapshot: true });
}

/** Stands for `readSnapshot` on a failing disk. */
export async function* unreadable(): AsyncGenerator<string> {
  yield await Promise.reject<string>(new Error("EIO"));
}

/** Makes the state machines of all nodes fail to serialize their states. Returns a function that ends the fault. */
export function failSnapshots(): () => void {
  const { run } = StateMachine.prototype;
  const spy = vi.spyOn(StateMachine.prototype, "run").mockImplementation(function (this: StateMachine, task) {
    return task.type === "write" ? { failure: "Invalid string length" } : run.call(this, task);
  });
  const end = () => spy.mockRestore();
  onTestFinished(end);
  return end;
}
