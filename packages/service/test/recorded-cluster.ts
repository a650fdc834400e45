/** Starts clusters of recorded-service.mjs from the state directories in recorded/; see the README there. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { ServiceDefinition } from "../src/index.ts";
import { JournalRing } from "./journal-ring.ts";
import type { JournalService } from "./journal-service.ts";
import { service } from "./recorded-service.mjs";
import { TestDisk } from "./test-disk.ts";

export const NODES = [1, 2, 3];
export const CRASHED = "0.3.0-crashed";
export const STOPPED = "0.3.0-stopped";
export const FORMAT_6 = "format-6";
export const RECORDED_SERVICE = service as object as JournalService;

type RecordedClient = ReturnType<typeof service.createClient>;

export function clientOf(ring: JournalRing, nodeId: number): RecordedClient {
  return ring.on(nodeId) as object as RecordedClient;
}

export function recordedFile(folder: string, name: string): Buffer {
  return readFileSync(join(import.meta.dirname, "recorded", folder, name));
}

export function recordedDisk(folder: string, nodeId: number): TestDisk {
  const disk = new TestDisk();
  disk.files.save(recordedFile(folder, `service_journal_${nodeId}`).toString(), () => undefined);
  disk.journal.replace([recordedFile(folder, `service_journal_${nodeId}.journal`)], () => undefined);
  return disk;
}

/** Returns nodes that have read the files of one folder each, and are in no ring yet. */
export function startedFrom(folders: readonly string[]): JournalRing {
  const ring = new JournalRing(RECORDED_SERVICE);
  for (const nodeId of NODES) ring.start(nodeId, { disk: recordedDisk(folders[nodeId - 1]!, nodeId) });
  return ring;
}

/** Returns the service with functions that only add their names to `calls`. */
export function withoutCode(calls: string[]): { definition: ServiceDefinition } {
  const { definition } = RECORDED_SERVICE;
  const stub = (name: string) => () => void calls.push(name);
  const commands = Object.fromEntries(Object.keys(definition.commands).map((name) => [name, stub(name)]));
  return { definition: { ...definition, commands, callerLeft: stub("callerLeft") } };
}

export const complaintsOf = (ring: JournalRing): string[] =>
  [...ring.nodes.values()].flatMap(({ log }) => log.filter((line) => /^(error|warning)/.test(line)));

function orderOf(id: string, payments = 0): object {
  const status = payments > 0 ? "paid" : "open";
  return { id, status, flags: Uint8Array.of(0, payments), label: Buffer.from(id) };
}

/**
 * Expects that all nodes have the state that the recorded nodes reported.
 *
 * @param paid the orders that have been paid since, in addition to "a"
 */
export async function expectRecordedState(
  ring: JournalRing,
  folder: string,
  paid: string[] = [],
): Promise<void> {
  const payments = (id: string) => Number(id === "a" || paid.includes(id));
  const orders = new Map<string, unknown>([..."abcde"].map((id) => [id, orderOf(id, payments(id))]));
  if (folder === FORMAT_6) orders.delete("d");
  else orders.set("d", "put directly");
  for (const nodeId of NODES) {
    const state = await clientOf(ring, nodeId).all();
    expect(state.lines).toEqual([
      new Map([[1n, new Date(5)]]),
      "after 10 ms",
      [10, 0.9922171190583831, "d2bf3ecc-e17d-45b1-b07a-9905e4c30fe8"],
      ["é\n😀", Float64Array.of(0.5), /a/g],
    ]);
    expect([...state.orders]).toEqual([...orders]);
    expect(state.counts).toMatchObject(Object.fromEntries([..."abce"].map((id) => [id, payments(id)])));
    expect(Object.keys(state.counts)).toEqual(["a", "b", "left", "c", "e"]);
    // These references point to the same objects.
    const idOf = (order: unknown) => state.orders.keys().find((id) => state.orders.get(id) === order);
    expect([...state.open, state.last].map(idOf)).toEqual([...[..."bce"].filter((id) => !payments(id)), "e"]);
  }
}

/** Changes recorded objects with new commands, and expects that a crash and a state transfer keep the changes. */
export async function expectToContinue(ring: JournalRing, folder: string): Promise<void> {
  await clientOf(ring, 1).pay("b");
  await clientOf(ring, 2).pay("e");
  for (const nodeId of NODES) ring.start(nodeId, { hasLostDisk: nodeId === 3 });
  ring.form(...NODES);
  await expectRecordedState(ring, folder, ["b", "e"]);
  await clientOf(ring, 3).pay("c");
  for (const nodeId of NODES) ring.start(nodeId);
  ring.form(...NODES);
  await expectRecordedState(ring, folder, ["b", "c", "e"]);
  expect(complaintsOf(ring)).toEqual([]);
}
