/**
 * transient-clients PERIOD-MS
 *
 * One client stays in the group "churn" and reads its events. In every period another client connects, joins a new
 * group, multicasts, receives its own message and disconnects; every second one leaves the group first. At the end of
 * its input, the program prints the number of these clients and exits.
 */
import { setInterval } from "node:timers/promises";
import { connect } from "@corosync/client";

const MESSAGE = new Uint8Array(1600);

const periodMs = Number(process.argv[2]);
let ended = false;
let passed = 0;

async function pass(leaves: boolean): Promise<void> {
  const cluster = await connect();
  const group = await cluster.cpg.join(`transient ${process.pid} ${passed}`);
  await group.multicast(MESSAGE);
  for await (const event of group) {
    if (event.type === "message" && event.nodeId === group.nodeId && event.pid === group.pid) break;
  }
  if (leaves) await group.leave();
  await cluster.close();
}

async function stay(): Promise<void> {
  const cluster = await connect();
  const group = await cluster.cpg.join("churn");
  for await (const _ of group.batches()) if (ended) break;
}

process.stdin.resume().on("end", () => {
  ended = true;
});
void stay();
for await (const _ of setInterval(periodMs)) {
  if (ended) break;
  await pass(passed % 2 === 0);
  passed++;
}
process.stdout.write(`passed ${passed}\n`, () => process.exit(0));
