import { readFileSync } from "node:fs";
import type { NodeStatus } from "@corosync/cmap/internal";
import { findLocalAddress, readInterface } from "@corosync/host-network";
import type { HostListener, HostObserver } from "../node/platform.ts";
import { CarrierWatch } from "./carrier-watch.ts";

type InterfaceStatus = NodeStatus["interfaces"][number];

/** The interval of a timer whose lateness reveals the pauses. */
const TICK_MS = 200;
/** The shortest delay of the thread that is recorded as a pause. */
const PAUSE_MIN_MS = 300;
const PAUSES_MAX = 32;
/** The fields of `schedstat` are the time on a processor, the time in a run queue, and the number of time slices. */
const SCHEDSTAT_WAIT_FIELD = 1;
const NS_PER_MS = 1e6;

/** Watches this thread for pauses and the interfaces for losses of carrier, and measures the machine for the node's report. */
export function observeHost(listener: HostListener): HostObserver {
  const pauses: { readonly endMs: number; readonly lengthMs: number }[] = [];
  let tickedMs = performance.now();
  const tick = () => {
    const nowMs = performance.now();
    // The start of a pause is unknown, so it is assumed to lie halfway between two ticks.
    const lengthMs = nowMs - tickedMs - TICK_MS / 2;
    tickedMs = nowMs;
    if (lengthMs < PAUSE_MIN_MS) return;
    pauses.push({ endMs: nowMs, lengthMs });
    if (pauses.length > PAUSES_MAX) pauses.shift();
    listener.paused(Math.round(lengthMs));
  };
  const timer = setInterval(tick, TICK_MS).unref();
  const carriers = new CarrierWatch((address, device) => listener.carrierLost(address, device));
  return {
    close: () => {
      clearInterval(timer);
      carriers.close();
    },
    watchCarriers: (addresses) => carriers.watch(addresses.filter(isOnDevice)),
    measure: (addresses) => {
      // A pause may have ended just now, before the timer has had its turn.
      tick();
      return {
        interfaces: interfacesOf(addresses),
        pauses: pauses.map(({ endMs, lengthMs }) => ({
          agoMs: Math.round(tickedMs - endMs),
          ms: Math.round(lengthMs),
        })),
        cpuWaitMs: cpuWaitMs(),
      };
    },
  };
}

/** Whether an address is on a network device that is worth watching. Those in 127.0.0.0/8 are not. */
function isOnDevice(address: string | null): address is string {
  return address !== null && !address.startsWith("127.");
}

/** How long this thread has waited for a processor since it started; 0 if the system does not say. */
function cpuWaitMs(): number {
  const waitNs = kernelFile("/proc/thread-self/schedstat")?.split(" ")[SCHEDSTAT_WAIT_FIELD] ?? 0;
  return Math.round(Number(waitNs) / NS_PER_MS);
}

/** Describes the interfaces that have a node's addresses, by link, except for those in 127.0.0.0/8. */
function interfacesOf(addresses: readonly (string | null)[]): InterfaceStatus[] {
  // A sandbox may forbid listing the interfaces. Nothing can be said about them then.
  const canList = findLocalAddress("127.0.0.1") !== null;
  if (!canList) return [];
  return addresses.flatMap((address, link) => (isOnDevice(address) ? { link, ...interfaceOf(address) } : []));
}

/** The interface of an address. Its `name` is null unless it works. */
function interfaceOf(address: string): Omit<InterfaceStatus, "link"> {
  const local = findLocalAddress(address);
  if (local === null) return { name: null, mtuBytes: 0, fault: "address-missing" };
  const device = local.interfaceName === null ? null : readInterface(local.interfaceName);
  if (device?.state === "up") return { name: device.name, mtuBytes: device.mtuBytes ?? 0 };
  return { name: null, mtuBytes: 0, ...(device && { fault: device.state, device: device.name }) };
}

/** Returns null on a system that does not have the file. */
function kernelFile(path: string): string | null {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return null;
  }
}
