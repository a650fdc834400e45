import { setTimeout as delay } from "node:timers/promises";
import { createLab, integer, type LabProcess } from "@corosync/lab";
import { benchCommand } from "../bench-command.ts";
import { processorMs } from "../processor-time.ts";
import { formatTable, summary } from "../sample-table.ts";
import { startInstance } from "../service/open-instance.ts";

const IDLE_MS = 8000;

async function ask(instance: LabProcess, line: string): Promise<number> {
  return Number((await instance.ask(line, /^done /, { timeoutMs: 600_000 })).slice("done ".length));
}

export const storeCommand = benchCommand(
  "store",
  "idle cost, memory and pauses of three instances with a large store",
  {
    rounds: 1,
  },
)
  .option("--sessions <count>", "entries of 150 bytes", integer(500, 3_000_000), 1_000_000)
  .action(async ({ sessions, markdown }) => {
    await using lab = await createLab();
    const start = () =>
      Promise.all(lab.hosts.map((host) => startInstance(lab, host, "store-filler", `${sessions}`)));
    let instances = await start();
    const all = (line: string) => Promise.all(instances.map((instance) => ask(instance, line)));
    const rows = [["", "median (range) of the instances"]];
    const add = (title: string, values: number[]) => rows.push([title, summary(values)]);
    const idle = async () => {
      await delay(3000);
      const before = instances.map((instance) => processorMs([instance]));
      await delay(IDLE_MS);
      return instances.map((instance, at) => (100 * (processorMs([instance]) - before[at]!)) / IDLE_MS);
    };
    await all("quiet");
    add("idle, % of a processor", await idle());
    await all("hold");
    add("the same with 100 maps and 1,000 locks", await idle());
    await all("watch").then(() => all("pause"));
    add("sessions saved a second, by one", [await ask(instances[0]!, "fill")]);
    add("longest pause meanwhile, ms", await all("pause"));
    add("resident memory, MB", await all("memory"));
    await Promise.all(instances.map((instance) => instance.kill("SIGKILL")));
    const startMs = performance.now();
    instances = await start();
    add("restart of all, ms", [performance.now() - startMs]);
    add("longest pause meanwhile, ms", await all("pause"));
    add("removal of all after they expire together, ms", [await ask(instances[0]!, "expire")]);
    add("longest pause meanwhile, ms", await all("pause"));
    console.log(formatTable(rows, markdown));
  });
