export { ByteSpan } from "@corosync/codec";
export type { ServiceEngine, ServiceHost } from "@corosync/engine";
export { AddressInUseError } from "@corosync/ipc";
export { RingError, RingIdFileError } from "@corosync/totem";
export type { AccessPolicy } from "./access-policy.ts";
export {
  createExecutive,
  type Executive,
  type ExecutiveOptions,
  type Listen,
} from "./executive.ts";
export { LocalRing, type LocalRingOptions } from "./local-ring.ts";
export type { ExecutiveLog } from "./rare-log.ts";
export { ServiceLoadError } from "./service-load-error.ts";
export {
  type StartExecutiveOptions,
  type StartedExecutive,
  startExecutive,
} from "./system/start-executive.ts";
