// A chat on the ring alone, without a daemon. Run it in up to three terminals, and type lines in each:
//
//   node examples/ring/ring.mjs 1     (then 2 and 3)
//
// All nodes print the same lines in the same order. Ctrl+D leaves the ring, and Ctrl+C is a crash.
import { createInterface } from "node:readline";
import { createRing, udpu } from "@corosync/totem";

const ring = await createRing({
  nodeId: Number(process.argv[2]),
  // On several machines, list their addresses here, and add a `secret`.
  members: [1, 2, 3].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] })),
  transport: udpu({ port: Number(process.env.PORT ?? 5405) }),
  settings: { failureTimeoutMs: 800 },
});
ring.on("membership", ({ members }) => console.log(`members: ${members.join(", ")}`));
ring.on("message", ({ nodeId, data }) => console.log(`node ${nodeId}: ${Buffer.from(data)}`));

for await (const line of createInterface({ input: process.stdin })) await ring.multicast(Buffer.from(line));
await ring.leave();
