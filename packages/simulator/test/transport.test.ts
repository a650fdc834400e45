import { transportCases } from "@corosync/totem/transport-compliance";
import { describe, it } from "vitest";
import { Network } from "../src/network/network.ts";
import { SendQueue } from "../src/network/send-queue.ts";
import { Separation } from "../src/network/separation.ts";
import { NodeTransport } from "../src/node/node-transport.ts";
import { PROFILES } from "../src/profile.ts";
import { Counts } from "../src/runtime/counts.ts";
import { EventQueue } from "../src/runtime/event-queue.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";
import { Trace } from "../src/runtime/trace.ts";

describe("the simulated transport", () => {
  it.each(transportCases)("$name", async ({ run }) => {
    const queue = new EventQueue();
    const random = new SeededRandom(1);
    const counts = new Counts();
    const conditions = { ...PROFILES.calm, jitterMs: 0 };
    const network = new Network(queue, random, conditions, new Separation(), counts, new Trace(null, null));
    const ringLog = { mcastSent: () => undefined, tokenSent: () => undefined };
    await run({
      members: (count) => Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, addresses: [null] })),
      open: async ({ nodeId, members, config }) => {
        const sends = new SendQueue(nodeId, network, random, 0, counts);
        return new NodeTransport(
          { nodeId, paused: false },
          members,
          config.netMtuBytes,
          network,
          sends,
          ringLog,
        );
      },
      until: async (condition) => {
        for (let steps = 0; !condition(); steps++) {
          if (steps === 1000) throw new Error("it does not come true");
          if (queue.length > 0) queue.step();
        }
      },
    });
  });
});
