import { it } from "vitest";
import { PeerInstances } from "./peer-instances.ts";

it("3 to 5 to 3 instances keep writes and leases, also with the old option", {
  timeout: 180_000,
}, async () => {
  await using instances = new PeerInstances();
  await Promise.all([0, 1, 2].map((at) => instances.start(at, 3)));
  await instances.expectSettled(3);
  await Promise.all([
    instances.start(3, 3),
    instances.start(4, 5),
    instances.cluster(0).setPeers(instances.list(5)),
  ]);
  await instances.start(1, 3);
  await instances.start(2, 5);
  await instances.expectSettled(5);
  await instances.cluster(1).setPeers(instances.list(3));
  for (const at of [3, 4, 0]) await instances.stop(at);
  await instances.start(0, 3);
  await instances.expectSettled(3);
});
