#!/usr/bin/env node
import { loadavg } from "node:os";
import { createLab, type DaemonKind, labProgram, list, number, runProgram, whole, word } from "@corosync/lab";
import { clientCommand, KIND_NAMES, ratesIn } from "../client-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const TITLES: Readonly<Record<string, string>> = {
  get: "get, one after the other",
  set: "set, one after the other",
  "get-pipelined": "get, 512 on their way",
  "set-pipelined": "set, 512 on their way",
  tracked: "set of 10 000 tracked keys, until the events are there",
};

const program = labProgram("npm run bench:cmap --")
  .option("--rounds <count>", "with each kind of daemon; medians are shown", whole(1, 1000), 5)
  .option("--seconds <count>", "length of one measurement", number(0.1, 1000), 1)
  .option("--kinds <kinds>", "ts is ours, c is Corosync 3.1.7", list(word("ts", "c")), [
    "ts",
    "c",
  ] as DaemonKind[])
  .option("--markdown", "print a table for a document", false)
  .action(async ({ rounds, seconds, kinds, markdown }) => {
    await using lab = await createLab(undefined, { hostCount: 1 });
    // Neither daemon gets real-time priority: the clients have none, and they wait for the daemons.
    lab.writeConfig({});
    const host = lab.host(1);
    const samples: Sample[] = [];
    for (let round = 1; round <= rounds; round++) {
      for (const kind of round % 2 === 1 ? kinds : [...kinds].reverse()) {
        console.error(`round ${round} of ${rounds}, ${kind}, load ${loadavg()[0]?.toFixed(1)}`);
        const node = host.start(kind);
        await node.waitForMembers([1]);
        const client = await clientCommand(kind, "cmap-bench");
        const output = await host.run([...client, "--seconds", String(seconds)], { timeoutMs: 120_000 });
        await node.stop();
        for (const [way, value] of ratesIn(output))
          if (way in TITLES) samples.push({ row: TITLES[way]!, column: KIND_NAMES[kind], value });
      }
    }
    console.log(formatTable(sampleCells("calls a second", samples), markdown));
  });
await runProgram(program);
