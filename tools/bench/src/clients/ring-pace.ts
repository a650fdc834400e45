import { resolve } from "node:path";
import { createLab, type Lab } from "@corosync/lab";
import { inTurns } from "../bench-command.ts";
import { median } from "../sample-table.ts";
import { keepBusy, keepOnProcessors, usableProcessors } from "./processors.ts";

/** The loads that clients-bench.ts makes. */
export type ClientLoad = "churn" | "readers" | "stalled" | "groups";

/** One load in one round. */
export interface PaceSample {
  readonly load: ClientLoad;
  /** Token rotations per second just before the clients connected. */
  readonly alonePerSecond: number;
  readonly besidePerSecond: number;
  /** Clients that died, or messages that were sent and came back. */
  readonly donePerSecond: number;
}

export interface RingPace {
  readonly samples: readonly PaceSample[];
  /** The number of rings that formed during the measurement. Load alone should cause none. */
  readonly lostRings: number;
}

const START_MS = 60_000;
/** The idle rotations before the token is held: about a second, so that the clients do not set its pace. */
const ROTATIONS_UNTIL_HOLD = 10_000;

/** Measures the token's pace on three of our daemons at their default priority, with clients on node 1. */
export async function measurePace(rounds: number, seconds: number): Promise<RingPace> {
  await using lab = await createLab();
  lab.writeConfig({ realTime: true, totem: { seqno_unchanged_const: ROTATIONS_UNTIL_HOLD } });
  for (const host of lab.hosts) host.start("ts");
  await lab.waitForRing(lab.numbers, START_MS);
  shareProcessors(lab);
  const formed = () => lab.node(1).ring.formedCount;
  const before = formed();
  const client = [process.execPath, resolve(import.meta.dirname, "../../dist/clients/clients-bench.js")];
  const samples: PaceSample[] = [];
  for (const host of inTurns(rounds, [lab.host(1)])) {
    const output = await host.run([...client, "--seconds", String(seconds)], { timeoutMs: 120_000 });
    samples.push(...paceSamples(output));
  }
  return { samples, lostRings: formed() - before };
}

/**
 * Gives node 1 a processor of its own, as on a real cluster. Left to the scheduler, the daemons ran sometimes on one
 * processor and sometimes on two, and the same clients cost one third or two thirds of the pace. All processors are
 * also kept busy: an idle one speeds the token up, which would favour the baseline.
 */
function shareProcessors(lab: Lab): void {
  const processors = usableProcessors();
  for (const host of lab.hosts)
    keepOnProcessors(host.node.pid, [host === lab.host(1) ? processors[0]! : processors.at(-1)!]);
  for (const processor of processors) keepBusy(processor, lab.host(1));
}

/** Parses the client's `result LOAD ALONE BESIDE DONE` lines. */
export function paceSamples(output: string): PaceSample[] {
  const lines = output.matchAll(/^result (churn|readers|stalled|groups) ([\d.]+) ([\d.]+) ([\d.]+)$/gm);
  return [...lines].map(([, load, alone, beside, done]) => ({
    load: load as ClientLoad,
    alonePerSecond: Number(alone),
    besidePerSecond: Number(beside),
    donePerSecond: Number(done),
  }));
}

/** The fraction of its pace that the token keeps under a load, as the median of all rounds. */
export function keptPace({ samples }: Pick<RingPace, "samples">, load: ClientLoad): number {
  return median(
    samples
      .filter((sample) => sample.load === load)
      .map((sample) => sample.besidePerSecond / sample.alonePerSecond),
  );
}
