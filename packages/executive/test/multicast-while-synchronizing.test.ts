import { FlowControl } from "@corosync/ipc/internal";
import { expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";

it("a multicast that is read while a synchronization runs is delivered after it (D9)", async () => {
  const cluster = new CpgCluster();
  await cluster.start(1);
  cluster.bus.install([1]);
  cluster.settle();
  const sender = cluster.connect("sender", 1);
  sender.join("g");
  cluster.settle();
  cluster.take();
  cluster.bus.install([1]);
  // In C, a connection that has not been notified of the synchronization can still send (spec services-cpg-sam 1.7).
  sender.server.word = FlowControl.open;
  sender.send("hello");
  cluster.settle();
  expect(cluster.take()["sender"]).toEqual(["totem 1", "deliver[g] sender: hello"]);
});
