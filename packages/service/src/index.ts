export * from "@corosync/engine";
export { NotAppliedError, OutcomeUnknownError, ServiceError, TooLargeError } from "./client/call-errors.ts";
export type {
  CallOptions,
  CallParameters,
  ClientMethod,
  DefinedClient,
} from "./client/defined-client.ts";
export { type DefinedService, defineService } from "./define-service.ts";
export type {
  ArgumentOf,
  Caller,
  CommandContext,
  Commands,
  MembersChange,
  Queries,
  QueryContext,
  Schemas,
  ServiceDefinition,
  SetupContext,
  StateLost,
  StatePart,
  Synchronized,
  Timers,
  Unavailable,
} from "./definition/definition.ts";
