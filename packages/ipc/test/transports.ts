import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MessageChannel } from "node:worker_threads";
import {
  type ClientConnection,
  type ClientLimits,
  type ConnectionHandler,
  connectStream,
  listenStream,
  memoryTransport,
  type ServerLimits,
  serviceAddress,
  type TransportServer,
} from "../src/index.ts";
import { ROOT_UID } from "../src/protocol/connection.ts";
import { ROOT_RESERVE } from "../src/server/connection-limit.ts";
import { DEFAULT_SERVER_LIMITS } from "../src/server/limits.ts";
import type { TransportLog } from "../src/server/transport-log.ts";
import { connectPort, servePorts } from "../src/transports/port/port-transport.ts";
import { connectLibqb, memoryOfFiles, ownCredentials } from "./libqb-transport.ts";

export interface TransportUnderTest {
  readonly server: TransportServer;
  connect(): Promise<ClientConnection>;
  dispose(): Promise<void>;
}

export interface OpenOptions {
  readonly limits?: Partial<ServerLimits>;
  readonly clientLimits?: Partial<ClientLimits>;
  readonly log?: TransportLog;
}

export interface TransportKind {
  readonly name: string;
  /** Whether clients still receive data sent before the server closed. libqb checks for the close first. */
  readonly readsAfterTheEnd: boolean;
  open(handler: ConnectionHandler, options?: OpenOptions): Promise<TransportUnderTest>;
}

const memory: TransportKind = {
  name: "memory",
  readsAfterTheEnd: true,
  open(handler, options = {}) {
    const transport = memoryTransport(handler, options);
    return Promise.resolve({ ...transport, dispose: () => transport.server.close() });
  },
};

const port: TransportKind = {
  name: "message ports",
  readsAfterTheEnd: true,
  open(handler, { clientLimits, ...options } = {}) {
    const { server, accept } = servePorts({ service: "test", handler, ...options });
    const connect = () => {
      const { port1, port2 } = new MessageChannel();
      accept(port2);
      return connectPort(port1, "test", clientLimits);
    };
    return Promise.resolve({ server, connect, dispose: () => server.close() });
  },
};

function stream(name: string, address: (directory: string) => string): TransportKind {
  return {
    name,
    readsAfterTheEnd: true,
    async open(handler, { clientLimits, ...options } = {}) {
      const directory = mkdtempSync(join(tmpdir(), "corosync-ipc-"));
      const path = address(directory);
      const server = await listenStream({ service: "test", address: path, handler, ...options });
      return {
        server,
        connect: () => connectStream({ address: path, ...(clientLimits && { limits: clientLimits }) }),
        async dispose() {
          await server.close();
          rmSync(directory, { recursive: true, force: true });
        },
      };
    },
  };
}

/** The number of open files that each libqb client takes. */
const FILES_OF_LIBQB = 7;

/** The connection limit that admits this many clients from this process. */
function filesOf(clients: number): number {
  const reserve = process.geteuid?.() === ROOT_UID ? ROOT_RESERVE : 0;
  return FILES_OF_LIBQB * clients - reserve;
}

/** Converts the limit on connections from clients to open files. */
function withFileLimit(limits: Partial<ServerLimits>): Partial<ServerLimits> {
  const clients = limits.connections ?? DEFAULT_SERVER_LIMITS.connections;
  return { ...limits, connections: filesOf(clients) };
}

/** The transport that C programs use. */
const libqb: TransportKind = {
  name: "libqb ring buffers",
  readsAfterTheEnd: false,
  async open(handler, { clientLimits, limits, ...options } = {}) {
    const directory = mkdtempSync(join(tmpdir(), "corosync-ipc-"));
    const address = serviceAddress("test", directory);
    const server = await listenStream({
      service: "test",
      address,
      handler,
      getPeerCredentials: ownCredentials,
      sharedMemory: () => memoryOfFiles,
      ...options,
      ...(limits && { limits: withFileLimit(limits) }),
    });
    return {
      server,
      connect: () => connectLibqb(address, clientLimits),
      async dispose() {
        await server.close();
        rmSync(directory, { recursive: true, force: true });
      },
    };
  },
};

export const TRANSPORTS: readonly TransportKind[] = [
  memory,
  port,
  libqb,
  stream("stream, socket file", (directory) => serviceAddress("test", directory)),
  stream("stream, abstract name", (directory) => serviceAddress(directory.replaceAll("/", "_"))),
];
