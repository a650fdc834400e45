export { ByteSpan } from "@corosync/codec";
export type { ServiceEngine, ServiceHost } from "@corosync/service";
export type { AccessPolicy } from "./access-policy.ts";
export { createExecutive, type Executive, type ExecutiveOptions, type Listen } from "./executive.ts";
export { LocalRing, type LocalRingOptions } from "./local-ring.ts";
export type { ExecutiveLog } from "./rare-log.ts";
