import { connect } from "@corosync/client";
import type { NodeLayout } from "./cluster-configuration.ts";

/**
 * Measures how long the ring stands still for a program on one node when a fault strikes another.
 * @returns the time in milliseconds from the fault until the program's messages come back again
 * @throws CsError when the node's daemon ends meanwhile; the error of `fault`
 */
export async function measureStall(
  { socketDirectory }: NodeLayout,
  fault: () => Promise<void>,
): Promise<number> {
  await using cluster = await connect({ socketDirectory });
  const group = await cluster.cpg.join(`stall ${socketDirectory.slice(-100)}`);
  const events = group[Symbol.asyncIterator]();
  const roundTrip = async (): Promise<void> => {
    await group.multicast(new Uint8Array(1));
    for (let event = await events.next(); !event.done && event.value.type !== "message";)
      event = await events.next();
  };
  await roundTrip();
  const startMs = performance.now();
  await fault();
  // The token may visit this node once more before it reaches the dead one, but not twice.
  await roundTrip();
  await roundTrip();
  return performance.now() - startMs;
}
