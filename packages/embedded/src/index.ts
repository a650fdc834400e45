export { CsError } from "@corosync/client";
export { CipherSuiteError } from "@corosync/crypto";
export { ServiceLoadError } from "@corosync/executive/internal/service-load-error";
export type { PacketPath } from "@corosync/totem";
export { RingIdFileError } from "@corosync/totem/internal/ring-id-file-error";
export type { EmbeddedCluster } from "./embedded-cluster.ts";
export type { ServiceModule, ServiceOption } from "./load-services.ts";
export {
  type OpenClusterOptions,
  openCluster,
  type PeerOptions,
} from "./open-cluster.ts";
export { packetPath } from "./packet-path.ts";
export type { NodeOptions } from "./start-node.ts";
