export { abortable, abortableOpening, whenAborted } from "@corosync/codec";
export {
  EVENT_BYTES,
  type EventFlow,
  EventStream,
  type EventStreamOptions,
  type Events,
  type IterationOptions,
} from "./event-stream.ts";
export { type EventOf, type EventType, Listeners, type ListenOptions, type TypedEvent } from "./listeners.ts";
export { pause } from "./pause.ts";
export { ask, decodeResponse, encodeBareRequest, encodeRequest, requireOk } from "./requests.ts";
export type {
  Disconnected,
  Reconnected,
  ServiceConnector,
  Session,
  SessionHandler,
} from "./service-connector.ts";
export { soleConnection } from "./service-connector.ts";
export { SharedConnection, type SharedConnectionOptions } from "./shared-connection.ts";
export {
  type Subscription,
  type SubscriptionEvent,
  type SubscriptionOptions,
  subscribe,
} from "./subscription.ts";
