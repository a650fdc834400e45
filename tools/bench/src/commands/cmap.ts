import { createLab } from "@corosync/lab";
import { benchCommand, inTurns, kindsOption, secondsOption } from "../bench-command.ts";
import { clientCommand, KIND_NAMES, ratesIn } from "../client-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const TITLES: Readonly<Record<string, string>> = {
  get: "get, one after the other",
  set: "set, one after the other",
  "get-pipelined": "get, 512 in flight",
  "set-pipelined": "set, 512 in flight",
  tracked: "set of 10 000 tracked keys, until the events are there",
};

export const cmapCommand = benchCommand("cmap", "requests to the configuration map, compared with C")
  .addOption(secondsOption())
  .addOption(kindsOption())
  .action(async ({ rounds, seconds, kinds, markdown }) => {
    await using lab = await createLab(1);
    // Neither daemon gets real-time priority: the clients have none, and they wait for the daemons.
    lab.writeConfig({});
    const host = lab.host(1);
    const samples: Sample[] = [];
    for (const kind of inTurns(rounds, kinds)) {
      const node = host.start(kind);
      await node.waitForMembers([1]);
      const client = await clientCommand(kind, "cmap-bench");
      const output = await host.run([...client, "--seconds", String(seconds)], { timeoutMs: 120_000 });
      await node.stop();
      for (const [operation, value] of ratesIn(output))
        if (operation in TITLES) samples.push({ row: TITLES[operation]!, column: KIND_NAMES[kind], value });
    }
    console.log(formatTable(sampleCells("calls a second", samples), markdown));
  });
