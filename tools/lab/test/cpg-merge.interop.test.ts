import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { type StressClient, startStress } from "../src/index.ts";
import { expectSameLines } from "./delivery-check.ts";
import { withCluster } from "./interop-cluster.ts";

/** A message takes many token visits, so one is partly sent at almost any moment. */
const MESSAGE_BYTES = 500_000;
const NODE_UP = /^confchg .*:4( |$)/;

it("C nodes on both sides of a merge get the message that our node had partly sent (spec totem 14.5)", () =>
  withCluster(["ts", "c", "c"], {}, async (cluster) => {
    const { lab } = cluster;
    await cluster.startAll();
    const options = { group: "g", seed: 1, minLengthBytes: MESSAGE_BYTES, maxLengthBytes: MESSAGE_BYTES };
    const clients = await Promise.all(lab.hosts.map((host) => startStress(host, "c", options)));
    const [sender, stayer] = clients as [StressClient, StressClient];
    await Promise.all(clients.map((one) => one.waitForGroup(clients)));
    await lab.cut([1, 2], [3]);
    await Promise.all([cluster.waitForRing([1, 2]), cluster.waitForRing([3])]);
    await lab.host(1).run("tc qdisc add dev eth0 root tbf rate 20mbit burst 20k limit 2m".split(" "));
    sender.send(1000);
    await stayer.waitForDelivered(1);
    await lab.heal();

    await Promise.all(clients.map(({ process }) => process.waitForLog(NODE_UP)));
    const firstAfterMerge = ({ events }: StressClient) =>
      events
        .slice(events.findIndex((line) => NODE_UP.test(line)))
        .filter((line) => line.startsWith("message "))
        .slice(0, 2);
    await waitFor(() => clients.every((one) => firstAfterMerge(one).length === 2));
    expectSameLines(clients, firstAfterMerge);
    expect(stayer.messages).toEqual(stayer.messages.map((_, counter) => sender.messageLine(counter)));
  }));
