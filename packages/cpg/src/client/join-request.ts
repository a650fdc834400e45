import { ask, CsError, encodeRequest } from "@corosync/engine";
import { pause } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { DELIVER_INITIAL_TOTEM_CONF, REQUEST_ID } from "../protocol/message-ids.ts";
import { joinRequest } from "../protocol/requests.ts";

const JOIN_RETRY_MS = 10;

/** A process in a group. */
export interface Member {
  readonly name: Uint8Array;
  readonly nodeId: number;
  readonly pid: number;
}

/**
 * The members in this thread that have begun to leave, by `keyOf`. Until the ring has delivered such a leave, a daemon
 * refuses a new join with CS_ERR_EXIST, exactly as if the member were staying.
 */
const leaving = new Map<string, Member>();

function keyOf({ name, nodeId, pid }: Member): string {
  return `${nodeId}/${pid}/${name}`;
}

/** Makes a new join of this member wait for its leave. Returns a function to call when the leave is over. */
export function noteLeaving(member: Member): () => void {
  const key = keyOf(member);
  leaving.set(key, member);
  return () => {
    if (leaving.get(key) === member) leaving.delete(key);
  };
}

/**
 * Resolves when the join is accepted. While a former member with the same pid is leaving, the request is repeated until
 * the ring has delivered that leave, which may take a membership change.
 * @throws CsError CS_ERR_EXIST, or any error of the connection; the signal's reason
 */
export async function requestJoin(
  connection: ClientConnection,
  member: Member,
  initialConfiguration: boolean,
  signal: AbortSignal,
): Promise<void> {
  const { name, pid } = member;
  const key = keyOf(member);
  const flags = initialConfiguration ? DELIVER_INITIAL_TOTEM_CONF : 0;
  const request = encodeRequest(REQUEST_ID.join, joinRequest, { name, pid, flags });
  for (;;) {
    // The leave may be delivered while the refusal is on its way.
    const wasLeaving = leaving.has(key);
    try {
      await ask(connection, request, "cpg join", signal);
      // The former member may never read its leave, and must not delay the refusal of a real duplicate.
      leaving.delete(key);
      return;
    } catch (error) {
      const code = error instanceof CsError ? error.code : null;
      if (code === "CS_ERR_EXIST" && !wasLeaving) {
        const advice = `A process with pid ${pid} on this node is already a member. If this process is closing the group, await that first. Processes in different containers can have the same pid; give each a distinct one with the pid option.`;
        throw new CsError("CS_ERR_EXIST", "cpg join", { advice });
      }
      if (code !== "CS_ERR_EXIST" && code !== "CS_ERR_TRY_AGAIN" && code !== "CS_ERR_BUSY") throw error;
    }
    await pause(JOIN_RETRY_MS, signal);
  }
}
