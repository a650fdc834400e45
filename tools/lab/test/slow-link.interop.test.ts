import { expect, it } from "vitest";
import { expectExchange } from "./delivery-check.ts";
import { withCluster } from "./interop-cluster.ts";

/** The rate is so low that the packets of one visit take a large part of a second to send. */
const RATE = "20mbit";
const CONFIG = { totem: { window_size: 300, max_messages: 200 } };
const COUNT = 150;

it("waits for a slow link, and neither loses the ring nor a message", () =>
  withCluster(["ts", "ts", "c"], CONFIG, async (cluster) => {
    await cluster.startAll();
    const shape = ["root", "tbf", "rate", RATE, "burst", "20kb", "latency", "10000ms"];
    await cluster.lab.host(1).run(["tc", "qdisc", "add", "dev", "eth0", ...shape]);
    const formed = cluster.numbers.map((number) => cluster.node(number).ring.formedCount);
    const clients = await cluster.joinAll(60_000);
    await expectExchange(clients, COUNT);
    expect(cluster.numbers.map((number) => cluster.node(number).ring.formedCount)).toEqual(formed);
  }));
