import { benchCommand, secondsOption } from "../bench-command.ts";
import { measurePace, paceTables } from "../clients/ring-pace.ts";
import { formatTable, sampleCells } from "../sample-table.ts";

export const clientsCommand = benchCommand(
  "clients",
  "how much many clients, and short-lived ones, slow the ring down",
)
  .addOption(secondsOption())
  .action(async ({ rounds, seconds, markdown }) => {
    const pace = await measurePace(rounds, seconds);
    const { rotations, done } = paceTables(pace);
    console.log(formatTable(sampleCells("the token goes round, times a second", rotations), markdown));
    console.log(`\n${formatTable(sampleCells("meanwhile", done), markdown)}`);
    console.log(`\nrings formed anew under load: ${pace.lostRings}`);
  });
