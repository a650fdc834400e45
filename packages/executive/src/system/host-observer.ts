import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import type { HostObserver } from "../node/platform.ts";

const TICK_MS = 200;
/** A timer that is later than this shows a pause. */
const PAUSE_MIN_MS = 300;
const PAUSES_MAX = 32;

/** Watches this thread for pauses, and measures the machine for the node's report. */
export function observeHost(): HostObserver {
  const pauses: { readonly endMs: number; readonly lengthMs: number }[] = [];
  let tickedMs = performance.now();
  const tick = () => {
    const nowMs = performance.now();
    // The pause began at some time between two ticks.
    const lateMs = nowMs - tickedMs - TICK_MS / 2;
    tickedMs = nowMs;
    if (lateMs >= PAUSE_MIN_MS && pauses.push({ endMs: nowMs, lengthMs: lateMs }) > PAUSES_MAX)
      pauses.shift();
  };
  const timer = setInterval(tick, TICK_MS).unref();
  return {
    close: () => clearInterval(timer),
    measure: (addresses) => {
      tick();
      const running = runningInterfaces();
      const interfaces = addresses.flatMap((address, link) => {
        // All of 127.0.0.0/8 belongs to the loopback interface, although it lists only one address.
        if (running === null || address === null || address.startsWith("127.")) return [];
        const found = running.find(([, own]) => own?.some((one) => one.address === address));
        const name = found?.[0].split(":")[0] ?? null;
        return { link, name, mtuBytes: Number(kernelFile(`/sys/class/net/${name}/mtu`)) };
      });
      return {
        interfaces,
        pauses: pauses.map(({ endMs, lengthMs }) => ({
          agoMs: Math.round(tickedMs - endMs),
          ms: Math.round(lengthMs),
        })),
        cpuWaitMs: Math.round(Number(kernelFile("/proc/thread-self/schedstat")?.split(" ")[1] ?? 0) / 1e6),
      };
    },
  };
}

function runningInterfaces() {
  try {
    return Object.entries(networkInterfaces());
  } catch {
    // A sandbox may forbid listing the interfaces.
    return null;
  }
}

/** Returns null on a system that does not have the file. */
function kernelFile(path: string): string | null {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return null;
  }
}
