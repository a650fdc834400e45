/** Service id of cfg, and the ids of its messages (spec services-quorum-cmap-cfg 6). */
export const CFG_SERVICE_ID = 1;

/** Functions on the ring; the message id is `CFG_SERVICE_ID << 16 | fn`. */
export const RING_FN = {
  /** No node sends this message. */
  ringReenable: 0,
  killNode: 1,
  shutdown: 2,
  reloadConfig: 3,
  cryptoReconfig: 4,
} as const;

/** Requests of clients. */
export const REQUEST_ID = {
  ringStatus: 0,
  ringReenable: 1,
  killNode: 2,
  tryShutdown: 3,
  replyToShutdown: 4,
  nodeAddresses: 5,
  localGet: 6,
  reloadConfig: 7,
  reopenLogFiles: 8,
  nodeStatus: 9,
  trackStart: 10,
  trackStop: 11,
} as const;

/** The ids of responses, which mostly differ from the ids of their requests. */
export const RESPONSE_ID = {
  ringStatus: 0,
  ringReenable: 1,
  trackStart: 2,
  trackStop: 3,
  killNode: 8,
  tryShutdown: 9,
  nodeAddresses: 11,
  localGet: 12,
  replyToShutdown: 13,
  reloadConfig: 14,
  reopenLogFiles: 15,
  nodeStatus: 16,
} as const;

/** Events that clients get without asking. */
export const EVENT_ID = { testShutdown: 10 } as const;

/** How a shutdown treats the programs that track it. */
export const SHUTDOWN_FLAGS = {
  /** The programs may refuse. */
  request: 0,
  /** The programs are asked, but the node shuts down whatever they answer. */
  regardless: 1,
  /** The programs are not asked. */
  immediate: 2,
} as const;

/** Steps of a change of key, cipher or hash. */
export const CRYPTO_PHASE = { activate: 1, cleanup: 2 } as const;
