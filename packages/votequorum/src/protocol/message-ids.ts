/** Service id of votequorum, and the ids of its messages (spec services-quorum-cmap-cfg 3.4, 3.11). */
export const VOTEQUORUM_SERVICE_ID = 5;

/** Functions on the ring; the message id is `VOTEQUORUM_SERVICE_ID << 16 | fn`. */
export const RING_FN = {
  nodeInfo: 0,
  reconfigure: 1,
  deviceRegistration: 2,
  deviceReconfigure: 3,
  extraInformation: 4,
} as const;

/** The value that a reconfigure message changes. */
export const RECONFIGURE = { expectedVotes: 1, nodeVotes: 2, cancelWaitForAll: 3 } as const;

/** The operation of a device registration message. */
export const DEVICE_OPERATION = { unregister: 0, register: 1 } as const;

/** Requests of clients. */
export const REQUEST_ID = {
  getInfo: 0,
  setExpected: 1,
  setVotes: 2,
  trackStart: 3,
  trackStop: 4,
  deviceRegister: 5,
  deviceUnregister: 6,
  deviceUpdate: 7,
  devicePoll: 8,
  deviceMasterWins: 9,
  setExtraInformation: 10,
  getExtraInformation: 11,
} as const;

/** The ids of responses. Requests that read nothing are answered with just a status. */
export const RESPONSE_ID = { status: 0, getInfo: 1, extraInformation: 6 } as const;

/** Events that clients get without asking. */
export const EVENT_ID = { quorum: 3, expectedVotes: 4, nodeList: 5, extraInformation: 7 } as const;

/** The events that a client wants, as bits. */
export const TRACK = { current: 1, changes: 2, changesOnly: 4 } as const;

/** The id that stands for the quorum device in messages and lists. */
export const DEVICE_NODE_ID = 0;

/** States of a node. The device has none: 0. */
export const NODE_STATE = { none: 0, member: 1, dead: 2, leaving: 3 } as const;

/** Flags of a node on the ring; bits (spec services-quorum-cmap-cfg 3.1). */
export const NODE_FLAG = {
  quorate: 1,
  leaving: 2,
  waitForAllStatus: 4,
  first: 8,
  deviceRegistered: 16,
  deviceAlive: 32,
  deviceCastsVote: 64,
  deviceMasterWins: 128,
  deviceHasExtraInformation: 256,
} as const;

/** All flags that describe the node's quorum device. */
export const DEVICE_FLAGS =
  NODE_FLAG.deviceRegistered |
  NODE_FLAG.deviceAlive |
  NODE_FLAG.deviceCastsVote |
  NODE_FLAG.deviceMasterWins |
  NODE_FLAG.deviceHasExtraInformation;

/** The flag bits of a `getinfo` response. */
export const INFO_FLAG = {
  twoNode: 1,
  quorate: 2,
  waitForAll: 4,
  lastManStanding: 8,
  autoTieBreaker: 16,
  allowDownscale: 32,
  deviceRegistered: 64,
  deviceAlive: 128,
  deviceCastsVote: 256,
  deviceMasterWins: 512,
  deviceHasExtraInformation: 1024,
} as const;
