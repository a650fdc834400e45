import { setTimeout as pause } from "node:timers/promises";
import {
  type ConfigOptions,
  createLab,
  type DaemonKind,
  integer,
  type Lab,
  list,
  watchStall,
} from "@corosync/lab";
import { benchCommand, inTurns, kindsOption, secondsOption } from "../bench-command.ts";
import { KIND_NAMES } from "../client-command.ts";
import { processorMs } from "../processor-time.ts";
import { keepOnProcessors, usableProcessors } from "../processors.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

/** The coefficient is Proxmox's. Real-time daemons that are overloaded would leave no time for their clients. */
export const LARGE_CLUSTER: ConfigOptions = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
  totem: { token_coefficient: 125 },
  system: { priority: -10 },
};
const MESSAGE_BYTES = 1000;
/** Messages a second of each node. */
const EVERYDAY_RATE = 2;
/** Deliveries a second of all daemons together. With 16 nodes, each sends 5, 60 or 300 messages a second. */
const DELIVERIES = { warmUp: 1280, overload: 15_360, heavy: 76_800 };

/** Has every node send `rate` messages a second, at random times. */
async function measure(lab: Lab, rate: number, seconds: number) {
  const nodes = lab.hosts.map(({ node }) => node);
  const formed = nodes.map(({ ring }) => ring.formedCount);
  const end = await watchStall(lab.hosts, 1000 / rate, MESSAGE_BYTES, "random");
  const beforeMs = processorMs(nodes);
  await pause(seconds * 1000);
  const percent = (processorMs(nodes) - beforeMs) / nodes.length / seconds / 10;
  const figures = await end();
  return {
    ...figures,
    percent,
    rings: Math.max(...nodes.map(({ ring }, i) => ring.formedCount - formed[i]!)),
  };
}

async function measureCluster(kind: DaemonKind, nodeCount: number, seconds: number): Promise<Sample[]> {
  await using lab = await createLab(nodeCount);
  lab.writeConfig(LARGE_CLUSTER);
  const nodes = lab.hosts.map((host) => host.start(kind));
  await lab.waitForRing(lab.numbers, 120_000);
  const offer = (deliveries: number) => measure(lab, deliveries / nodeCount ** 2, seconds);
  const useProcessors = (count?: number): void => {
    for (const { pid } of nodes) keepOnProcessors(pid, usableProcessors().slice(0, count));
  };
  useProcessors(1);
  const cold = await offer(DELIVERIES.overload);
  useProcessors();
  // A daemon runs for months, so V8 has compiled the code of a quiet ring too.
  await offer(DELIVERIES.warmUp);
  const everyday = await measure(lab, EVERYDAY_RATE, seconds);
  useProcessors(1);
  const overload = await offer(DELIVERIES.overload);
  const heavy = await offer(DELIVERIES.heavy);
  return Object.entries({
    "everyday: processor time of a daemon, %": everyday.percent,
    "everyday: median delay, ms": everyday.medianMs,
    "overload: median delay, ms": overload.medianMs,
    "overload just after the start: median delay, ms": cold.medianMs,
    "fivefold overload: messages a second": heavy.perSecond,
    "fivefold overload: longest stall, ms": heavy.stallMs,
    "new rings under overload": cold.rings + overload.rings + heavy.rings,
  }).map(([figure, value]) => ({ row: `${nodeCount} nodes, ${figure}`, column: KIND_NAMES[kind], value }));
}

export const loadCommand = benchCommand(
  "load",
  "all nodes send: the cost of an everyday load, and the delay when the daemons share one processor, compared with C",
  { rounds: 1 },
)
  .option("--nodes <counts>", "sizes of the cluster", list(integer(2, 32)), [3, 16, 32])
  .addOption(secondsOption(20))
  .addOption(kindsOption())
  .action(async ({ rounds, nodes, seconds, kinds, markdown }) => {
    const samples: Sample[] = [];
    for (const nodeCount of nodes)
      for (const kind of inTurns(rounds, kinds)) {
        const measured = await measureCluster(kind, nodeCount, seconds);
        for (const { row, column, value } of measured)
          console.error(`${row}, ${column}: ${value.toFixed(2)}`);
        samples.push(...measured);
      }
    console.log(formatTable(sampleCells("all nodes send", samples), markdown));
  });
