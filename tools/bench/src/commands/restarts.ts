import { setTimeout as pause } from "node:timers/promises";
import { createLab, type LabProcess } from "@corosync/lab";
import { benchCommand } from "../bench-command.ts";
import { FAULT_CASES } from "../faults/fault-cases.ts";
import { isInstalled } from "../peer-servers.ts";
import { processorMs } from "../processor-time.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";
import { startInstance } from "../service/open-instance.ts";
import { measureStore } from "./faults.ts";

const WRITES_PER_SECOND = 200;
/** How long all three instances write before the next one is stopped. */
const SETTLE_MS = 1500;
const IDLE_MS = 10_000;
const KILLED = FAULT_CASES.find(({ title, withStores }) => withStores && title.includes("killed"))!;
const KILL_ROW = "ms of the longest write after kill -9";

/** Stops an instance's writes. @returns the milliseconds of its longest write since they started */
async function stopWrites(instance: LabProcess): Promise<number> {
  const line = await instance.ask("stop", /^longest /);
  return Number(line.split(" ")[1]);
}

async function measureInstances(): Promise<Sample[]> {
  await using lab = await createLab();
  const start = (index: number) =>
    startInstance(lab, lab.host(index + 1), "steady-writer", `${WRITES_PER_SECOND / 3}`);
  const instances = await Promise.all([0, 1, 2].map(start));

  /** Ends and restarts each instance in turn. @returns the longest write of any */
  const replaceAll = async (end: (instance: LabProcess) => Promise<unknown>) => {
    const longestMs: number[] = [];
    for (const instance of instances) instance.write("start");
    for (const [index, instance] of instances.entries()) {
      await pause(SETTLE_MS);
      longestMs.push(await stopWrites(instance));
      await end(instance);
      instances[index] = await start(index);
      instances[index].write("start");
    }
    await pause(SETTLE_MS);
    return Math.max(...longestMs, ...(await Promise.all(instances.map(stopWrites))));
  };
  const rollingMs = await replaceAll((instance) => {
    instance.endInput();
    return instance.waitForExit("the end of its input");
  });
  // The pause keeps the successor's first packets from telling the others of the death.
  const killedMs = await replaceAll((instance) => instance.kill("SIGKILL").then(() => pause(SETTLE_MS)));

  await pause(SETTLE_MS);
  const beforeMs = processorMs(instances);
  await pause(IDLE_MS);
  const idlePercent = ((processorMs(instances) - beforeMs) / instances.length / IDLE_MS) * 100;
  return [
    { row: "ms of the longest write in a rolling restart", column: "ours", value: rollingMs },
    { row: KILL_ROW, column: "ours", value: killedMs },
    { row: "% of a processor for an idle instance", column: "ours", value: idlePercent },
  ];
}

export const restartsCommand = benchCommand(
  "restarts",
  "how long writes of three embedded instances wait in a rolling restart and after kill -9, compared with etcd",
  { rounds: 3 },
).action(async ({ rounds, markdown }) => {
  const withEtcd = isInstalled("etcd");
  const samples: Sample[] = [];
  for (let round = 0; round < rounds; round++) {
    samples.push(...(await measureInstances()));
    if (withEtcd) samples.push({ row: KILL_ROW, column: "etcd", value: await measureStore(KILLED, "etcd") });
  }
  console.log(formatTable(sampleCells("", samples), markdown));
});
