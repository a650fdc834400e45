// For the other packages of this project. Any release may change these.
export {
  ACCEPTED,
  type ConnectionCounters,
  FlowControl,
  type FlowControlWord,
  newConnectionCounters,
} from "./protocol/connection.ts";
export { CS_OK, type CsErrorName, csErrorCode } from "./protocol/cs-error.ts";
export { Errno } from "./protocol/errno.ts";
export { BacklogLimit } from "./server/backlog-limit.ts";
export { ConnectionLimit } from "./server/connection-limit.ts";
export { ringLoop } from "./transports/node-loop.ts";
export {
  connectPort,
  type PortConnection,
  type PortServer,
  servePorts,
} from "./transports/port/port-transport.ts";
export { defaultSocketDirectory } from "./transports/stream/address.ts";
export { START_THE_DAEMON } from "./transports/stream/connect.ts";
export { isAddressServed } from "./transports/stream/open-socket.ts";
export { UntrustedServerError } from "./transports/stream/trusted-users.ts";
