// For the other packages of this project. Any release may change these.
export { replaceFile, replaceFileSync, syncDirectory, writeNewFile } from "./atomic-write.ts";
export { lockDirectory } from "./directory-lock.ts";
export { type FileIdentity, fileIdentity, isSameFile, probeBirthTimes } from "./file-identity.ts";
export { processExists, processName } from "./processes.ts";
export { type ConnectionCounters, newConnectionCounters } from "./protocol/connection.ts";
export { CS_OK, type CsErrorName, csErrorCode } from "./protocol/cs-error.ts";
export { Errno } from "./protocol/errno.ts";
export { setRunningTimeout } from "./running-timeout.ts";
export { BacklogLimit } from "./server/backlog-limit.ts";
export { ConnectionLimit } from "./server/limits.ts";
export { childEnvironment, startThread, threadFile } from "./start-thread.ts";
export { ringLoop } from "./transports/node-loop.ts";
export { connectPort, type PortServer, servePorts } from "./transports/port/port-transport.ts";
export { START_THE_DAEMON } from "./transports/stream/connect.ts";
export { isAddressServed } from "./transports/stream/open-socket.ts";
