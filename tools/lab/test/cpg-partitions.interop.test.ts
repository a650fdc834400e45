import { describe, it } from "vitest";
import type { DaemonKind } from "../src/index.ts";
import { MIXES, mixTitle, withCluster } from "./interop-cluster.ts";
import { PartitionedGroup } from "./partitioned-group.ts";

const LIMIT_MS = 180_000;
/** The timeout is long enough that a busy machine does not cause a new ring. */
const LONG_TOKEN_TIMEOUT = { tokenTimeoutMs: 2000 };
const FOUR: readonly DaemonKind[] = ["ts", "c", "ts", "c"];
const SIDES = [
  [1, 2],
  [3, 4],
] as const;

describe(`${mixTitle(FOUR)}, with A1 and A2 on host 1, B1 on 2, C1 and C2 on 3, D1 on 4`, () => {
  it("reports the same lists everywhere across partitions and merges (8.2)", { timeout: LIMIT_MS }, () =>
    withCluster(FOUR, LONG_TOKEN_TIMEOUT, async (cluster) => {
      await cluster.startAll();
      const group = new PartitionedGroup(cluster);
      for (const host of [1, 1, 2, 3, 3, 4]) await group.enter(host);

      await cluster.lab.cut(...SIDES);
      await group.expectRings(...SIDES);
      for (const side of SIDES)
        for (const host of side) {
          const sender = group.on([host])[0]!;
          sender.send(1);
          await group.callbacks.expect(group.on(side), sender.messageLine(0));
        }
      await group.enter(1);
      await group.kill(group.on([3])[1]!);
      await cluster.lab.heal();
      await group.expectRings(cluster.numbers);

      const alone = cluster.numbers.map((host) => [host]);
      await cluster.lab.cut(...alone);
      await group.expectRings(...alone);
      await cluster.lab.heal();
      await group.expectRings(cluster.numbers);
    }),
  );
});

describe.each(MIXES.map((mix) => [mixTitle(mix), mix] as const))("%s", (_title, mix) => {
  it("a node changes sides (8.3)", { timeout: LIMIT_MS }, () =>
    withCluster(mix, LONG_TOKEN_TIMEOUT, async (cluster) => {
      await cluster.startAll();
      const group = new PartitionedGroup(cluster);
      for (const host of cluster.numbers) await group.enter(host);
      await cluster.lab.cut([1, 2], [3]);
      await group.expectRings([1, 2], [3]);

      // Host 2 has lost host 1 and is in gather when it hears host 3 again. Whether it is briefly alone depends on
      // timing, with C as well: the two give up on host 1 either together or one after the other.
      const { log } = cluster.node(2);
      const seeks = log.waitFor(/waiting \d+ms for consensus/, { from: log.lines.length });
      await cluster.lab.partition([1], [2], [3]);
      await seeks;
      await cluster.lab.partition([1], [2, 3]);
      await group.expectRings([1], [2, 3]);
    }),
  );
});
