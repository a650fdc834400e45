import { CPG_BEHAVIOUR, type CpgBehaviour } from "@corosync/cpg/internal";
import { FLOW_CONTROL } from "@corosync/service/internal";
import { describe, expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";

/** The events that a member sees when the daemon reads its multicast during a synchronization. */
async function eventsOfSender(behaviour: CpgBehaviour): Promise<string[] | undefined> {
  const cluster = await CpgCluster.running([1], { behaviour });
  const sender = cluster.connect("sender", 1);
  sender.join("g");
  cluster.settle();
  cluster.take();
  cluster.bus.install([1]);
  // In C, a connection that has not been notified of the synchronization can still send (spec services-cpg-sam 1.7).
  sender.server.word = FLOW_CONTROL.open;
  sender.send("hello");
  cluster.settle();
  return cluster.take()["sender"];
}

describe("a multicast that is read while a synchronization runs (D9)", () => {
  it("is lost with C's behaviour", async () => {
    const behaviour = { ...CPG_BEHAVIOUR, keepMulticastsWhileSynchronizing: false };
    expect(await eventsOfSender(behaviour)).toEqual(["totem 1"]);
  });

  it("is delivered after it by ours", async () => {
    expect(await eventsOfSender(CPG_BEHAVIOUR)).toEqual(["totem 1", "deliver[g] sender: hello"]);
  });
});
