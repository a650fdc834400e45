export type { ClientLimits } from "./client/ipc-client.ts";
export { connect, type MessageClient, type MessageClientOptions } from "./message-client.ts";
export {
  type ConnectedClient,
  listen,
  type MessageServer,
  type MessageServerOptions,
} from "./message-server.ts";
export type { TaskScheduler } from "./protocol/byte-channel.ts";
export type {
  ClientConnection,
  ConnectionHandler,
  Outbox,
  PeerCredentials,
  RequestOutcome,
  ServerConnection,
  TransportServer,
} from "./protocol/connection.ts";
export { CsError, type CsErrorName } from "./protocol/cs-error.ts";
export type { IpcMessage } from "./protocol/message.ts";
export type { ServerLimits } from "./server/limits.ts";
export {
  type MemoryTransport,
  type MemoryTransportOptions,
  memoryTransport,
} from "./transports/memory/memory-transport.ts";
export { serviceAddress } from "./transports/stream/address.ts";
export { type ConnectStreamOptions, connectStream } from "./transports/stream/connect.ts";
export { AddressInUseError, type ListenStreamOptions, listenStream } from "./transports/stream/listen.ts";
