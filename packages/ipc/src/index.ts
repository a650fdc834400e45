export { replaceFile, replaceFileSync, syncDirectory, writeNewFile } from "./atomic-write.ts";
export type { ClientLimits } from "./client/ipc-client.ts";
export { lockDirectory } from "./directory-lock.ts";
export type { EventLoop } from "./protocol/byte-channel.ts";
export type {
  ClientConnection,
  ConnectionHandler,
  PeerCredentials,
  RequestOutcome,
  ServerConnection,
  TransportServer,
} from "./protocol/connection.ts";
export { type ConnectionCounters, newConnectionCounters } from "./protocol/connection.ts";
export {
  CS_ERROR_NAMES,
  CS_OK,
  CsError,
  type CsErrorCode,
  type CsErrorName,
  csErrorCode,
} from "./protocol/cs-error.ts";
export { BacklogLimit, type Reader } from "./server/backlog-limit.ts";
export type { ServerLimits } from "./server/limits.ts";
export { ConnectionLimit } from "./server/limits.ts";
export type { TransportLog } from "./server/transport-log.ts";
export type { SharedMemory, SharedWords } from "./transports/libqb/shared-memory.ts";
export {
  type MemoryTransport,
  type MemoryTransportOptions,
  memoryTransport,
} from "./transports/memory/memory-transport.ts";
export {
  connectPort,
  type PortServer,
  type PortServerOptions,
  servePorts,
} from "./transports/port/port-transport.ts";
export { isAddressServed, serviceAddress } from "./transports/stream/address.ts";
export { type ConnectStreamOptions, connectStream } from "./transports/stream/connect.ts";
export { AddressInUseError, type ListenStreamOptions, listenStream } from "./transports/stream/listen.ts";
export type { GetPeerCredentials } from "./transports/stream/socket-channel.ts";
