/**
 * Takes every sequence of the steps of `SequenceRun`, breadth first. Of the sequences that lead to the same situation,
 * only the first is continued. The nightly suite `sweep service-sequences` raises the depth.
 */
import { expect, it } from "vitest";
import { SEQUENCE_SERVICES, SequenceRun } from "./sequence-run.ts";

const DEPTH = Number(process.env["SERVICE_DEPTH"] ?? 2);
/** The second reaches old saved copies and restarts at a low depth. */
const BEGINNINGS = [
  ["command on 1"],
  ["command on 1", "stop 3", "command on 1", "stop 2", "stop 1", "start 1", "start 3"],
];

it.each(SEQUENCE_SERVICES)(
  `$kind requireQuorum, no ${DEPTH} steps lose an acknowledged command without a report`,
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
    const counts = { sequences: 0, losses: 0 };
    let sequences = BEGINNINGS;
    for (let depth = 0; depth <= DEPTH; depth++) {
      const longer: string[][] = [];
      for (const steps of sequences) {
        counts.sequences++;
        if (depth < DEPTH) {
          const situation = await after(steps, (run) => run.situation() ?? `${steps}`);
          if (situations.has(situation)) continue;
          situations.add(situation);
        }
        await after(steps, async (run) => {
          if (depth < DEPTH) for (const step of run.steps().keys()) longer.push([...steps, step]);
          await run.finish();
          if (run.hasReportedLoss) counts.losses++;
        });
      }
      sequences = longer;
    }
    if ("SERVICE_DEPTH" in process.env) console.log(counts);
    expect(counts.losses).toBeGreaterThan(0);
    expect(counts.losses).toBeLessThan(counts.sequences / 2);
  },
);
