import type { ConnectionHandler } from "@corosync/ipc";
import { ACCEPTED } from "@corosync/ipc/internal";
import type { ServiceEngine } from "../engine.ts";
import { requestHeader } from "../message-header.ts";

/** Serves an engine without an executive. For `handled`, see `TestConnector`. */
export function engineHandler(
  engine: ServiceEngine,
  handled?: (requestId: number | null) => void,
): ConnectionHandler {
  return {
    accept: () => ACCEPTED,
    connectionOpened: (connection) => engine.connectionOpened?.(connection),
    request: (connection, request) => {
      const id = request.i32(requestHeader.at.id);
      const handler = engine.requests[id];
      if (handler === undefined) throw new Error(`${engine.name} has no request ${id}`);
      const outcome = handler.handle(connection, request);
      handled?.(id);
      return outcome;
    },
    connectionClosed: (connection) => {
      engine.connectionClosed?.(connection);
      handled?.(null);
    },
  };
}
