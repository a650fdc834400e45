import { expect, it } from "vitest";
import { type InteropCluster, withCluster } from "./interop-cluster.ts";
import { reportedQuorate } from "./quorum-log.ts";

const CONFIG = { tokenTimeoutMs: 1000, quorum: { provider: "corosync_ykd" } };

/** Waits for a ring that is quorate on all its members. */
async function waitForPrimary(cluster: InteropCluster, numbers: readonly number[]): Promise<void> {
  await cluster.waitForRing(numbers);
  for (const { log } of numbers.map((number) => cluster.node(number)))
    await log.until(() => isQuorate(log) || undefined, "primary component");
}

const isQuorate = ({ lines }: { readonly lines: readonly string[] }) => reportedQuorate(lines, Infinity);

it("C and ours agree on the primary component of corosync_ykd", () =>
  withCluster(["ts", "c", "ts"], CONFIG, async (cluster) => {
    await cluster.startAll();
    await waitForPrimary(cluster, [1, 2, 3]);
    await cluster.lab.cut([1], [2, 3]);
    await Promise.all([cluster.waitForRing([1]), waitForPrimary(cluster, [2, 3])]);
    expect(isQuorate(cluster.node(1).log)).toBe(false);
    await cluster.lab.heal();
    await waitForPrimary(cluster, [1, 2, 3]);
  }));
