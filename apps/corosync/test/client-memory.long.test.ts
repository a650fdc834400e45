import { connect } from "@corosync/client";
import { afterAll, beforeAll, expect, it } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

/**
 * Preloaded into the daemon. On an otherwise unused signal, it collects garbage and prints the memory in use. It
 * collects twice, because buffers are freed in the background and only the next collection waits for that.
 */
const REPORTER = `
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc");
let reports = 0;
process.on("SIGWINCH", () => {
  collect();
  collect();
  const { heapUsed, external } = process.memoryUsage();
  process.stderr.write("in use " + ++reports + ": " + (heapUsed + external) + " bytes\\n");
});`;

/** V8's compilers are turned off, because compiled code keeps growing for a long time and is not a leak. */
const NODE_OPTIONS = `--jitless --import=data:text/javascript,${encodeURIComponent(REPORTER)}`;

/** The number of clients that die between two reports. */
const DEATHS = 200;
const REPORTS = 8;
/** Less than the smallest object with a few fields. */
const BYTES_PER_DEATH = 100;

let sandbox: Sandbox;
let daemon: DaemonProcess;
beforeAll(async () => {
  sandbox = new Sandbox();
  daemon = new DaemonProcess(["-f", ...sandbox.args], { NODE_OPTIONS });
  await daemon.logged(READY);
});
afterAll(async () => {
  await daemon.kill("SIGKILL");
  sandbox.remove();
});

async function usedBytes(report: number): Promise<number> {
  daemon.signal("SIGWINCH");
  const line = new RegExp(`in use ${report}: (\\d+) bytes\n`);
  await daemon.logged(line);
  return Number(line.exec(daemon.errors.text)![1]);
}

it("a daemon leaks no memory for clients that joined and died", { timeout: 240_000 }, async () => {
  const used: number[] = [];
  for (let report = 1; report <= REPORTS; report++) {
    for (let death = 0; death < DEATHS; death++) {
      const mortal = await connect({ socketDirectory: sandbox.path });
      await mortal.cpg.join("mortals", { pid: 100 });
      await mortal.close();
    }
    used.push(await usedBytes(report));
  }
  const growth = used.slice(1).map((bytes, i) => (bytes - used[i]!) / DEATHS);
  // Use the median, because a leak shows in every interval.
  const median = growth.toSorted((a, b) => a - b)[growth.length >> 1];
  expect(median, `bytes a death: ${growth.join(", ")}`).toBeLessThan(BYTES_PER_DEATH);
});
