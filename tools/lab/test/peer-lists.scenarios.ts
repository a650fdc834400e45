import fc from "fast-check";
import { describe, it } from "vitest";
import { PeerInstances } from "./peer-instances.ts";

const seed = Number(process.env["TEST_SEED"]);
const numRuns = Number(process.env["PEERS_ORDERS"] ?? 12);
const order = fc.shuffledSubarray([0, 1, 2, 3, 4], { minLength: 5 });
const orders = fc.sample(fc.tuple(order, order, fc.boolean()), { seed, numRuns });

describe("restarts with a new list, in any order", { timeout: 180_000 }, () => {
  it.for(orders)(
    "grows in the order %j, shrinks in the order %j, waits for readiness: %j",
    async ([up, down, waits]) => {
      await using instances = new PeerInstances();
      await Promise.all([0, 1, 2].map((at) => instances.start(at, 3)));
      await instances.expectSettled(3);
      for (const at of up) {
        await instances.start(at, 5);
        if (waits) await instances.ready(at);
      }
      await instances.expectSettled(5);
      for (const at of down) {
        if (at >= 3) await instances.stop(at);
        else await instances.start(at, 3);
        if (waits && at < 3) await instances.ready(at);
      }
      await instances.expectSettled(3);
    },
  );

  it("grows from one instance to three, the new ones first", async () => {
    await using instances = new PeerInstances();
    await instances.start(0, 1);
    await instances.expectSettled(1);
    await Promise.all([1, 2].map((at) => instances.start(at, 3)));
    for (const at of [1, 2]) await instances.ready(at);
    await instances.start(0, 3);
    await instances.expectSettled(3);
    await instances.cluster(0).setPeers(instances.list(1));
    for (const at of [1, 2]) await instances.stop(at);
    await instances.expectSettled(1);
  });
});
