export { ByteSpan } from "@corosync/codec";
export type { Formats } from "@corosync/codec/internal";
export { FORMATS } from "@corosync/codec/internal";
export type { ClientConnection, ServerConnection } from "@corosync/ipc";
export { CsError } from "@corosync/ipc";
export type { CsErrorName } from "@corosync/ipc/internal";
export type { LogLevel } from "@corosync/support";
export { abortable, whenAborted } from "@corosync/support";
export type { RingId } from "@corosync/virtual-synchrony";
export type { Events, IterationOptions } from "./client/event-stream.ts";
export type { ListenOptions } from "./client/listeners.ts";
export { ask, decodeResponse, encodeRequest } from "./client/requests.ts";
export {
  type Disconnected,
  type Reconnected,
  type ServiceConnector,
  type Session,
  type SessionHandler,
  soleConnection,
} from "./client/service-connector.ts";
export { SharedConnection } from "./client/shared-connection.ts";
export {
  type Subscription,
  type SubscriptionEvent,
  type SubscriptionOptions,
  subscribe,
} from "./client/subscription.ts";
export type {
  MessageHandler,
  RequestHandler,
  ServiceEngine,
  ServiceHost,
  SyncCallbacks,
  SyncStart,
} from "./engine.ts";
export { messageHandler, type RequestResult, requestHandler, sendEvent, sendResponse } from "./handlers.ts";
export { messageId, requestHeader, responseHeader, stampRequest } from "./message-header.ts";
export { multicastAll, Outbox, type OutgoingMessage } from "./outbox.ts";
export { QuorumState } from "./quorum-state.ts";
export type { ServiceClient, ServicePackage, ServiceSettings } from "./service-package.ts";
export type {
  ConsumerStatus,
  DetailedServiceStatus,
  DurationHistogram,
  OperationStatus,
  ServiceMemberStatus,
  ServiceProblem,
  ServiceStatus,
} from "./status.ts";
export type { JournalFile } from "./storage/journal-file.ts";
export type { OtherFile, ServiceStorage } from "./storage/service-storage.ts";
