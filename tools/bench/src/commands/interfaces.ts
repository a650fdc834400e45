import { resolve } from "node:path";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
import { KIND_NAMES } from "../client-command.ts";
import { Contender } from "../interfaces/contender.ts";
import { ROWS } from "../interfaces/rows.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

/** Each row first runs this many times as long on our daemons without being counted, so that V8 compiles its code. */
const WARM_UP_FACTOR = 3;
/** The position of the first ratio among the cells of a row, after the title and one cell for each contender. */
const ratioAt = (contenderCount: number): number => 1 + contenderCount;

export const interfacesCommand = benchCommand(
  "interfaces",
  "each request, each tool and the daemon's start, compared with C, the worst first",
)
  .addOption(secondsOption(0.25, 10))
  .option("--only <pattern>", "measure only the rows whose titles match this regular expression")
  .option("--beside <checkout>", "also measure the daemons and tools of this built checkout")
  .action(async ({ rounds, seconds, markdown, only, beside }) => {
    const rows = ROWS.filter(({ title }) => new RegExp(only ?? "").test(title));
    if (rows.length === 0)
      throw new Error(`no row matches ${only}. The rows are:\n${ROWS.map(({ title }) => title).join("\n")}`);
    await using started = new AsyncDisposableStack();
    const contenders = new Map<string, Contender>();
    for (const kind of ["ts", "c"] as const)
      contenders.set(KIND_NAMES[kind], started.use(await Contender.start(kind)));
    if (beside !== undefined) {
      const checkout = resolve(process.env["INIT_CWD"] ?? ".", beside);
      contenders.set("other checkout", started.use(await Contender.start("ts", checkout)));
    }
    for (const contender of contenders.values())
      if (contender.cluster.kind === "ts")
        for (const row of rows) await row.measure(contender, WARM_UP_FACTOR * seconds);
    const samples: Sample[] = [];
    const turns = rows.flatMap((row) => [...contenders].map((entry) => [row, ...entry] as const));
    for (const [row, column, contender] of inTurns(rounds, turns))
      samples.push({ row: row.title, column, value: await row.measure(contender, seconds) });
    const [titles, ...cells] = sampleCells("times a second", samples, "first");
    const at = ratioAt(contenders.size);
    cells.sort((one, other) => Number(one[at]) - Number(other[at]));
    console.log(formatTable([titles!, ...cells], markdown));
  });
