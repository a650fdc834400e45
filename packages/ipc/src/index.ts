export type { ClientLimits } from "./client/ipc-client.ts";
export type { TaskScheduler } from "./protocol/byte-channel.ts";
export type {
  ClientConnection,
  ConnectionHandler,
  PeerCredentials,
  RequestOutcome,
  ServerConnection,
  TransportServer,
} from "./protocol/connection.ts";
export { CsError } from "./protocol/cs-error.ts";
export type { ServerLimits } from "./server/limits.ts";
export {
  type MemoryTransport,
  type MemoryTransportOptions,
  memoryTransport,
} from "./transports/memory/memory-transport.ts";
export { serviceAddress } from "./transports/stream/address.ts";
export { type ConnectStreamOptions, connectStream } from "./transports/stream/connect.ts";
export { type ListenStreamOptions, listenStream } from "./transports/stream/listen.ts";
