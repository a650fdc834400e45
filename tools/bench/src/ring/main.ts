#!/usr/bin/env node
import { loadavg } from "node:os";
import { createLab, labProgram, list, runProgram, whole, word } from "@corosync/lab";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";
import { type Contender, measureRound } from "./ring-measures.ts";

const CONTENDERS = {
  ours: { kind: "ts", realTime: false },
  "ours-rt": { kind: "ts", realTime: true },
  C: { kind: "c", realTime: true },
} as const satisfies Record<string, Contender>;

const program = labProgram("npm run bench:ring --")
  .option("--nodes <counts>", "sizes of the clusters", list(whole(3, 200)), [3, 8, 16, 32])
  .option("--rounds <count>", "with each kind of daemon; medians are shown", whole(1, 1000), 3)
  .option("--size <bytes>", "of the messages that load the ring", whole(1, 1_000_000), 1600)
  .option("--seconds <count>", "of load that count", whole(1, 600), 1)
  .option("--token <ms>", "token timeout, the same for all", whole(100, 60_000), 1000)
  .option("--full-load-nodes <count>", "largest cluster with clients on all nodes", whole(0, 200), 8)
  .option(
    "--members <count>",
    "spread so many members of process groups over the nodes, and measure nothing but the synchronization of a ring that parts and merges",
    whole(0, 10_000),
    0,
  )
  .option(
    "--contenders <names>",
    "ours-rt is ours started with SCHED_RR 99; the last one is compared with",
    list(word("ours", "ours-rt", "C")),
    ["ours", "C"] as (keyof typeof CONTENDERS)[],
  )
  .option("--markdown", "print a table for a document", false)
  .action(async ({ nodes, rounds, contenders, markdown, ...settings }) => {
    const samples: Sample[] = [];
    for (const count of nodes) {
      await using lab = await createLab(undefined, { hostCount: count });
      for (let round = 1; round <= rounds; round++) {
        // The contenders take turns, so that changes in the machine's speed affect all alike.
        for (const column of round % 2 === 1 ? contenders : [...contenders].reverse()) {
          const load = loadavg()[0]?.toFixed(1);
          console.error(`${count} nodes, round ${round} of ${rounds}, ${column}, load ${load}`);
          const measured = await measureRound(lab, CONTENDERS[column], settings);
          for (const [what, value] of Object.entries(measured))
            if (value !== undefined) samples.push({ row: `${what}, ${count} nodes`, column, value });
        }
      }
    }
    console.log(formatTable(sampleCells("ms", samples), markdown));
  });
await runProgram(program);
