/** Fills the service's state, and then measures how long messages to a process group take until a third node has it. */
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@corosync/client";
import { service } from "./settings-service.ts";

const STATE_MB = 50;
const ENTRIES_PER_MB = 2000;
const VALUE = "x".repeat(1e6 / ENTRIES_PER_MB);
const MESSAGE_INTERVAL_MS = 10;

await using cluster = await connect();
const settings = cluster.service(service);
for (let megabyte = 0; megabyte < STATE_MB; megabyte++) {
  const keys = Array.from({ length: ENTRIES_PER_MB }, (_, index) => megabyte * ENTRIES_PER_MB + index);
  await Promise.all(keys.map((key) => settings.set({ key, value: VALUE })));
}

let hasJoined = false;
let delivered = (): void => undefined;
const group = await cluster.cpg.join("join_bench", { receiver: { message: () => delivered() } });
const events = await settings.subscribe();
events.on("synchronized", ({ members }) => {
  hasJoined = members.length === 3;
});
console.log("filled");

let longestMs = 0;
while (!hasJoined) {
  const startMs = performance.now();
  const delivery = new Promise<void>((resolve) => {
    delivered = resolve;
  });
  await Promise.all([group.multicast(Uint8Array.of(0)), delivery]);
  longestMs = Math.max(longestMs, performance.now() - startMs);
  await pause(MESSAGE_INTERVAL_MS);
}
console.log(
  `While a node joins a service of ${STATE_MB} MB, another program waits at most ${Math.round(longestMs)} ms.`,
);
