// For the other packages of this project. Any release may change these.

export { signalOf } from "@corosync/support";
export type { ConfigurationChange } from "@corosync/virtual-synchrony";
export { isAdministrator } from "./administrator.ts";
export { EVENT_BYTES, EventStream } from "./client/event-stream.ts";
export { type EventOf, type EventType, Listeners, type TypedEvent } from "./client/listeners.ts";
export { pause } from "./client/pause.ts";
export { type ErrorAdvice, encodeBareRequest, requireOk, withAdvice } from "./client/requests.ts";
export { createEngineOf } from "./create-engine.ts";
export { statusOfEngines } from "./engine.ts";
export { functionOf, responseError, STAMP_AT, serviceOf, writeRequestHeader } from "./message-header.ts";
export { headerSpanOf, payloadSpanOf } from "./multicast-arguments.ts";
export { answer, answerWith, reserveEvent, reserveResponse, writeResponseHeader } from "./responses.ts";
export { CLUSTER } from "./service-package.ts";
export { SERVICE_STATES, summaryOf } from "./status.ts";
export { MemoryJournalFile } from "./storage/journal-file.ts";
export { checkMissingStorage } from "./storage/missing-storage.ts";
export { memoryStorage } from "./storage/service-storage.ts";
export type { Voters } from "./voters.ts";
export { describeNodes, FORCE_PREFIX, isMajority, namesAllNodes, votersOf } from "./voters.ts";
