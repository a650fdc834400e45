import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { createLab, type DaemonKind, integer, list, watchStall } from "@corosync/lab";
import { benchCommand, inTurns, kindsOption } from "../bench-command.ts";
import { KIND_NAMES } from "../client-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";
import { LARGE_CLUSTER } from "./load.ts";

const RING_TIMEOUT_MS = 180_000;
const SEND_INTERVAL_MS = 100;
/** How long the ring is left alone after each change, so that the next one is measured by itself. */
const SETTLE_MS = 2000;
/** The position of the packets sent among the words of a line of /proc/net/dev. */
const SENT_PACKETS_AT = 10;

/** The packets that the hosts of these processes have sent so far, on average. */
function meanSentPackets(processes: readonly { readonly pid: number }[]): number {
  const counts = processes.map(({ pid }) => {
    const [line] = /eth0:.*/.exec(readFileSync(`/proc/${pid}/net/dev`, "utf8"))!;
    return Number(line.split(/[:\s]+/)[SENT_PACKETS_AT]);
  });
  return counts.reduce((sum, count) => sum + count) / counts.length;
}

async function* measureChanges(kind: DaemonKind, nodeCount: number): AsyncGenerator<[string, number]> {
  await using lab = await createLab(nodeCount);
  // Otherwise the datagrams that our daemon sends in one call would count as one packet.
  for (const host of lab.hosts) await host.run(["ip", "link", "set", "eth0", "gso_max_segs", "1"]);
  lab.writeConfig(LARGE_CLUSTER);
  const startMs = performance.now();
  const staying = lab.hosts.map((host) => host.start(kind)).slice(0, -1);
  await lab.waitForRing(lab.numbers, RING_TIMEOUT_MS);
  yield ["all start: time until they have one ring, ms", performance.now() - startMs];
  await pause(SETTLE_MS);

  const last = lab.host(nodeCount);
  const others = lab.numbers.slice(0, -1);
  const changes = [
    { title: "one stops", members: others, cause: () => last.node.stop() },
    { title: "it returns", members: lab.numbers, cause: () => last.start(kind) },
    { title: "it is killed", members: others, cause: () => last.node.kill() },
  ];
  for (const { title, members, cause } of changes) {
    const endWatch = await watchStall([lab.host(2)], SEND_INTERVAL_MS);
    const sentBefore = meanSentPackets(staying);
    await cause();
    await lab.waitForRing(members, RING_TIMEOUT_MS);
    const packets = meanSentPackets(staying) - sentBefore;
    await pause(SETTLE_MS);
    yield [`${title}: stall, ms`, (await endWatch()).stallMs];
    yield [`${title}: packets of a daemon`, packets];
  }
}

export const membersCommand = benchCommand(
  "members",
  "what it costs a large cluster when a node stops, returns or is killed, compared with C",
  { rounds: 1 },
)
  .option("--nodes <counts>", "sizes of the cluster", list(integer(3, 64)), [16, 32])
  .addOption(kindsOption())
  .action(async ({ rounds, nodes, kinds, markdown }) => {
    const samples: Sample[] = [];
    for (const nodeCount of nodes)
      for (const kind of inTurns(rounds, kinds))
        for await (const [figure, value] of measureChanges(kind, nodeCount)) {
          const sample = { row: `${nodeCount} nodes, ${figure}`, column: KIND_NAMES[kind], value };
          console.error(`${sample.row}, ${sample.column}: ${value.toFixed(0)}`);
          samples.push(sample);
        }
    console.log(formatTable(sampleCells("the members change", samples), markdown));
  });
