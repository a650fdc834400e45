import { waitFor } from "@corosync/lab-process";
import { expect } from "vitest";
import type { InteropCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

/** Runs corosync-cfgtool on a host. @throws CommandError when it exits with a nonzero status */
export function cfgtool(cluster: InteropCluster, number: number, ...args: string[]): Promise<string> {
  const command = toolCommand(cluster.clientKind(number), "corosync-cfgtool");
  return cluster.lab.host(number).run([...command, ...args]);
}

/**
 * Waits until a node sees its links in these states: a word for each link, in it a character for each node, which is
 * "n" for the node itself, 3 for one that is connected and 1 for one that is not.
 */
export async function untilLinks(cluster: InteropCluster, number: number, states: string): Promise<void> {
  const found = async () => {
    const text = await cluster.lab.host(number).run([...toolCommand("c", "corosync-cfgtool"), "-sb"]);
    return [...text.matchAll(/status\t= (\S+)/g)].map(([, digits]) => digits).join(" ");
  };
  const check = async () => expect(await found(), `links of node ${number}`).toBe(states);
  await waitFor(check);
}

/** How often a line is in the log of a host. */
function count(cluster: InteropCluster, number: number, text: string): number {
  return cluster.node(number).log.lines.filter((line) => line.includes(text)).length;
}

/** Requests a reload on one node, and waits until every node has applied it. */
export async function reloadFrom(cluster: InteropCluster, number: number): Promise<void> {
  const before = cluster.numbers.map((other) => count(cluster, other, "Configuring link 0"));
  expect(await cfgtool(cluster, number, "-R")).toBe("Reloading corosync.conf...\nDone\n");
  for (const [index, other] of cluster.numbers.entries()) {
    const { log } = cluster.node(other);
    await log.waitFor(new RegExp(`Config reload requested by node ${number}`));
    const applied = () => (count(cluster, other, "Configuring link 0") > before[index]! ? true : undefined);
    await log.until(applied, `reload from ${number} applied`);
  }
}
