/**
 * Takes random sequences of the steps of `SequenceRun`. They are longer than those of all-sequences.long.test.ts, and
 * include lost and restored disks, moved hosts and forced starts. The nightly suite `sweep service-sequences` raises
 * their number.
 */
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { SEQUENCE_SERVICES, SequenceRun } from "./sequence-run.ts";

const SEQUENCE_COUNT = Number(process.env["SERVICE_SEQUENCES"] ?? 150);
const STEP_COUNT = 20;
/** Each step is chosen by a number, which also works for the shorter sequences to which a failure is reduced. */
const choices = fc.array(fc.noBias(fc.record({ isAdministrative: fc.boolean(), index: fc.nat(999) })), {
  maxLength: STEP_COUNT,
  size: "max",
});

it.each(SEQUENCE_SERVICES)(
  "$kind requireQuorum, no replacement of one disk loses an acknowledged command, and no forced start does without a report",
  async ({ service }) => {
    const kindsTaken = new Set<string>();
    const property = fc.property(choices, async (sequence) => {
      const run = new SequenceRun(service);
      const taken = ["command on 1"];
      try {
        await run.take(taken[0]!);
        for (const { isAdministrative, index } of sequence) {
          const preferred = isAdministrative ? run.administrativeSteps() : new Map();
          const steps = [...(preferred.size > 0 ? preferred : run.steps()).keys()];
          taken.push(steps[index % steps.length]!);
          await run.take(taken.at(-1)!);
        }
        await run.finish();
      } catch (cause) {
        throw new Error(`after ${taken.join(", ")}: ${cause}`, { cause });
      }
      for (const step of taken) kindsTaken.add(step.replace(/ \d+$/, ""));
    });
    await fc.assert(property, { numRuns: SEQUENCE_COUNT });
    expect([...kindsTaken]).toEqual(expect.arrayContaining(["lose disk", "move in", "restore"]));
    // Without `requireQuorum`, a service never waits for an administrator.
    expect(kindsTaken.has("force")).toBe(service.definition.requireQuorum);
  },
);
