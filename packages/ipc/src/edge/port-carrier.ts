import type { MessagePort } from "node:worker_threads";
import type { CarrierLog } from "../carrier-log.ts";
import type { ClientLimits } from "../client-end.ts";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "../client-limits.ts";
import { connectChannel } from "../connect-channel.ts";
import type { CarrierServer, ClientConnection, ConnectionHandler } from "../connection.ts";
import { ServerEnd } from "../server-end.ts";
import { nextConnectionId, nodeLoop } from "./node-loop.ts";
import { PortChannel } from "./port-channel.ts";

/** Options for serving clients in other threads. */
export interface PortServerOptions {
  /** The service's name, for log lines. */
  readonly service: string;
  readonly handler: ConnectionHandler;
  readonly log?: CarrierLog;
  readonly limits?: Partial<ServerLimits>;
}

/** A service for clients in other threads of the program. */
export interface PortServer {
  readonly server: CarrierServer;
  /** Accepts a client, which passes the other end of the port to `connectPort`. */
  accept(port: MessagePort): void;
}

/** Serves clients that are in other threads of the program. */
export function servePorts({ service, handler, log, limits }: PortServerOptions): PortServer {
  const server = new ServerEnd({
    service,
    handler,
    loop: nodeLoop,
    log: log ?? (() => undefined),
    limits,
    nextConnectionId,
  });
  return { server, accept: (port) => server.accept(new PortChannel(port)) };
}

/**
 * Connects to a service in another thread, which has the other end of the port.
 * @throws CsError when it refuses, or the thread has ended
 */
export function connectPort(
  port: MessagePort,
  service: string,
  limits?: Partial<ClientLimits>,
): Promise<ClientConnection> {
  return connectChannel(new PortChannel(port), {
    operation: `connect to ${service}`,
    maxMessageBytes: DEFAULT_SERVER_LIMITS.maxMessageBytes,
    loop: nodeLoop,
    limits,
  });
}
