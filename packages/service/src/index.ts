export type { LogLevel } from "@corosync/codec";
export {
  CS_OK,
  CsError,
  type CsErrorCode,
  type CsErrorName,
  csErrorCode,
  type ServerConnection,
} from "@corosync/ipc";
export * from "./client/index.ts";
export type {
  MessageHandler,
  RequestHandler,
  ServiceEngine,
  ServiceHost,
  SyncCallbacks,
  SyncStart,
} from "./engine.ts";
export { messageHandler, type RequestResult, requestHandler, sendEvent, sendResponse } from "./handlers.ts";
export {
  messageId,
  requestHeader,
  responseError,
  responseHeader,
  writeRequestHeader,
  writeResponseHeader,
} from "./message-header.ts";
export { multicastAll, Outbox, type OutgoingMessage } from "./outbox.ts";
export { QuorumState } from "./quorum-state.ts";
export type { ServiceClient, ServicePackage, ServiceSettings } from "./service-package.ts";
