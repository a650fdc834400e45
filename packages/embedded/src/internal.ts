// For the simulator. Any release may change these.
export { PeerDiscovery } from "./peer-discovery.ts";
export { parsePeer } from "./peer-list.ts";
export { type PeerEnvironment, PeerService } from "./peer-service.ts";
export { peerSettings } from "./peer-settings.ts";
export { PeersClient } from "./peers-client.ts";
export { Problems } from "./problems.ts";
export { type StartedNode, startNode } from "./start-node.ts";
