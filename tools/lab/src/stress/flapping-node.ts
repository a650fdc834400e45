/**
 * flapping-node NODEID TOKEN-TIMEOUT-MS MEMBER...
 *
 * Runs an embedded node with one member of the group "churn". It reads the commands "join" and "leave" from its input.
 * MEMBER is NODEID=ADDRESS.
 */
import { createInterface } from "node:readline";
import type { Cluster } from "@corosync/client";
import { openCluster } from "@corosync/embedded";
import { type Member, udpu } from "@corosync/totem";

const PORT = 5405;

const [id, tokenTimeout, ...args] = process.argv.slice(2);
const members = args.map((arg): Member => {
  const [listed, address] = arg.split("=");
  return { nodeId: Number(listed), addresses: [address ?? ""] };
});

async function join(): Promise<Cluster> {
  const cluster = await openCluster({
    nodeId: Number(id),
    members,
    transport: udpu({ port: PORT }),
    insecure: true,
    settings: { tokenTimeoutMs: Number(tokenTimeout) },
    ringIdDirectory: "/var/lib/corosync",
  });
  await cluster.cpg.join("churn");
  return cluster;
}

let cluster: Cluster | undefined;
for await (const command of createInterface({ input: process.stdin })) {
  if (command === "join") cluster = await join();
  else await cluster?.close();
  process.stdout.write(`done ${command}\n`);
}
process.exit(0);
