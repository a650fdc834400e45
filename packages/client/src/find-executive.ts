import { CsError } from "@corosync/engine";
import { pause } from "@corosync/engine/internal";
import { emitWarning } from "@corosync/support/system";
import type { BackOff } from "./back-off.ts";
import type { Connections, OpenConnection } from "./connections.ts";
import { isAbsent } from "./reconnecting-session.ts";

/** Resolves when one of the services has answered. @throws the first error when none did */
export async function findExecutive(
  connections: Connections,
  services: readonly string[],
  signal: AbortSignal | undefined,
): Promise<void> {
  let firstError: CsError | undefined;
  for (const service of services) {
    try {
      await connections.of(service).shared(signal);
      return;
    } catch (error) {
      signal?.throwIfAborted();
      if (!isAbsent(error)) throw error;
      firstError ??= error;
    }
  }
  throw firstError ?? new CsError("CS_ERR_INVALID_PARAM", "connect with an empty list of services");
}

/** Retries `find` while no executive runs, because a program may be started during a restart of the executive. */
export async function waitForExecutive(
  find: () => Promise<void>,
  backOff: BackOff,
  signal: AbortSignal | undefined,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await find();
    } catch (error) {
      if (!isAbsent(error) || signal?.aborted) throw error;
      if (attempt === 1)
        emitWarning(`Waiting for Corosync, because reconnect is set: ${error.message}`, "ClusterWarning");
    }
    await pause(backOff.next(), signal);
  }
}

/** Whether one of the services accepts a new connection. An existing one may be lost without having noticed yet. */
export async function isRunning(
  open: OpenConnection,
  services: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const service of services) {
    const connection = await open(service, signal).catch(() => null);
    if (connection === null) continue;
    void connection.close();
    return true;
  }
  return false;
}
