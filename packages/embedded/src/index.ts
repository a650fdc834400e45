export { CsError } from "@corosync/client";
export { CipherSuiteError } from "@corosync/crypto";
export { RingIdFileError, ServiceLoadError } from "@corosync/executive";
export type { EmbeddedCluster } from "./embedded-cluster.ts";
export type { ServiceModule, ServiceOption } from "./load-services.ts";
export {
  type OpenClusterOptions,
  openCluster,
  type PeerOptions,
} from "./open-cluster.ts";
export type { NodeOptions } from "./start-node.ts";
