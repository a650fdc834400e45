import { createLab, integer, list, oneOf } from "@corosync/lab";
import { benchCommand, inTurns } from "../bench-command.ts";
import { type Contender, measureRound } from "../ring/ring-measures.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const CONTENDERS = {
  ours: { kind: "ts", realTime: false },
  "ours-rt": { kind: "ts", realTime: true },
  C: { kind: "c", realTime: true },
} as const satisfies Record<string, Contender>;

export const ringCommand = benchCommand(
  "ring",
  "ring formation, failover and token rotation for up to 32 nodes, compared with C",
  { rounds: 3 },
)
  .option("--nodes <counts>", "sizes of the clusters", list(integer(3, 200)), [3, 8, 16, 32])
  .option("--size <bytes>", "size of the messages that load the ring", integer(1, 1_000_000), 1600)
  .option("--seconds <count>", "length of the measurement under load", integer(1, 600), 1)
  .option("--token <ms>", "token timeout, the same for all", integer(100, 60_000), 1000)
  .option("--full-load-nodes <count>", "largest cluster with clients on all nodes", integer(0, 200), 8)
  .option(
    "--contenders <names>",
    "ours-rt is ours started with SCHED_RR 99; the last one is the baseline",
    list(oneOf("ours", "ours-rt", "C")),
    ["ours", "C"] as (keyof typeof CONTENDERS)[],
  )
  .action(async ({ nodes, rounds, contenders, markdown, ...settings }) => {
    const samples: Sample[] = [];
    for (const count of nodes) {
      console.error(`${count} nodes`);
      await using lab = await createLab(count);
      for (const column of inTurns(rounds, contenders)) {
        const measured = await measureRound(lab, CONTENDERS[column], settings);
        for (const [what, value] of Object.entries(measured))
          if (value !== undefined) samples.push({ row: `${what}, ${count} nodes`, column, value });
      }
    }
    console.log(formatTable(sampleCells("ms", samples), markdown));
  });
