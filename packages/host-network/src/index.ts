export { findLocalAddress, isTentative, type LocalAddress, localAddresses } from "./addresses.ts";
export {
  hasStrictReversePath,
  listInterfaces,
  type NetworkInterface,
  readCarrierDownCount,
  readFaultCounts,
  readInterface,
} from "./interfaces.ts";
export {
  localAddressesWithInterfaces,
  lookUpRoute,
  type Route,
  readHardwareAddresses,
  systemSearchPath,
} from "./iproute.ts";
export type { Kernel } from "./kernel.ts";
export type { Prefix } from "./prefix.ts";
export { isArpUnanswered, isLinkLocal, routeMtuBytes } from "./routes.ts";
export { type BoundSocket, boundUdpSockets, udpChecksumErrors } from "./sockets.ts";
