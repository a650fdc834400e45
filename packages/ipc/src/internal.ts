// For the other packages of this project. Any release may change these.
export { replaceFile, replaceFileSync, syncDirectory, writeNewFile } from "./atomic-write.ts";
export { lockDirectory } from "./directory-lock.ts";
export { type ConnectionCounters, newConnectionCounters } from "./protocol/connection.ts";
export { CS_OK, type CsErrorCode, type CsErrorName, csErrorCode } from "./protocol/cs-error.ts";
export { BacklogLimit } from "./server/backlog-limit.ts";
export { ConnectionLimit } from "./server/limits.ts";
export { connectPort, type PortServer, servePorts } from "./transports/port/port-transport.ts";
export { isAddressServed } from "./transports/stream/address.ts";
export { AddressInUseError } from "./transports/stream/listen.ts";
