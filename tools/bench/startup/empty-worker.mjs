// What Node itself takes for a program with a second thread.
import { isMainThread, parentPort, Worker } from "node:worker_threads";

if (isMainThread) {
  new Worker(new URL(import.meta.url)).once("message", () =>
    console.log(JSON.stringify({ ...process.cpuUsage(), rss: process.memoryUsage.rss() })),
  );
} else parentPort.on("message", () => undefined).postMessage("started");
