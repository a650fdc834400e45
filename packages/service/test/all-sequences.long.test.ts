/**
 * Takes every sequence of the steps of `SequenceRun`, breadth first. Of the sequences that lead to the same situation,
 * only the first is continued. The nightly suite `sweep service-sequences` raises the depth.
 */
import { expect, it } from "vitest";
import { SEQUENCE_SERVICES, SequenceRun } from "./sequence-run.ts";

const DEPTH = Number(process.env["SERVICE_DEPTH"] ?? 2);
/** The second beginning reaches outdated copies and restarts at a low depth. */
const BEGINNINGS = [
  ["command on 1"],
  ["command on 1", "stop 3", "command on 1", "stop 2", "stop 1", "start 1", "start 3"],
];
/** Leaves one command on two disks and another on one disk. This beginning counts as one step. */
const WITH_STALLED_DISKS = ["command on 1", "stall disk 3", "command on 1", "stall disk 2", "command on 1"];

it.each(SEQUENCE_SERVICES)(
  `$kind requireQuorum, no ${DEPTH} steps lose an acknowledged command or report a loss`,
  async ({ service }) => {
    async function after<Result>(steps: string[], then: (run: SequenceRun) => Result): Promise<Result> {
      const run = new SequenceRun(service);
      try {
        for (const step of steps) await run.take(step);
        return await then(run);
      } catch (cause) {
        throw new Error(`after ${steps.join(", ")}: ${cause}`, { cause });
      }
    }

    const situations = new Set<string>();
    const kindsTaken = new Set<string>();
    let count = 0;
    let sequences = BEGINNINGS;
    for (let depth = 0; depth <= DEPTH; depth++) {
      const longer: string[][] = depth === 0 ? [WITH_STALLED_DISKS] : [];
      for (const steps of sequences) {
        // A stalled disk has an effect only on later steps.
        if (depth === DEPTH && steps.at(-1)!.startsWith("stall disk")) continue;
        count++;
        kindsTaken.add(steps.at(-1)!.replace(/ \d+$/, ""));
        if (depth < DEPTH) {
          const situation = await after(steps, (run) => run.situation() ?? `${steps}`);
          if (situations.has(situation)) continue;
          situations.add(situation);
        }
        await after(steps, async (run) => {
          if (depth < DEPTH) for (const step of run.steps().keys()) longer.push([...steps, step]);
          await run.finish();
        });
      }
      sequences = longer;
    }
    if ("SERVICE_DEPTH" in process.env) console.log({ sequences: count });
    expect([...kindsTaken]).toEqual(expect.arrayContaining(["power cut", "hang all", "resume disk", "wait"]));
  },
);
