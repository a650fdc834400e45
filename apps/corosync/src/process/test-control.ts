/** Turns the control channel on; the daemon must have been started with an IPC channel by its parent. */
const CONTROL_VARIABLE = "COROSYNC_TEST_CONTROL";

export interface TestControl {
  /** Notifies the parent that the daemon is ready. */
  ready(): void;
  /** Calls `block` for each `{ block, links }` message from the parent, starting with the latest one received. */
  control(block: (blocked: Blocked) => void): void;
}

/** The nodes and links that a daemon neither sends to nor hears. */
export interface Blocked {
  /** Node ids. */
  readonly block: readonly number[];
  /** Link numbers. Only knet has more than one link. */
  readonly links: readonly number[];
}

/**
 * Opens the control channel for tests and demonstrations. With `COROSYNC_TEST_CONTROL=1`, the parent process can tell
 * the daemon over IPC to drop all packets from and to some nodes, or on some links. This partitions the network without
 * root privileges. The daemon stops when the parent goes away.
 *
 * The daemon sends `{ ready: true }` when it serves clients. Each `{ block, links }` from the parent replaces the
 * previous one. `apps/local-cluster` works this way.
 *
 * @returns null if the control channel is not enabled
 */
export function openTestControl(parentGone: () => void): TestControl | null {
  if (process.env[CONTROL_VARIABLE] !== "1" || process.send === undefined) return null;
  let latest: Blocked | null = null;
  let act: ((blocked: Blocked) => void) | null = null;
  process.on("message", (message) => {
    if (typeof message !== "object" || message === null || !("block" in message)) return;
    const links = "links" in message ? message.links : [];
    if (!areNumbers(message.block) || !areNumbers(links)) return;
    latest = { block: message.block, links };
    act?.(latest);
  });
  process.once("disconnect", parentGone);
  return {
    ready: () => {
      if (process.connected) process.send?.({ ready: true }, () => undefined);
    },
    control: (block) => {
      act = block;
      if (latest !== null) block(latest);
    },
  };
}

/** The name under which a daemon with test control finds itself in the nodelist, so that several can share a machine. */
export function testHostName(): string | undefined {
  return process.env[CONTROL_VARIABLE] === "1" ? process.env["COROSYNC_TEST_HOST_NAME"] : undefined;
}

function areNumbers(value: unknown): value is readonly number[] {
  return Array.isArray(value) && value.every((number) => Number.isInteger(number) && number >= 0);
}
