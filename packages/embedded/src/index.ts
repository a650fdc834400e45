export type { EmbeddedCluster } from "./embedded-cluster.ts";
export type { ServiceModule, ServiceOption } from "./load-services.ts";
export {
  type OpenClusterOptions,
  openCluster,
  type PeerOptions,
} from "./open-cluster.ts";
export type { NodeOptions } from "./start-node.ts";
