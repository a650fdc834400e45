// For the other packages of this project. Any release may change these.

export type { KnetCounters, WorkTimes } from "./knet-counters.ts";
export type { Datagrams, HostEvents } from "./knet-environment.ts";
export { type Link, LinkCounters, TICK_MS, type Traffic } from "./link.ts";
export { COMPRESSION_NAMES, createCompression } from "./message-compression.ts";
export { ReplayReport } from "./replay-report.ts";
export { AddressBinding, whyUnbound } from "./sockets/address-binding.ts";
export { hasLinkScope, type LocalEnd, localEnd, withoutZone } from "./sockets/local-end.ts";
export type { OpenDatagramSocket } from "./sockets/native-peer-socket.ts";
export { boundSocket, closeSocket, isCongested } from "./sockets/node-socket.ts";
export { openPeerSocket } from "./sockets/open-peer-socket.ts";
export type { PeerSocket, SendOutcome } from "./sockets/peer-socket.ts";
export { trafficClassOf } from "./sockets/traffic-class.ts";
