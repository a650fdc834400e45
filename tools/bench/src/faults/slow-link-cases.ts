import { join } from "node:path";
import type { FaultCase } from "./fault-cases.ts";

const QUEUE_FILLER = join(import.meta.dirname, "../../dist/faults/queue-filler.js");
const MEGABITS_PER_SECOND = 4;

/** A transfer keeps a queue full in front of one node on link 0, and link 1 is healthy. Select them with `--only queue`. */
export const SLOW_LINK_CASES: readonly FaultCase[] = [50, 200, 600, 2200].map((queueMs) => ({
  title: `the preferred of two links has a queue of ${queueMs} ms`,
  config: { links: 2 },
  senders: { nodes: [1, 2], intervalMs: 50, bytes: 200 },
  figures: ["median delay", "rings"],
  seconds: 20,
  async inject(lab, { number }) {
    const address = lab.identity.linkAddress(number, 0);
    const port = `dev ${lab.identity.portName(number)}`;
    // The links share a cable, so only the packets to this address pass through the queue.
    const commands = [
      `tc qdisc add ${port} root handle 1: htb`,
      `tc class add ${port} parent 1: classid 1:1 htb rate ${MEGABITS_PER_SECOND}mbit`,
      `tc qdisc add ${port} parent 1:1 pfifo limit 100000`,
      `tc filter add ${port} parent 1: protocol ip u32 match ip dst ${address} flowid 1:1`,
      "echo ready",
    ];
    await lab.spawnAtSwitch(["sh", "-ec", commands.join("\n")], "tc").waitForLog(/^ready$/);
    const filler = [process.execPath, QUEUE_FILLER, address];
    await lab
      .host(number)
      .spawn(filler, "receiver")
      .waitForLog(/^ready$/);
    const windowBytes = 125 * MEGABITS_PER_SECOND * queueMs;
    await lab
      .host(1)
      .spawn([...filler, String(windowBytes)], "sender")
      .waitForLog(/^ready$/);
  },
}));
