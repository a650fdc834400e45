import { struct, u32 } from "@corosync/codec";

/** Service id of quorum, and the ids of its messages (spec services-quorum-cmap-cfg 2.3, 2.4). */
export const QUORUM_SERVICE_ID = 3;

/** Requests of clients. */
export const REQUEST_ID = {
  getQuorate: 0,
  trackStart: 1,
  trackStop: 2,
  getType: 3,
  modelGetType: 4,
} as const;

/** The ids of responses. Two of them differ from the id of their request. */
export const RESPONSE_ID = {
  getQuorate: 0,
  trackStart: 1,
  trackStop: 2,
  getType: 4,
  modelGetType: 5,
} as const;

/** Events that clients get without asking. */
export const EVENT_ID = {
  /** The quorum, as clients of model 0 get it. */
  notification: 3,
  /** The quorum, as clients of model 1 get it. */
  quorum: 6,
  /** The members after a synchronization, for clients of model 1. */
  nodeList: 7,
} as const;

/** The flags with which a client selects events. C does not know the last one and ignores it. */
export const TRACK = { current: 1, changes: 2, changesOnly: 4, reasons: 0x100 } as const;

/** The answers to `gettype`: whether there is a provider of quorum. */
export const QUORUM_TYPE = { free: 0, set: 1 } as const;

/** Models of the notifications. */
export const MODEL = { v0: 0, v1: 1 } as const;

// Requests of clients (spec services-quorum-cmap-cfg 2.3), header included in the size.

/** Asks for events. */
export const trackStartRequest = struct("quorum trackstart", 24, { trackFlags: [16, u32] });

/** Asks for the type, and chooses the model of the connection's events. */
export const modelGetTypeRequest = struct("quorum model_gettype", 24, { model: [16, u32] });

// Responses (spec services-quorum-cmap-cfg 2.3), header included in the size.

/** Whether this node is quorate. */
export const getQuorateResponse = struct("quorum getquorate response", 32, { quorate: [24, u32] });

/** The response to gettype and model_gettype, which says whether there is a provider. */
export const getTypeResponse = struct("quorum gettype response", 32, { quorumType: [24, u32] });
