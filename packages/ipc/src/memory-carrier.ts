import type { EventLoop } from "./byte-channel.ts";
import type { CarrierLog } from "./carrier-log.ts";
import type { ClientLimits } from "./client-end.ts";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "./client-limits.ts";
import { connectChannel } from "./connect-channel.ts";
import type { CarrierServer, ClientConnection, ConnectionHandler, PeerCredentials } from "./connection.ts";
import { CsError } from "./cs-error.ts";
import { nextConnectionId, nodeLoop } from "./edge/node-loop.ts";
import { MemoryChannel } from "./memory-channel.ts";
import { ServerEnd } from "./server-end.ts";

/** Options of a carrier in memory. */
export interface MemoryCarrierOptions {
  /** The service's name, for log lines. */
  readonly service?: string;
  /** The event loop, by default Node's. A simulator injects its own. */
  readonly loop?: EventLoop;
  readonly log?: CarrierLog;
  readonly limits?: Partial<ServerLimits>;
  readonly clientLimits?: Partial<ClientLimits>;
  /** The credentials of every client, for the server. Default null. */
  readonly credentials?: PeerCredentials | null;
  /** Returns connection ids that are unique within the process. The default is a counter. */
  readonly nextConnectionId?: () => number;
}

/** Both ends of a carrier within the process. */
export interface MemoryCarrier {
  readonly server: CarrierServer;
  /** @throws CsError when the server refuses, or was closed */
  connect(): Promise<ClientConnection>;
}

/**
 * A carrier within the process, for simulations and tests: the same protocol over a pipe in memory.
 * With an injected loop nothing in it depends on time or on the operating system.
 */
export function memoryCarrier(handler: ConnectionHandler, options: MemoryCarrierOptions = {}): MemoryCarrier {
  const loop = options.loop ?? nodeLoop;
  const server = new ServerEnd({
    service: options.service ?? "memory",
    handler,
    loop,
    log: options.log ?? (() => undefined),
    limits: options.limits,
    knownCredentials: options.credentials ?? null,
    nextConnectionId: options.nextConnectionId ?? nextConnectionId,
  });
  const operation = `connect to ${options.service ?? "memory"}`;
  const connect = (): Promise<ClientConnection> => {
    if (server.closing) return Promise.reject(new CsError("CS_ERR_LIBRARY", operation));
    const [near, far] = MemoryChannel.pair(loop);
    server.accept(far);
    return connectChannel(near, {
      operation,
      maxMessageBytes: options.limits?.maxMessageBytes ?? DEFAULT_SERVER_LIMITS.maxMessageBytes,
      loop,
      limits: options.clientLimits,
    });
  };
  return { server, connect };
}
