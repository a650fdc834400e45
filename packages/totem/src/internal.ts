// For the other packages of this project. Any release may change these.
export type { ConfigurationChange, ProcessGroups, TotemGroup } from "@corosync/virtual-synchrony";
export { takeUnstartedRing } from "./create-ring/create-ring.ts";
export { LOGGER } from "./create-ring/option-schemas.ts";
export { ringConfig } from "./create-ring/ring-settings.ts";
export { withScaledWindow } from "./create-ring/scaled-window.ts";
export { warningOfUnlisted } from "./create-ring/sender-warnings.ts";
export { SYSTEM_LOOP } from "./driver/event-loop.ts";
export type { GroupCounters } from "./group/totem-groups.ts";
export { TotemGroups } from "./group/totem-groups.ts";
export { subsystemLogs } from "./logger.ts";
export type { RingCounters } from "./ring/counters.ts";
export { USUAL_FAILURE_TIMEOUT_MS } from "./ring/totem-config.ts";
export { C_TOTEM_BEHAVIOUR, type TotemBehaviour } from "./totem-behaviour.ts";
export type { TotemObservation, TotemSizes } from "./totem-observation.ts";
export { KnetTransport } from "./transport/knet.ts";
export { PacketReceiver } from "./transport/packet-receiver.ts";
export { ReplayFilter } from "./transport/replay-filter.ts";
export { decodeOutOfBand } from "./wire/out-of-band.ts";
