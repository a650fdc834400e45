/** How services are started and stopped on a platform, by `createNode` and by `startExecutive`. */
import type { Executive, ExecutiveOptions } from "../executive.ts";
import { parseTime } from "./parse-time.ts";
import type { NodePlatform } from "./platform.ts";

/** The longest wait for the last messages of a leaving node to reach the others. */
export const LEAVE_TIMEOUT_MS = 2_000;
/** The longest wait for services to save their states. systemd's unit and Kubernetes kill a process after 30 s. */
const PREPARE_STOP_TIMEOUT_MS = 20_000;

type ServicePlatform = Pick<NodePlatform, "log" | "loop" | "time" | "serviceStorage" | "ownerUid">;

/** Returns the options of an executive that give its services their log, clocks and storage. */
export function serviceEnvironment(platform: ServicePlatform): Omit<ExecutiveOptions, "totem" | "services"> {
  const { log, loop } = platform;
  return {
    log,
    ownerUid: platform.ownerUid,
    random: () => loop.random(2 ** 32),
    nowMs: () => loop.now(),
    timeOfDayMs: () => parseTime(platform.time()),
    storage: (service) => platform.serviceStorage(service),
    setTimer: (ms, expired) => loop.setTimer(ms, expired),
  };
}

/** Lets the services save their states, and unloads them. Resolves as `prepareClose` does. */
export async function stopServices(
  executive: Executive,
  { log, loop }: ServicePlatform,
  signal?: AbortSignal,
): Promise<Error | null> {
  const within = <Result>(timeoutMs: number, step: (ended: AbortSignal) => Promise<Result>) => {
    const timeout = new AbortController();
    const cancelTimeout = loop.setTimer(timeoutMs, () => timeout.abort());
    return step(signal ? AbortSignal.any([signal, timeout.signal]) : timeout.signal).finally(cancelTimeout);
  };
  const notSaved = await within(PREPARE_STOP_TIMEOUT_MS, (ended) => executive.prepareClose(ended));
  log("SERV", "notice", "Unloading all Corosync service engines.");
  await within(LEAVE_TIMEOUT_MS, (ended) => executive.close(ended));
  return notSaved;
}
