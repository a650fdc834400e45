export * from "@corosync/engine";
export { NotAppliedError, OutcomeUnknownError, ServiceError, TooLargeError } from "./client/call-errors.ts";
export type { ConsumerSubscription, DeliveredEvent, Delivery, MissedEvents } from "./client/consumer.ts";
export type {
  CallOptions,
  CallParameters,
  ClientMethod,
  ConsumerOptions,
  DefinedClient,
} from "./client/defined-client.ts";
export { type DefinedService, defineService } from "./define-service.ts";
export type {
  ArgumentOf,
  Caller,
  CommandContext,
  Commands,
  MembersChange,
  PendingTimer,
  Queries,
  QueryContext,
  Schemas,
  ServiceDefinition,
  SetupContext,
  StatePart,
  TimerOptions,
  TimerParameters,
  Timers,
} from "./definition/definition.ts";
export type { StateLost, Synchronized, Unavailable } from "./definition/library-events.ts";
