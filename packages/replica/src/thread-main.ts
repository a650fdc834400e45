/**
 * Runs a store in this thread. As a program of its own, it checks a store's database. There is no top-level await,
 * because a CommonJS bundle cannot have one.
 */
import { fileURLToPath } from "node:url";
import { isMainThread, MessageChannel, workerData } from "node:worker_threads";
import { answerCheck, checkInProcess } from "./store/check-database.ts";
import { runStore } from "./store/run-store.ts";
import { linkStore } from "./store/store-link.ts";
import type { WorkerData } from "./store/store-messages.ts";

const data = workerData as WorkerData;
const check = (file: string) =>
  checkInProcess(import.meta.url ? fileURLToPath(import.meta.url) : __filename, file);

if (isMainThread) answerCheck(process.argv[2]!);
else if ("ring" in data) runStore(data.ring, check);
else {
  const { port1, port2 } = new MessageChannel();
  runStore(port1, check);
  const connecting = import("@corosync/client").then(({ connect }) => connect(data.connectOptions));
  void linkStore(port2, data, connecting).then(() => process.exit());
}
