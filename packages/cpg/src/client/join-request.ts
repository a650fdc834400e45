import { ask, CsError, encodeRequest } from "@corosync/engine";
import { pause } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { DELIVER_INITIAL_TOTEM_CONF, REQUEST_ID } from "../protocol/message-ids.ts";
import { joinRequest } from "../protocol/requests.ts";

/** The most attempts to join while a former process with the same pid is still leaving. */
const JOIN_ATTEMPTS = 500;
const JOIN_RETRY_MS = 10;

/** What a join request carries. */
export interface JoinParameters {
  readonly pid: number;
  readonly initialConfiguration?: boolean;
}

/** Resolves when the join is accepted. @throws CsError CS_ERR_EXIST, or any error of the connection */
export async function requestJoin(
  connection: ClientConnection,
  name: Uint8Array,
  parameters: JoinParameters,
  signal: AbortSignal,
): Promise<void> {
  const flags = parameters.initialConfiguration === false ? 0 : DELIVER_INITIAL_TOTEM_CONF;
  const request = encodeRequest(REQUEST_ID.join, joinRequest, { name, pid: parameters.pid, flags });
  for (let attempt = 1; ; attempt++) {
    try {
      await ask(connection, request, "cpg join", signal);
      return;
    } catch (error) {
      if (error instanceof CsError && error.code === "CS_ERR_EXIST") {
        const advice = `A process with pid ${parameters.pid} on this node is already a member. If this process is closing the group, await that first. Processes in different containers can have the same pid; give each a distinct one with the pid option.`;
        throw new CsError("CS_ERR_EXIST", "cpg join", { advice });
      }
      const leaving =
        error instanceof CsError && (error.code === "CS_ERR_TRY_AGAIN" || error.code === "CS_ERR_BUSY");
      if (!leaving || attempt === JOIN_ATTEMPTS) throw error;
    }
    await pause(JOIN_RETRY_MS, signal);
  }
}
