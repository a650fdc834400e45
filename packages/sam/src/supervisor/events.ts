import { writeSync } from "node:fs";
import { constants } from "node:os";
import { inspect } from "node:util";
import { strerror } from "@corosync/support";
import type {
  FailureReason,
  InstanceExit,
  InstanceFailure,
  ProcessState,
} from "../supervision/supervision-environment.ts";

const STDERR_FD = 2;
const REPORTED: readonly SupervisionEvent["type"][] = [
  "restart",
  "giving up",
  "check error",
  "start overdue",
];

/**
 * An event that the supervisor passes to `onEvent`, for logging. An instance is one run of the supervised program.
 *
 * - `instance`: an instance has been started.
 * - `spawn failed`: the process of an instance could not be spawned.
 * - `start overdue`: a restarted instance has not called `start` after three intervals, and at least 5 s.
 * - `check error`: a health callback threw `error`, or the last probe before a missed health check did.
 * - `signal`: the supervisor is sending a signal to the instance.
 * - `state`: the program has entered `state`.
 * - `exit`: the process of the instance has ended.
 * - `restart`: an instance has failed, and the next one starts after `delayMs`. `reason` is human-readable.
 * - `giving up`: an instance has failed, and is not restarted. `reason` is human-readable.
 */
export type SupervisionEvent =
  | { readonly type: "instance"; readonly instanceId: number; readonly pid: number | undefined }
  | { readonly type: "start overdue"; readonly instanceId: number; readonly afterMs: number }
  | { readonly type: "spawn failed"; readonly error: Error }
  | { readonly type: "check error"; readonly error: unknown }
  | { readonly type: "signal"; readonly signal: number; readonly reason: FailureReason }
  | { readonly type: "state"; readonly state: ProcessState }
  | { readonly type: "exit"; readonly exit: InstanceExit }
  | {
      readonly type: "restart";
      readonly instanceId: number;
      readonly reason: string;
      readonly delayMs: number;
    }
  | { readonly type: "giving up"; readonly instanceId: number; readonly reason: string };

/** The default of `onEvent`. */
export function reportFailures(event: SupervisionEvent): void {
  if (!REPORTED.includes(event.type)) return;
  try {
    writeSync(STDERR_FD, `sam: ${eventText(event)}\n`);
  } catch {
    // The supervision continues when nobody reads its log.
  }
}

/** Describes an event for a log. */
export function eventText(event: SupervisionEvent): string {
  switch (event.type) {
    case "instance":
      return `instance ${event.instanceId}${event.pid ? ` is process ${event.pid}` : ""}`;
    case "start overdue":
      return `instance ${event.instanceId} has not called start after ${event.afterMs} ms; still waiting`;
    case "spawn failed":
      return strerror(event.error);
    case "check error":
      return `the health check threw ${inspect(event.error)}`;
    case "signal":
      return `${event.reason}: ${signalName(event.signal)}`;
    case "state":
      return event.state;
    case "exit":
      return exitText(event.exit);
    case "restart":
      return `instance ${event.instanceId} failed (${event.reason}); restarting in ${event.delayMs} ms`;
    case "giving up":
      return `instance ${event.instanceId} failed (${event.reason}); giving up`;
  }
}

/** Says why an instance failed. */
export function failureText(
  { reason, exit, beforeStart }: InstanceFailure,
  spawnError: Error | null,
): string {
  if (exit === null) return `cannot be spawned: ${strerror(spawnError)}`;
  return reason ?? `${exitText(exit)}${beforeStart ? " before a successful call to start" : ""}`;
}

/** Returns a name such as `SIGTERM`, or `signal 40` for a signal without one. */
export function signalName(signal: number): string {
  return Object.entries(constants.signals).find(([, number]) => number === signal)?.[0] ?? `signal ${signal}`;
}

function exitText({ code, signal }: InstanceExit): string {
  return signal === null ? `exited with ${code}` : `ended by ${signalName(signal)}`;
}
