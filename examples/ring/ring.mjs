// A chat on the ring alone, without a daemon. Run it in up to three terminals, and type lines in each:
//
//   node examples/ring/ring.mjs 1     (then 2 and 3)
//
// All nodes print the same lines in the same order. Ctrl+D leaves the ring, and Ctrl+C is a crash.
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

// node:readline would also end a line at U+2028, which pasted text may contain.
let rest = "";
for await (const text of process.stdin.setEncoding("utf8")) {
  const lines = (rest + text).split(/\r?\n/);
  rest = lines.pop() ?? "";
  for (const line of lines) await ring.multicast(Buffer.from(line));
}
if (rest !== "") await ring.multicast(Buffer.from(rest));
await ring.leave();
