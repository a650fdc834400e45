// Workers that agree on a leader through a process group, and that SAM replaces when they hang or lose quorum.
// Start a cluster with `npm start`. Then run this in several terminals, with a directory that it has printed:
//
//   COROSYNC_SOCKET_DIR=… node examples/supervised-group/worker.mjs
//
// `kill -USR2 PID` makes a worker hang. SAM ends it, the others see it leave, and its next instance joins.
import { joinGroup } from "@corosync/cpg";
import { sam } from "@corosync/sam";

await sam.initialize({ intervalMs: 1000, recovery: "restart", quorum: true });
const { instanceId } = await sam.register(); // the first process stays here, as the supervisor
await sam.hcCallbackRegister(() => true); // a blocked event loop misses this check
await sam.start(); // waits for quorum

process.on("SIGUSR2", () => {
  for (;;);
});
console.log(`instance ${instanceId} has pid ${process.pid}`);

const group = await joinGroup("workers");
for await (const event of group) {
  if (event.type === "message") console.log(`${Buffer.from(event.data)}`);
  if (event.type !== "membership") continue;
  // Every member has the same list, so they need no election.
  const [leader] = event.members;
  if (leader.nodeId === group.nodeId && leader.pid === group.pid)
    await group.multicast(Buffer.from(`pid ${group.pid} leads a group of ${event.members.length}`));
}
