import assert from "node:assert/strict";
import { defineService } from "@corosync/service";
import { afterEach, describe, expect, it, vi } from "vitest";
import { type Fault, simulateService } from "../src/index.ts";
import { ServiceFiles } from "../src/node/service-disk.ts";

const SEED = Number(process.env["TEST_SEED"]);
const NODE_IDS = [1, 2, 3];

const tickets = (onLoss: "wait" | "continue") =>
  defineService({
    name: "tickets",
    id: 20,
    requireQuorum: true,
    onLoss,
    initial: () => ({ last: 0 }),
    commands: { next: (state) => ++state.last },
  });

function simulate(options: { seeds?: number[]; faults?: Fault[] }, service = tickets("wait")): Promise<void> {
  return simulateService(service, {
    seeds: [SEED],
    nodeCount: NODE_IDS.length,
    durationMs: 6000,
    told: () => new Set<number>(),
    async operate(client, _random, issued) {
      const ticket = await client.next();
      assert.ok(!issued.has(ticket), `ticket ${ticket} was issued twice`);
      issued.add(ticket);
    },
    ...options,
  });
}

/** Makes each append report success at once, so that a node answers before its disk has the command. */
function answerBeforeTheDisk(): void {
  const { append, stage } = ServiceFiles.prototype;
  vi.spyOn(ServiceFiles.prototype, "append").mockImplementation(function (
    this: ServiceFiles,
    offset,
    bytes,
    done,
  ) {
    append.call(this, offset, bytes, () => undefined);
    done(null);
  });
  // A snapshot would wait for the disk, and the later appends would wait behind it. So only the first journal is staged.
  vi.spyOn(ServiceFiles.prototype, "discard").mockImplementation((_file, done) => done());
  vi.spyOn(ServiceFiles.prototype, "stage").mockImplementation(function (
    this: ServiceFiles,
    offset,
    bytes,
    done,
  ) {
    if (this.lacksFiles) stage.call(this, offset, bytes, done);
    else done(new Error("no snapshots"));
  });
}

afterEach(() => void vi.restoreAllMocks());

describe("a power cut of all nodes while their disks are slow", () => {
  const faults: Fault[] = [
    ...NODE_IDS.map((node): Fault => ({ kind: "disk", node, writeMs: 300, atMs: 2000, forMs: 2000 })),
    { kind: "blackout", atMs: 3500, forMs: 100 },
  ];

  it("loses no acknowledged command", () => simulate({ faults }));

  it("fails the run if a node answers before the disk", async () => {
    answerBeforeTheDisk();
    await expect(simulate({ faults })).rejects.toThrow("was issued twice");
  });
});

it("the random faults show that a node answers before the disk", async () => {
  answerBeforeTheDisk();
  // One run may have no quorum at its power cut. The first run that fails ends the simulation.
  const seeds = Array.from({ length: 30 }, (_, offset) => SEED + offset);
  await expect(simulate({ seeds })).rejects.toThrow("was issued twice");
});

describe("a loss report", () => {
  const crashes = (forgets: boolean) =>
    NODE_IDS.map(
      (node): Fault => ({ kind: "crash", node, forgets: forgets && node > 1, atMs: 3000, forMs: 500 }),
    );

  it("is accepted after a majority has lost its disks, and the service is forced to continue", () =>
    simulate({ faults: crashes(true) }));

  it("fails the run if no disk was lost", async () => {
    const { crash } = ServiceFiles.prototype;
    vi.spyOn(ServiceFiles.prototype, "crash").mockImplementation(function (this: ServiceFiles, losesCache) {
      crash.call(this, losesCache);
      this.text = null;
    });
    const run = simulate({ faults: crashes(false) }, tickets("continue"));
    await expect(run).rejects.toThrow("no disk was lost, but a node reports");
  });
});
