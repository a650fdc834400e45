// For the other packages of this project. Any release may change these.

export { signalOf } from "@corosync/support";
export type { ConfigurationChange } from "@corosync/virtual-synchrony";
export { createDefinedClient } from "./client/defined-client.ts";
export { EVENT_BYTES, EventStream } from "./client/event-stream.ts";
export { type EventOf, type EventType, Listeners } from "./client/listeners.ts";
export { pause } from "./client/pause.ts";
export { type ErrorAdvice, encodeBareRequest, requireOk, withAdvice } from "./client/requests.ts";
export { createEngineOf } from "./create-engine.ts";
export { DefinedEngine } from "./defined/defined-engine.ts";
export { outlineOf } from "./defined/definition.ts";
export type { Voters } from "./defined/messages.ts";
export { FORCE_PREFIX } from "./defined/newest-copy.ts";
export { LOSS_NOTICE } from "./defined/round-facts.ts";
export { comparedPartOf } from "./defined/snapshot.ts";
export { digestOf } from "./defined/state-digest.ts";
export { StateMachine } from "./defined/state-machine.ts";
export { deserialize, serialize } from "./defined/state-slices.ts";
export { type Activity, InlineRunner, type Machine, type Task, type TaskResult } from "./defined/tasks.ts";
export { describeNodes, isMajority, namesAllNodes, votersOf } from "./defined/voters.ts";
export { MemoryJournalFile } from "./journal-file.ts";
export { functionOf, responseError, STAMP_AT, serviceOf, writeRequestHeader } from "./message-header.ts";
export { answer, answerWith, reserveEvent, reserveResponse, writeResponseHeader } from "./responses.ts";
export { VALUES } from "./serializer.ts";
export { CLUSTER } from "./service-package.ts";
export { memoryStorage } from "./service-storage.ts";
export { plainCopyOf } from "./transaction/copy.ts";
