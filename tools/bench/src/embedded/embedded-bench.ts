/**
 * embedded-bench NODE FOLDER
 *
 * Runs an embedded node. Node 1 waits for node 2 and prints its measurements as JSON; node 2 runs until it is killed.
 */
import type { CpgGroup } from "@corosync/client";
import { openCluster } from "@corosync/embedded";
import { median, type Sample } from "../sample-table.ts";

const MESSAGES = 2000;
const WARMUP_MESSAGES = 1000;
const SIZES = [64, 1600, 65_536];
const SENDING_MS = 1000;
/** Longer than the others need to form a ring without this node: token and consensus timeout add up to 6.6 s. */
const COMPUTING_MS = 8000;

const [nodeId, stateDirectory = ""] = process.argv.slice(2);
const peers = ["127.0.0.1:25405", "127.0.0.2:25405"];
const cluster = await openCluster({
  self: peers[Number(nodeId) - 1]!,
  peers,
  insecure: true,
  stateDirectory,
});
const group = await cluster.cpg.join("bench");

/** Counts taken from the group's events. */
const counts = { own: 0, members: 0, left: 0 };
let wake: () => void = () => undefined;
void follow();

async function follow(): Promise<void> {
  for await (const event of group) {
    if (event.type === "message") counts.own++;
    else if (event.type === "membership") {
      counts.members = event.members.length;
      counts.left += event.left.length;
    }
    wake();
  }
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition())
    await new Promise<void>((resolve) => {
      wake = resolve;
    });
}

async function latencyMs(sender: CpgGroup): Promise<number> {
  const times: number[] = [];
  for (let count = 0; count < WARMUP_MESSAGES + MESSAGES; count++) {
    const startMs = performance.now();
    const next = counts.own + 1;
    await sender.multicast(new Uint8Array(64));
    await until(() => counts.own === next);
    times.push(performance.now() - startMs);
  }
  return median(times.slice(WARMUP_MESSAGES));
}

async function messagesPerSecond(sender: CpgGroup, sizeBytes: number): Promise<number> {
  const bytes = new Uint8Array(sizeBytes);
  const before = counts.own;
  const startMs = performance.now();
  let sent = 0;
  for (; performance.now() < startMs + SENDING_MS; sent++) await sender.multicast(bytes);
  await until(() => counts.own === before + sent);
  return (sent * 1000) / (performance.now() - startMs);
}

if (nodeId === "1") {
  const column = "embedded";
  await until(() => counts.members === 2);
  const samples: Sample[] = [
    { row: "a message of 64 B, back at its sender, ms", column, value: await latencyMs(group) },
  ];
  for (const size of SIZES)
    samples.push({
      row: `${size} B, messages a second`,
      column,
      value: await messagesPerSecond(group, size),
    });
  const endMs = performance.now() + COMPUTING_MS;
  while (performance.now() < endMs);
  // Wait for the events that queued up during the computation, and for a new ring to form.
  await new Promise((resolve) => setTimeout(resolve, 1500));
  samples.push({ row: "lost members when it computes for 8 s", column, value: counts.left });
  console.log(JSON.stringify(samples));
  await cluster.close();
}
